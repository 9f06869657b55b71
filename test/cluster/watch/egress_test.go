package watch_test

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/last"
	"github.com/causeway-net/causeway/internal/datastore/watch/source"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// egressAgent is the source of node n1 with its caches, and a subscriber that describes what it received.
type egressAgent struct {
	*source.Source
	t    *testing.T
	stop func()

	mu      sync.Mutex
	snap    model.Snapshot
	update  model.EgressUpdate
	entries map[string]string // "pod NAME" and "client PREFIX"
	history []string          // every changed entry
}

func (a *egressAgent) Set(s *model.Snapshot) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.snap = *s
}

func (a *egressAgent) SetEgress(u *model.EgressUpdate) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.update = *u
	set := func(key, value string) {
		if a.entries[key] != value {
			a.history = append(a.history, key+" "+value)
		}
		if a.entries[key] = value; value == "" {
			delete(a.entries, key)
		}
	}
	for name, p := range u.Pods {
		switch key := "pod " + name.Name; {
		case p == nil:
			set(key, "")
		case len(p.Rules) == 0:
			set(key, "direct")
		case p.Rules[0].Blocked != "":
			set(key, "blocked")
		default:
			set(key, fmt.Sprint(p.Rules[0].To, " via ", p.Rules[0].Via))
		}
	}
	for from, c := range u.Clients {
		if c == nil {
			set("client "+from.String(), "")
		} else {
			set("client "+from.String(), fmt.Sprint(c.Node, c.Addresses))
		}
	}
}

func (*egressAgent) SetPolicy(*watch.PolicyUpdate)              {}
func (*egressAgent) ReferencesRead() bool                       { return true }
func (*egressAgent) SetService(model.ServiceID, *model.Service) {}
func (*egressAgent) ServicesInSync()                            {}

func startEgress(t *testing.T, cfg *rest.Config, dir string, options ...func(*source.Config)) *egressAgent {
	t.Helper()
	run, err := rundir.Lock(dir, silent)
	if err != nil {
		t.Fatal(err)
	}
	a := &egressAgent{t: t, entries: map[string]string{}}
	config := source.Config{Log: silent, Node: "n1", RunDir: run, Clients: clients(t, cfg)}
	for _, option := range options {
		option(&config)
	}
	if a.Source, err = source.New(config); err != nil {
		t.Fatal(err)
	}
	a.Subscribe(source.Subscriber{Dataplane: a, Services: []source.Services{a}, AnnotatedPod: func(node string, p announce.Pod) {
		a.SetRemotePod(node, p) // as the agent does
		a.mu.Lock()
		defer a.mu.Unlock()
		a.entries["annotated "+p.Name] = node
	}})
	ctx, cancel := context.WithCancel(context.Background())
	var tasks sync.WaitGroup
	for _, task := range a.Tasks() {
		tasks.Go(func() {
			if err := task.Run(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	a.stop = sync.OnceFunc(func() {
		cancel()
		tasks.Wait()
		run.Close()
	})
	t.Cleanup(a.stop)
	return a
}

func (a *egressAgent) state() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return fmt.Sprintf("%v known %t %t %t addresses %v problems %v %v", a.entries, a.snap.EgressKnown, a.update.PodsKnown, a.update.ClientsKnown, a.snap.Egress, a.snap.Problems, a.update.Problems)
}

// see waits until the state contains all texts.
func (a *egressAgent) see(texts ...string) {
	a.t.Helper()
	eventually(a.t, fmt.Sprint(texts), func() bool {
		state := a.state()
		return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(state, text) })
	}, a.state)
}

func egressSupport(t *testing.T, support string) {
	t.Helper()
	apply(t, "{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default}, spec: {egressIPSupport: "+support+"}}")
}

func annotatedPod(t *testing.T, name, node, annotations, addr string) {
	t.Helper()
	apply(t, fmt.Sprintf("{apiVersion: v1, kind: Pod, metadata: {name: %s, namespace: prod, annotations: {%s}}, spec: {nodeName: %s, hostNetwork: %t, containers: [{name: c, image: i}]}}", name, annotations, node, name == "host"))
	if addr == "" {
		return
	}
	if err := patchPodStatus(t, "prod", name, fmt.Sprintf(`{"status":{"phase":"Running","podIP":%q,"podIPs":[{"ip":%[1]q}]}}`, addr)); err != nil {
		t.Fatal(err)
	}
}

// TestAnnotatedPodReturns checks that the address annotation of a Calico pod does not deadlock the source.
func TestAnnotatedPodReturns(t *testing.T) {
	clean(t)
	annotatedPod(t, "calico", "n2", model.AnnotationPodIPs+": 10.9.0.1/32", "")
	a := startEgress(t, server.Config, t.TempDir(), func(c *source.Config) { c.CalicoNodes = true })
	a.Needs(true, func(model.ServiceID) bool { return false })
	a.see("annotated calico:n2")
}

// TestEgress follows a holder from disabled egress addresses through a restart without the API server.
func TestEgress(t *testing.T) {
	const red = `egress.projectcalico.org/selector: "code == 'red'"`
	clean(t)
	gateways := clients(t, server.Config).Metadata.Resource(egress.SchemeGroupVersion.WithResource(egress.Resource)).Namespace("prod")
	holders := func(nodes string) {
		t.Helper()
		status := `{"status":{"addresses":[{"address":"192.0.2.1","nodes":[` + nodes + `]}]}}`
		if _, err := gateways.Patch(t.Context(), "red", types.MergePatchType, []byte(status), metav1.PatchOptions{}, "status"); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		patch(t, "v1/namespaces", "prod", `{"metadata":{"annotations":null}}`)
		remove(t, "egressgatewaypolicies", "", "partner")
		if err := gateways.Delete(context.Background(), "red", metav1.DeleteOptions{}); err != nil {
			t.Error(err)
		}
	})
	apply(t, "{apiVersion: causeway-net.github.io/v1, kind: EgressGateway, metadata: {name: red, namespace: prod}, spec: {ipPools: [{name: e}], template: {metadata: {labels: {code: red}}}}}")
	apply(t, `{apiVersion: projectcalico.org/v3, kind: EgressGatewayPolicy, metadata: {name: partner}, spec: {rules: [{destination: {cidr: 8.0.0.0/8}, gateway: {selector: "all()", namespaceSelector: "env == 'prod'"}}]}}`)
	annotatedPod(t, "local", "n1", red, "10.8.0.1")
	annotatedPod(t, "plain", "n1", "", "10.8.0.2")
	annotatedPod(t, "remote", "n2", red, "10.9.0.1")
	annotatedPod(t, "host", "n2", red, "10.0.0.2")
	p, dir := newProxy(t), t.TempDir()
	a := startEgress(t, p.cfg, dir)
	a.see("map[] known false false false", "Pod prod/local", "set egressIPSupport")

	egressSupport(t, "EnabledPerNamespaceOrPerPod")
	a.see("map[pod local:blocked pod plain:direct] known true true true", "has no IPv4 address")
	holders(`"n2"`)
	a.see("map[pod local:0.0.0.0/0 via 192.0.2.1 pod plain:direct] known true true true", "problems [] []")
	holders(`"n2","n1"`)
	a.see("map[client 10.9.0.1/32:n2[192.0.2.1] pod local:", "known true true true addresses [{192.0.2.1 EgressGateway prod/red [n2 n1]}]")

	// A finished pod is no client. A notification makes one, although no policy needs remote pods.
	if err := patchPodStatus(t, "prod", "remote", `{"status":{"phase":"Succeeded"}}`); err != nil {
		t.Fatal(err)
	}
	a.see("map[pod local:")
	annotatedPod(t, "next", "n3", red, "")
	next, err := clients(t, server.Config).Core.CoreV1().Pods("prod").Get(t.Context(), "next", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	a.SetRemotePod("n3", announce.Pod{Namespace: "prod", Name: "next", UID: string(next.UID), Addresses: []netip.Addr{netip.MustParseAddr("10.9.0.1")}})
	a.see("map[client 10.9.0.1/32:n3[192.0.2.1] pod local:")
	annotatedPod(t, "next", "n3", red, "10.9.0.1")

	// A new pod has its entry when Pod returns.
	patch(t, "v1/namespaces", "prod", `{"metadata":{"annotations":{"egress.projectcalico.org/egressGatewayPolicy":"partner"}}}`)
	a.see("pod local:0.0.0.0/0 via 192.0.2.1 pod plain:8.0.0.0/8 via 192.0.2.1]")
	for i := range 10 {
		name := fmt.Sprint("job", i)
		annotatedPod(t, name, "n1", "", "")
		if pod, err := a.Pod(t.Context(), "prod", name, ""); err != nil || !pod.Known || !strings.Contains(a.state(), "pod "+name+":8.0.0.0/8 via") {
			t.Fatalf("Pod returned %+v, %v with the state %s", pod, err, a.state())
		}
	}

	// The API server goes away, and the agent restarts.
	eventually(t, "the saved snapshot", func() bool {
		saved, err := last.Load(dir+"/snapshot.json", "n1")
		return err == nil && len(saved.Egress) == 1 && len(saved.Egress[0].Holders) == 2
	}, a.state)
	a.mu.Lock()
	before := maps.Clone(a.entries)
	a.mu.Unlock()
	p.setCut(true)
	eventually(t, "the outage", func() bool { return a.Err() != nil }, a.state)
	a.see(fmt.Sprint(before, " known true true true"))
	a.stop()
	a = startEgress(t, p.cfg, dir)
	a.see(fmt.Sprint(before, " known false false false addresses [{192.0.2.1"))
	remove(t, "v1/pods", "prod", "job0")
	p.setCut(false)
	delete(before, "pod job0")
	a.see(fmt.Sprint(before, " known true true true"))
	a.mu.Lock()
	if changes := a.history[len(before)+1:]; !slices.Equal(changes, []string{"pod job0 "}) {
		t.Errorf("the return of the API server changed %q", changes)
	}
	a.mu.Unlock()

	remove(t, "felixconfigurations", "", "default")
	a.see(fmt.Sprint(before, " known true true true"), "egress addresses stay enabled")
	egressSupport(t, "Disabled")
	a.see("map[] known false false false addresses []")
}

// TestEgressRefused runs an agent with the ClusterRole and the CRDs of an earlier release.
func TestEgressRefused(t *testing.T) {
	clean(t)
	apply(t, readerRBAC)
	removeCRDs(t, "egressgatewaypolicies.projectcalico.org")
	egressSupport(t, "EnabledPerNamespaceOrPerPod")
	annotatedPod(t, "local", "n1", `egress.projectcalico.org/selector: "all()"`, "")
	annotatedPod(t, "plain", "n1", "", "")
	a := startEgress(t, impersonated(server.Config, "reader"), t.TempDir())
	a.see("map[pod local:blocked pod plain:direct] known false true false", "the agent may not watch egressgateways", "CustomResourceDefinition egressgatewaypolicies.projectcalico.org")
	if err := a.Ready(); err != nil || a.Err() != nil {
		t.Errorf("Ready: %v; Err: %v", err, a.Err())
	}
}
