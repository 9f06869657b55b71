package handover_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/cni-plugin/veth"
	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestCalico328_Timing has Felix in iptables mode, behind a FORWARD policy of DROP. It uses IPIP and legacy iptables if the
// kernel has IPIP, as in the virtual machine.
func TestCalico328_Timing(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	n := &node{t: t, calico: takeover.Calico{Version: "v3.28.5"}, iptables: "nft"}
	if _, err := sandbox.Output("ip", "link", "add", "probe", "type", "ipip", "remote", "192.0.2.9"); err == nil {
		sh(t, "ip link del probe")
		n.ipip, n.iptables = true, "legacy"
	}
	takeAndReturn(n, n.startProbes)
	if n.ipip {
		t.Log("this kernel has ipip, and tunl0 was taken and returned")
	} else {
		sandbox.SkipFeature(t, "IPIP")
	}
}

// TestCalico332_Timing has Felix in nftables mode, and routes of metric 1024.
func TestCalico332_Timing(t *testing.T) {
	if sandbox.ReexecTest(t) {
		n := &node{t: t, calico: takeover.Calico{Version: "v3.32.1"}}
		takeAndReturn(n, n.startProbes)
	}
}

// TestTakeAndReturn checks the routes, rules and devices after each step. It sends no packets.
func TestTakeAndReturn(t *testing.T) {
	if sandbox.ReexecTest(t) {
		n := &node{t: t, calico: takeover.Calico{Version: "v3.28.5"}, iptables: "nft"}
		takeAndReturn(n, func() *probes { return &probes{t: t} })
	}
}

var wait = sandbox.Wait{Interval: 20 * time.Millisecond, MaxInterval: time.Second}

// takeAndReturn takes the node, returns it, takes it again and finishes, all under probes.
func takeAndReturn(n *node, startProbes func() *probes) {
	t := n.t
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	n.build()
	n.startFelix()
	var current atomic.Value
	current.Store("before the takeover")
	probes := startProbes()
	monitorRoutes(t, &current)
	// step waits until each probe has tested the result of the previous step.
	step := func(name string) {
		probes.check(current.Load())
		if current.Store(name); t.Failed() {
			t.FailNow()
		}
	}
	a := newAgent(n)
	cfg := felix.HandoverConfig{Log: a.log, Node: "a", StateDir: a.stateDir, Calico: n.calico, Snapshot: n.snapshot()}
	calicoRoutes, devices, links := n.routes(), n.tunnels(), []string{"caliclient", "caliserver"}
	if present, err := felix.CalicoRules(); !present {
		t.Fatalf("Felix's rules were not found: %v", err)
	}
	take := func() {
		step("adopting the routes")
		must(felix.AdoptRoutes(cfg))
		must(felix.AdoptRoutes(cfg))
		for _, r := range n.routes() {
			if strings.Contains(r, "proto 82") == slices.Contains(foreignRoutes, r) {
				t.Errorf("after AdoptRoutes: %s", r)
			}
		}
		step("starting without policy")
		a.start(true)
		wait.Until(t, "Causeway's table", nftables.HasPolicy)
		step("restarting without policy")
		a.stop()
		a.start(true)
		wait.Succeeds(t, a.Ready)
		step("replacing Felix's rules")
		a.sync()
		wait.Succeeds(t, func() error {
			present, err := felix.CalicoRules()
			if left := n.sh("ipset list -n; nft list tables"); present || strings.Contains(left, "cali") {
				return fmt.Errorf("old rules, sets or tables remain:\n%s", left)
			}
			return err
		})
	}
	take()
	step("repairing the pods' links")
	a.repairLinks()

	step("returning the routes")
	learned := model.Route{Prefix: netip.MustParsePrefix("fd00:9::/64"), NextHops: []model.NextHop{{Addr: netip.MustParseAddr("2001:db8::2")}}}
	a.FIB().Update(model.RouteUpdate{Set: []model.Route{learned}})
	wait.Until(t, "a route of a new class", func() bool { return n.sh("ip -6 route show fd00:9::/64") != "" })
	a.stop()
	if felix.CalicoProgrammed(links) == nil {
		t.Error("CalicoProgrammed succeeded without Felix")
	}
	cfg.Snapshot = nil // as after a crash during an outage of the API server
	must(felix.ReturnRoutes(cfg))
	must(felix.ReturnRoutes(cfg))
	n.sh("ip -6 route del fd00:9::/64 proto bird")
	if got := n.routes(); !slices.Equal(got, calicoRoutes) {
		t.Errorf("routes after ReturnRoutes:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(calicoRoutes, "\n"))
	}
	step("starting Felix")
	n.sh("ip neighbour flush to fe80::/64 dev vxlan-v6.calico nud permanent")
	n.startFelix()
	must(felix.CalicoProgrammed(links))
	step("removing Causeway's rules")
	must(felix.RemoveRules(t.Context(), cfg))
	must(felix.RemoveRules(t.Context(), cfg))
	must(felix.CalicoProgrammed(links))
	if left := n.sh("nft list tables; ip link show type vxlan; ip link show type ipip"); strings.Contains(left, "causeway") {
		t.Errorf("Causeway's tables or aliases remain:\n%s", left)
	}

	cfg.Snapshot = n.snapshot()
	take()
	step("finishing, which changes the backend to iptables")
	probes.stopFirst(current.Load())
	a.stop()
	a.start(false)
	step("finishing, with policy")
	a.sync()
	wait.Until(t, "the removal of the nftables table", func() bool { return !nftables.HasPolicy() })
	step("finished")
	if got := n.tunnels(); got != devices {
		t.Errorf("tunnel devices or their addresses were replaced:\n%s\nwere:\n%s", got, devices)
	}
	probes.judge(current.Load())
	t.Logf("%d connections were allowed", probes.allowed)
}

// tunnels returns the indexes, addresses and address labels of the tunnel devices.
func (n *node) tunnels() string {
	return n.sh("ip -o address show scope global | grep -E 'vxlan|tunl0'")
}

// agent runs a Dataplane, and stands in for IPAM, the datastore and BGP.
type agent struct {
	*felix.Dataplane
	n                *node
	log              *slog.Logger
	runDir, stateDir string
	pods             []model.Endpoint
	stop             func()
}

func newAgent(n *node) *agent {
	a := &agent{n: n, log: slog.New(slog.NewTextHandler(n.t.Output(), nil)), runDir: n.t.TempDir(), stateDir: n.t.TempDir()}
	links, err := felix.CalicoLinks()
	if err != nil || len(links) != 2 || fmt.Sprint(links[0]) != "{caliclient  1430 [10.1.0.2 fd00:2::1:2]}" {
		n.t.Fatalf("CalicoLinks: %v, %v", links, err)
	}
	for _, l := range links {
		name := strings.TrimPrefix(l.Name, "cali")
		a.pods = append(a.pods, model.Endpoint{
			Key: model.AttachmentKey{ContainerID: name, IfName: "eth0"}, Namespace: "default", Pod: name, PodUID: name,
			HostInterface: l.Name, Addresses: l.Addresses, MTU: l.MTU,
		})
	}
	dir, err := rundir.Lock(a.runDir, a.log)
	if err != nil {
		n.t.Fatal(err)
	}
	defer dir.Close()
	dir.MarkStarted()
	return a
}

func (a *agent) Endpoints() []model.Endpoint               { return a.pods }
func (*agent) Lost() []model.Endpoint                      { return nil }
func (*agent) SetTunnels([]model.Tunnel)                   {}
func (*agent) HasPods() bool                               { return true }
func (*agent) Needs(bool, func(model.ServiceID) bool) bool { return true }
func (*agent) SetInterfaces(map[string][]netip.Addr)       {}

// noBGP has the methods that a node without features calls.
type noBGP struct{ felix.BGP }

func (noBGP) SetHostRoutes([]netip.Addr)                           {}
func (noBGP) SetEgress([]model.EgressHold)                         {}
func (noBGP) WorkloadsChanged()                                    {}
func (noBGP) BestPeers(context.Context, netip.Prefix) []netip.Addr { return nil }

// start runs a new Dataplane that has the snapshot and the learned routes, but no policy.
func (a *agent) start(takeover bool) {
	t := a.n.t
	dir, err := rundir.Lock(a.runDir, a.log)
	if err != nil {
		t.Fatal(err)
	}
	d, err := felix.New(felix.Config{Log: a.log, Node: "a", RunDir: dir, StateDir: a.stateDir, IPAM: a, Datastore: a, Takeover: takeover})
	if err != nil {
		t.Fatal(err)
	}
	d.Connect(felix.Consumers{BGP: noBGP{}})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- task.RunStages(ctx, a.log, d.FeatureTasks(), d.Tasks()) }()
	a.Dataplane, a.stop = d, sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
		dir.Close()
	})
	t.Cleanup(a.stop)
	snap := a.n.snapshot()
	d.Set(snap)
	var own [model.AddressedTunnels]netip.Addr
	for i, end := range snap.Nodes[0].Tunnels {
		own[i] = end.Addr
	}
	d.SetTunnelAddresses(own)
	route := func(prefix string, hops ...string) model.Route {
		r := model.Route{Prefix: netip.MustParsePrefix(prefix)}
		for _, h := range hops {
			r.NextHops = append(r.NextHops, model.NextHop{Addr: netip.MustParseAddr(h)})
		}
		return r
	}
	d.FIB().Replace(model.OwnerBGP, []model.Route{
		route("0.0.0.0/0", "192.0.2.2"), route("10.1.1.0/26", "192.0.2.2"), route("fd00:1::2:0/122", "2001:db8::2", "2001:db8:1::2"),
	})
	d.FIB().InSync(model.OwnerBGP)
	d.FIB().InSync(model.OwnerPeer)
}

// sync delivers the policy, and waits until the dataplane has settled, although node b replies to no tunnel probe.
func (a *agent) sync() {
	options := watch.Options{Node: "a", NamespaceLabels: true, Policy: true, Interface: func(_, pod string) string { return "cali" + pod }}
	policies := watch.NewPolicies(options, a.SetPolicy, func() {})
	policies.SetNamespace(model.Namespace{Name: "default"})
	for _, ep := range a.pods {
		policies.SetPod(&watch.Pod{Namespace: "default", Name: ep.Pod, UID: ep.PodUID, Node: "a", Labels: map[string]string{"app": ep.Pod}, Addresses: ep.Addresses})
	}
	policies.Set(watch.Check(&networkingv1.NetworkPolicy{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "server"},
		Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"app": "server"}},
			Ingress: []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{
				{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "client"}}},
			}}},
		},
	}, options))
	policies.SetPending(nil)
	policies.Flush()
	wait.Succeeds(a.n.t, func() error {
		var st status.Status
		a.AddStatus(&st, true)
		if !st.Policy.Synced || st.Routes.ByOwner["tunnel"] != 2 || st.Routes.ByOwner["bgp"] != 3 || st.Routes.Stale+st.Routes.ConflictCount > 0 {
			return fmt.Errorf("policy %+v, routes %+v", st.Policy, st.Routes)
		}
		return errors.Join(a.Healthy(), a.PolicyErr())
	})
}

// repairLinks applies Causeway's link settings, and makes the pods resolve their gateways again.
func (a *agent) repairLinks() {
	w, err := veth.New("/proc/sys")
	if err != nil {
		a.n.t.Fatal(err)
	}
	defer w.Close()
	for _, ep := range a.pods {
		owner := veth.Owner{Network: "k8s-pod-network", Key: ep.Key}
		sandbox.Run(a.n.t, "ip", "link", "set", ep.HostInterface, "alias", owner.String())
		found, err := w.Mend(veth.Spec{HostName: ep.HostInterface, PodName: "eth0", Owner: owner, Addresses: ep.Addresses, MTU: ep.MTU})
		if err != nil || len(found) == 0 {
			a.n.t.Fatalf("repair of %s: %v, %v", ep.HostInterface, found, err)
		}
	}
	// The pods must resolve their gateways again. A flush would itself drop the packets that are using an entry.
	a.n.sh(`for pod in $CLIENT $SERVER; do
	ip -n $pod neighbour show nud reachable nud stale nud delay nud probe |
		while read -r address _ link _; do ip -n $pod neighbour change $address dev $link nud none; done
done`)
}
