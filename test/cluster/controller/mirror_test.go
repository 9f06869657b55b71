package controller_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/takeover/mirror"
	"github.com/causeway-net/causeway/test/cluster/calicocrd"
)

// takeoverGroup has the additional rights of the takeover mode.
const takeoverGroup = "causeway-takeover-under-test"

// calicoCluster is a cluster with Calico's CRDs and none of its objects.
type calicoCluster struct {
	*cluster
	dynamic dynamic.Interface
}

func newCalicoCluster(t *testing.T) *calicoCluster {
	t.Helper()
	c := &calicoCluster{newCluster(t), dynamic.NewForConfigOrDie(server.Config)}
	c.must(calicocrd.Install(c.ctx, server.Config, 31))
	for _, resource := range []string{"ipamblocks", "blockaffinities", "ipamhandles"} {
		c.must(c.calico(resource).DeleteCollection(c.ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
	}
	c.grant(rbacv1.GroupKind, takeoverGroup, c.documentedRules("takeover/controller/controller.go"))
	return c
}

func (c *calicoCluster) calico(resource string) dynamic.ResourceInterface {
	return c.dynamic.Resource(schema.GroupVersionResource{Group: "crd.projectcalico.org", Version: "v1", Resource: resource})
}

func (c *calicoCluster) takenNode(name string) {
	c.Helper()
	c.node(name)
	c.patchNode(name, `{"metadata":{"labels":{"`+takeover.Label+`":"take"}}}`)
}

func sameLines(got, want []string) error {
	got, want = slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))
	if !slices.Equal(got, want) {
		return fmt.Errorf("have\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
	}
	return nil
}

// calicoBlock writes a block of four addresses. Each allocation is "HANDLE@NODE".
func (c *calicoCluster) calicoBlock(cidr, affinity string, allocated ...string) {
	c.Helper()
	allocations, unallocated, attributes := make([]*int, 4), []int{}, []any{}
	for i := range allocations {
		if i >= len(allocated) {
			unallocated = append(unallocated, i)
			continue
		}
		handle, node, _ := strings.Cut(allocated[i], "@")
		allocations[i] = &i
		attributes = append(attributes, map[string]any{"handle_id": handle, "secondary": map[string]string{"node": node}})
	}
	spec, err := json.Marshal(map[string]any{
		"cidr": netip.MustParsePrefix(cidr), "affinity": affinity, "strictAffinity": false, "sequenceNumber": uint64(1798278282407697041),
		"allocations": allocations, "unallocated": unallocated, "attributes": attributes,
	})
	c.must(err)
	c.applyYAML("apiVersion: crd.projectcalico.org/v1\nkind: IPAMBlock\nmetadata: {name: %s}\nspec: %s", name(cidr), spec)
}

func (c *calicoCluster) affinity(node, cidr, state, more string) {
	c.Helper()
	c.applyYAML(`{apiVersion: crd.projectcalico.org/v1, kind: BlockAffinity, metadata: {name: %s-%s}, spec: {node: %[1]s, cidr: %[3]q, state: %s, %s}}`,
		node, name(cidr), cidr, state, more)
}

func (c *calicoCluster) handle(id, blocks string) {
	c.Helper()
	c.applyYAML(`{apiVersion: crd.projectcalico.org/v1, kind: IPAMHandle, metadata: {name: %s}, spec: {handleID: %s, block: %s, deleted: false}}`, strings.ToLower(id), id, blocks)
}

// mirrored returns a check of all BlockAffinities, as "NAME STATE", and all IPAMHandles, as "HANDLE map[CIDR:COUNT]".
func (c *calicoCluster) mirrored(want ...string) func() error {
	return func() error {
		var got []string
		for _, resource := range []string{"blockaffinities", "ipamhandles"} {
			list, err := c.calico(resource).List(c.ctx, metav1.ListOptions{})
			if err != nil {
				return err
			}
			for _, o := range list.Items {
				spec := o.Object["spec"].(map[string]any)
				line := fmt.Sprint(o.GetName(), " ", spec["state"])
				if resource == "ipamhandles" {
					line = fmt.Sprint(spec["handleID"], " ", spec["block"])
				}
				if fmt.Sprint(spec["deleted"]) != "false" {
					line += " deleted"
				}
				got = append(got, line)
			}
		}
		return sameLines(got, want)
	}
}

func (c *calicoCluster) pending(node string, want ...string) {
	c.Helper()
	got, err := mirror.Pending(c.ctx, server.Config, node)
	c.must(err)
	c.must(sameLines(got, want))
}

// startMirror starts a replica with only the mirror. If clock is not nil, the replica's time is that many
// nanoseconds after its start.
func (c *calicoCluster) startMirror(grace time.Duration, clock *atomic.Int64) {
	c.Helper()
	c.ready(c.replica(func(cfg *replicaConfig) {
		cfg.takeover = true
		cfg.only = func(rc *rest.Config) controller.Loop {
			return mirror.Loop{REST: rc, Calico: takeover.Calico{Version: "v3.31.2"}, Grace: grace}
		}
		if start := time.Now(); clock != nil {
			cfg.Now = func() time.Time { return start.Add(time.Duration(clock.Load())) }
		}
	}))
}

// TestMirror changes blocks as agents do. The clock stands, so every object that Calico may be writing must stay.
func TestMirror(t *testing.T) {
	c := newCalicoCluster(t)
	c.takenNode("taken")
	c.node("calico")
	c.calicoBlock("10.0.0.0/30", "host:taken", "net.old@taken", "net.Both@taken", ipam.StashPrefix+"taken@taken", "net.lent@calico")
	c.affinity("taken", "10.0.0.0/30", "confirmed", `deleted: "false"`)
	c.handle("net.old", `{10.0.0.0/30: 1}`)
	c.handle("net.lent", `{10.0.0.0/30: 1}`)
	c.calicoBlock("fd00::/126", "host:taken", "net.Both@taken")
	c.calicoBlock("10.0.0.4/30", "host:calico", "net.borrowed@taken")
	c.affinity("calico", "10.0.0.4/30", "confirmed", `deleted: "false"`)
	c.affinity("taken", "10.0.0.4/30", "confirmed", `deleted: "false"`) // would advertise the other node's block
	c.affinity("calico", "10.0.0.8/30", "pending", `deleted: "false"`)  // Calico is claiming the block
	c.handle("net.starting", `{10.0.0.4/30: 1}`)                        // Calico writes the block next
	c.pending("taken", "BlockAffinity taken-10-0-0-4-30", "BlockAffinity taken-fd00---126", "IPAMHandle net.borrowed", "IPAMHandle net.both")

	var clock atomic.Int64
	c.startMirror(10*time.Millisecond, &clock)
	calicos := []string{"calico-10-0-0-4-30 confirmed", "calico-10-0-0-8-30 pending", "net.lent map[10.0.0.0/30:1]", "net.starting map[10.0.0.4/30:1]"}
	with := func(taken ...string) func() error { return c.mirrored(append(taken, calicos...)...) }
	c.until(with("taken-10-0-0-0-30 confirmed", "taken-fd00---126 confirmed",
		"net.old map[10.0.0.0/30:1]", "net.Both map[10.0.0.0/30:1 fd00::/126:1]", "net.borrowed map[10.0.0.4/30:1]"))
	c.pending("taken")
	a, err := c.calico("blockaffinities").Get(c.ctx, "taken-fd00---126", metav1.GetOptions{})
	c.must(err)
	if got := fmt.Sprint(a.Object["spec"], len(a.GetLabels())); got != "map[cidr:fd00::/126 deleted:false node:taken state:confirmed type:host] 3" {
		t.Errorf("affinity %s", got)
	}

	// Two pods are deleted, one of them Calico's, and a block is released. A release by kube-controllers failed halfway.
	c.calicoBlock("10.0.0.0/30", "host:taken", "net.lent@calico")
	c.must(c.calico("ipamblocks").Delete(c.ctx, "fd00---126", metav1.DeleteOptions{}))
	c.affinity("taken", "10.0.0.0/30", "pendingDeletion", `deleted: "true"`)
	settled := with("taken-10-0-0-0-30 confirmed", "net.borrowed map[10.0.0.4/30:1]")
	c.until(func() error {
		// The mirror may see a change only after the clock has advanced. Calico's objects are due at 600 ms.
		clock.Store(min(clock.Load()+int64(time.Millisecond), int64(590*time.Millisecond)))
		return settled()
	})
	c.stays(200*time.Millisecond, settled)
}

// TestMirrorAfterRevert starts the mirror when no node has the label any more.
func TestMirrorAfterRevert(t *testing.T) {
	c := newCalicoCluster(t)
	c.node("reverted")
	c.calicoBlock("10.0.0.0/30", "host:reverted", "net.new@reverted")
	c.handle("net.deleted", `{10.0.0.0/30: 1}`)
	c.affinity("reverted", "10.0.0.4/30", "confirmed", `deleted: "false"`)
	c.affinity("reverted", "10.0.0.12/30", "pendingDeletion", `deleted: "false"`)
	c.calicoBlock("10.0.0.8/30", "virtual:load-balancer", "lb-X@")
	c.affinity("load-balancer", "10.0.0.8/30", "confirmed", `deleted: "false", type: virtual`)
	c.handle("lb-X", `{10.0.0.8/30: 1}`)
	c.startMirror(10*time.Millisecond, nil)
	want := c.mirrored("reverted-10-0-0-0-30 confirmed", "net.new map[10.0.0.0/30:1]", "load-balancer-10-0-0-8-30 confirmed", "lb-X map[10.0.0.8/30:1]")
	c.until(want)
	c.stays(200*time.Millisecond, want)
}
