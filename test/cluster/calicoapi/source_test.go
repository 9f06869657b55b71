package calicoapi_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/node/nodestatus"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/cluster/calicocrd"
)

const v1 = "\n---\napiVersion: crd.projectcalico.org/v1\n"

// cluster has objects that every version of Calico can have.
const cluster = `
{apiVersion: v1, kind: Node, metadata: {name: n1, annotations: {projectcalico.org/IPv4Address: 192.0.2.1/24}}}
---
{apiVersion: v1, kind: Node, metadata: {name: n2, annotations: {projectcalico.org/IPv4Address: 192.0.2.2/24}}}
---
{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: a, namespace: default}, spec: {podSelector: {}}}
` + v1 + `kind: IPPool
metadata: {name: vx, annotations: {projectcalico.org/metadata: '{"creationTimestamp":null}'}}
spec: {cidr: 10.2.0.0/16, blockSize: 31, vxlanMode: Always, ipipMode: Never, nodeSelector: all(), allowedUses: [Workload, Tunnel], fieldOfLaterCalico: 1}
` + v1 + `kind: IPAMConfig
metadata: {name: default}
spec: {autoAllocateBlocks: true, strictAffinity: true}
` + v1 + `kind: FelixConfiguration
metadata: {name: node.n1}
spec: {vxlanVNI: 1, vxlanPort: 8472}
` + v1 + `kind: GlobalNetworkSet
metadata: {name: office, annotations: {projectcalico.org/metadata: '{"labels":{"site":"office"}}'}}
spec: {nets: [198.51.100.0/24]}
` + v1 + `kind: GlobalNetworkPolicy
metadata: {name: default.z}
spec: {order: 1000, selector: all()}
` + v1 + `kind: NetworkPolicy
metadata: {name: default.b, namespace: default, annotations: {projectcalico.org/metadata: '{"name":"b"}'}}
spec: {order: 1000, selector: all()}
` + v1 + `kind: IPAMBlock
metadata: {name: 10-2-0-0-31}
spec: {cidr: 10.2.0.0/31, affinity: "host:n1", allocations: [0, null], unallocated: [1], strictAffinity: false,
  attributes: [{handle_id: vxlan-tunnel-addr-n1, secondary: {node: n1, type: vxlanTunnelAddress}}]}
` + v1 + `kind: IPAMBlock
metadata: {name: 10-2-0-2-31}
spec: {cidr: 10.2.0.2/31, affinity: "host:n2", allocations: [null, 0], unallocated: [0], strictAffinity: false,
  attributes: [{handle_id: k8s-pod-network.c1, secondary: {node: n3, namespace: default, pod: p}}]}
`

const tiered = v1 + `kind: Tier
metadata: {name: security}
spec: {order: 100}
` + v1 + `kind: GlobalNetworkPolicy
metadata: {name: security.first}
spec: {tier: security, selector: all()}
`

// agent is the datastore's read side of node n1, with the policy engine.
type agent struct {
	snapshot atomic.Pointer[model.Snapshot]

	mu     sync.Mutex
	engine *policy.Engine
	labels map[string]string // of the GlobalNetworkSet
	synced bool
}

func (a *agent) Set(in model.PolicyInput) error {
	if set, ok := in.(model.NetworkSet); ok {
		a.labels = set.Labels
	}
	return a.engine.Set(in)
}

func (a *agent) Remove(key model.Object) { a.engine.Remove(key) }

func startAgent(t *testing.T, c takeover.Calico) *agent {
	a := &agent{engine: policy.New(policy.Config{})}
	source, err := kube.New(kube.Config{
		Clients: clients(t, c), Node: "n1", Log: quiet, Publish: a.snapshot.Store,
		Policy: func(u *watch.PolicyUpdate) {
			a.mu.Lock()
			defer a.mu.Unlock()
			_ = u.Apply(a) // a policy may arrive before its tier
			a.synced = len(u.Pending) == 0
		},
	})
	check(t, err)
	run(t, source.Run)
	return a
}

// await waits until describe returns want for the latest snapshot.
func (a *agent) await(t *testing.T, want string, describe func(*model.Snapshot) string) {
	t.Helper()
	poll.Succeeds(t, func() error {
		got := "no snapshot"
		if s := a.snapshot.Load(); s != nil {
			got = describe(s)
		}
		if got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

func (a *agent) policies(*model.Snapshot) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.synced {
		return "not synced"
	}
	var names []string
	for _, p := range a.engine.Policies() {
		names = append(names, p.ID.Name)
	}
	return fmt.Sprint(names, a.labels)
}

func blocks(s *model.Snapshot) string {
	var out []string
	for _, b := range s.Blocks {
		out = append(out, fmt.Sprintf("%s %s %v", b.CIDR, b.Node, b.Lent))
	}
	return fmt.Sprint(s.BlocksKnown, out)
}

func settings(s *model.Snapshot) string {
	return fmt.Sprintf("vni %d, port %d, mesh %t, strict %t, pools %d, problems %v", s.Felix.VXLANVNI, s.Felix.VXLANPort, s.BGP.Mesh, s.IPAM.StrictAffinity, len(s.Pools), s.Problems)
}

func patchBlock(t *testing.T, name, text string) {
	t.Helper()
	_, err := stored("ipamblocks").Patch(t.Context(), name, types.MergePatchType, []byte(text), metav1.PatchOptions{})
	check(t, err)
}

func TestSource(t *testing.T) {
	reset(t, "ipamblocks")
	apply(t, cluster)
	env := map[string]string{"FELIX_VXLANVNI": "4242"}
	for _, c := range []struct {
		minor         int
		objects, want string
		localPref     uint32
	}{
		{26, "", "[default.z default.b a]", 0},
		{29, tiered, "[security.first default.z default.b a]", 0},
		{31, "", "[security.first default.z default.b a]", 0},
		{32, "", "[security.first a default.b default.z]", 2147482623},
	} {
		t.Run(fmt.Sprint("3.", c.minor), func(t *testing.T) {
			if c.minor == 29 || c.minor == 31 {
				check(t, calicocrd.Install(t.Context(), config, c.minor))
			}
			if c.objects != "" {
				apply(t, c.objects)
			}
			a := startAgent(t, takeover.Calico{Version: fmt.Sprintf("v3.%d.1", c.minor), Env: env, NoBGP: true})
			a.await(t, "vni 4242, port 8472, mesh false, strict true, pools 1, problems []", settings)
			a.await(t, "true [10.2.0.0/31 n1 [] 10.2.0.2/31 n2 [{10.2.0.3 n3}]]", blocks)
			a.await(t, c.want+" map[site:office]", a.policies)
			speaker, _ := bgp.Desired(bgp.Input{Snapshot: a.snapshot.Load(), Node: "n1"})
			if got := speaker.Adverts; len(got) != 1 || got[0].LocalPref != c.localPref {
				t.Errorf("adverts %+v, want one with LOCAL_PREF %d", got, c.localPref)
			}
		})
	}

	t.Run("copy", testCopy)

	t.Run("changes", func(t *testing.T) {
		a := startAgent(t, takeover.Calico{Version: "v3.32.0", Env: env})
		a.await(t, "true [10.2.0.0/31 n1 [] 10.2.0.2/31 n2 [{10.2.0.3 n3}]]", blocks)

		patchBlock(t, "10-2-0-0-31", `{"spec":{"affinity":"host:n2"}}`)
		patchBlock(t, "10-2-0-2-31", `{"spec":{"affinity":"host:n1"}}`)
		a.await(t, "true [10.2.0.0/31 n2 [{10.2.0.0 n1}] 10.2.0.2/31 n1 [{10.2.0.3 n3}]]", blocks)
		patchBlock(t, "10-2-0-0-31", `{"spec":{"allocations":[null,null]}}`)
		patchBlock(t, "10-2-0-2-31", `{"spec":{"deleted":true}}`)
		a.await(t, "true [10.2.0.0/31 n2 [] 10.2.0.2/31  []]", blocks)

		// The environment applies with and without a stored "default".
		check(t, stored("felixconfigurations").Delete(t.Context(), "node.n1", metav1.DeleteOptions{}))
		apply(t, v1+"kind: FelixConfiguration\nmetadata: {name: default}\nspec: {vxlanVNI: 2, vxlanPort: 9999}")
		a.await(t, "vni 4242, port 9999, mesh true, strict true, pools 1, problems []", settings)
		check(t, stored("felixconfigurations").Delete(t.Context(), "default", metav1.DeleteOptions{}))
		a.await(t, "vni 4242, port 0, mesh true, strict true, pools 1, problems []", settings)

		// Calico 3.32 renames a policy by creating the new object and then deleting the old one.
		apply(t, v1+"kind: GlobalNetworkPolicy\nmetadata: {name: z}\nspec: {order: 1000, selector: all()}")
		check(t, stored("globalnetworkpolicies").Delete(t.Context(), "default.z", metav1.DeleteOptions{}))
		a.await(t, "[security.first a default.b z] map[site:office]", a.policies)
	})
}

// testCopy checks that Causeway's CRDs accept the converted objects, with strict field validation.
func testCopy(t *testing.T) {
	var objects []*unstructured.Unstructured
	for _, k := range convert.Kinds {
		list, err := stored(k.CalicoResource).List(t.Context(), metav1.ListOptions{})
		check(t, err)
		for i := range list.Items {
			o, err := convert.ToV3(&list.Items[i])
			check(t, err)
			objects = append(objects, o)
		}
	}
	objects, _ = convert.Settings(takeover.Calico{NoBGP: true, Env: map[string]string{
		"FELIX_DEFAULTENDPOINTTOHOSTACTION": "RETURN", "FELIX_IPTABLESBACKEND": "legacy", "FELIX_FAILSAFEINBOUNDHOSTPORTS": "tcp:[fd00::/8]:22",
		"FELIX_NATPORTRANGE": "1024:2048", "FELIX_ROUTEREFRESHINTERVAL": "90",
	}}, objects)
	if len(objects) < 12 {
		t.Fatalf("%d objects, want all 12", len(objects))
	}
	installed := map[string]bool{}
	for _, o := range objects {
		resource := convert.Kinds[slices.IndexFunc(convert.Kinds, func(k convert.Kind) bool { return k.Kind == o.GetKind() })].Resource
		if !installed[resource] {
			installed[resource] = true
			check(t, apiserver.Apply(t.Context(), config, "../../../deploy/crds/projectcalico.org_"+resource+".yaml"))
		}
		_, err := dynamic.NewForConfigOrDie(config).Resource(v3.SchemeGroupVersion.WithResource(resource)).Namespace(o.GetNamespace()).
			Create(t.Context(), o, metav1.CreateOptions{FieldValidation: metav1.FieldValidationStrict})
		if err != nil {
			t.Errorf("%s %s: %v", o.GetKind(), o.GetName(), err)
		}
	}
}

// TestNodeStatus checks that a node updates only its own CalicoNodeStatus, and does not respond to its own update.
func TestNodeStatus(t *testing.T) {
	reset(t)
	t.Cleanup(func() {
		check(t, stored("caliconodestatuses").DeleteCollection(context.Background(), metav1.DeleteOptions{}, metav1.ListOptions{}))
	})
	for _, node := range []string{"n1", "n2"} {
		apply(t, v1+strings.ReplaceAll("kind: CalicoNodeStatus\nmetadata: {name: NODE}\nspec: {node: NODE, classes: [Agent], updatePeriodSeconds: 0}", "NODE", node))
	}
	var updates atomic.Int32
	run(t, nodestatus.New(nodestatus.Config{
		WhileUsed: func(ctx context.Context, _ string, watch func(context.Context)) { watch(ctx) },
		Clients:   clients(t, takeover.Calico{}), Node: "n1", Log: quiet, Event: func(*corev1.ObjectReference, string, string) {},
		Facts: func(context.Context, []v3.NodeStatusClass) (*nodestatus.Facts, error) {
			return &nodestatus.Facts{Version: fmt.Sprint(updates.Add(1))}, nil
		},
	}).Run)
	hasStatus := func(name string) bool {
		o, err := stored("caliconodestatuses").Get(t.Context(), name, metav1.GetOptions{})
		check(t, err)
		return o.Object["status"] != nil
	}
	poll.Until(t, "n1 has a status", func() bool { return hasStatus("n1") })
	poll.Consistently(t, 500*time.Millisecond, func() error {
		if n := updates.Load(); n != 1 || hasStatus("n2") {
			return fmt.Errorf("%d updates, want one, of n1", n)
		}
		return nil
	})
}
