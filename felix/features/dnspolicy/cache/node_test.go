package cache

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// node connects an engine to a Cache. Its programs stand for the judge and the kernel.
type node struct {
	*Cache
	t                *testing.T
	engine           *policy.Engine
	symbolic, kernel *policy.Program
	stored           []Record
	now              time.Time
}

var hostAddrs = map[netip.Addr]struct{}{address(false, 0, 1): {}, address(true, 0, 1): {}}

func address(v6 bool, network, n int) netip.Addr {
	if v6 {
		return netip.MustParseAddr(fmt.Sprintf("fd00:%d::%x", network, n))
	}
	return netip.AddrFrom4([4]byte{10, byte(network), byte(n >> 8), byte(n)})
}

func podAddr(n int) netip.Addr { return address(false, 1, n) }
func target(n int) netip.Addr  { return address(false, 2, n) }

func newNode(t *testing.T, limits Limits) *node {
	n := &node{Cache: New(limits), t: t, engine: policy.New(policy.Config{}), symbolic: policy.NewProgram(), kernel: policy.NewProgram(), now: time.Unix(1e9, 0)}
	n.SetHostAddresses(hostAddrs)
	return n
}

// newPods returns a node whose pods may reach *.test.
func newPods(t *testing.T, pods int, limits Limits) *node {
	n := newNode(t, limits)
	n.setPolicy("names", "", false, allow("*.test"))
	for i := range pods {
		n.setPod(i, i, "")
	}
	n.sync()
	return n
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func allow(names ...string) model.Rule {
	return model.Rule{Action: model.RuleAllow, Destination: model.EntityRule{Domains: names}}
}

func (n *node) setPolicy(name, selector string, forward bool, rules ...model.Rule) {
	n.must(n.engine.SetPolicy(model.Policy{
		ID: model.PolicyID{Kind: model.PolicyGlobal, Name: name}, Tier: model.TierDefault, Subject: model.Subject{Selector: selector},
		ForEgress: true, Egress: rules, ApplyOnForward: forward,
	}))
}

func (n *node) setPod(pod, addr int, app string) {
	n.must(n.engine.SetEndpoint(model.PolicyEndpoint{
		ID: model.PolicyEndpointID{Name: fmt.Sprint(pod)}, Interface: fmt.Sprint("cali", pod), Labels: map[string]string{"app": app},
		Addresses: []netip.Addr{podAddr(addr), address(true, 1, addr)},
	}))
}

func (n *node) sync() *policy.Delta {
	d := n.engine.Flush()
	n.must(n.symbolic.Apply(d))
	n.update(d)
	d = n.Flush(d)
	n.must(n.kernel.Apply(d))
	n.must(n.kernel.Apply(&policy.Delta{Chains: n.kernelChains()})) // no chain refers to a removed set
	n.stored = append(n.stored, n.Journal()...)
	return d
}

// update compares UpcomingClients with the effect of Update.
func (n *node) update(d *policy.Delta) {
	watched := func(name string) bool { return n.clients[name] != nil && n.clients[name].Watched }
	want := []string{Host}
	for name, ep := range n.endpoints {
		if len(ep.Addresses) > 0 {
			want = append(want, name)
		}
	}
	want = slices.DeleteFunc(want, watched)
	got := n.UpcomingClients(d)
	n.Update(d)
	want = slices.DeleteFunc(want, func(name string) bool { return !watched(name) })
	if slices.Sort(want); !slices.Equal(got, want) {
		n.t.Fatalf("upcoming clients %q, want %q", got, want)
	}
}

func (n *node) kernelChains() (out []policy.Chain) {
	for _, c := range n.kernel.Chains {
		if out = append(out, c); len(c.Domains()) > 0 {
			n.t.Fatalf("%s has DNS names in the kernel", c.ID)
		}
	}
	return out
}

// restart replaces the Cache by one from the stored records.
func (n *node) restart() {
	n.Cache, n.kernel = New(n.limits), policy.NewProgram()
	for _, r := range n.stored {
		n.must(n.Restore(r, n.now))
	}
	whole := n.engine.Whole()
	n.Update(whole)
	n.SetHostAddresses(hostAddrs)
	n.must(n.kernel.Apply(n.Flush(whole)))
	n.Resync()
}

func (n *node) learn(pod int, name string, addr int) uint64 {
	n.now = n.now.Add(time.Millisecond)
	return n.Learn(n.Pod(podAddr(pod)), domain.Names(name), target(addr), time.Minute, n.now)
}

func (n *node) advance(d time.Duration) {
	n.now = n.now.Add(d)
	n.Expire(n.now)
}

// sweep sweeps while pod 0 has connections to the given targets.
func (n *node) sweep(connected ...int) {
	inUse, quota := Connections{}, n.Quota()
	for _, addr := range connected {
		n.AddConnection(inUse, podAddr(0), target(addr))
	}
	for _, c := range n.Clients() {
		n.Sweep(c, quota, inUse, n.now, n.now)
	}
}

func (n *node) wantOpen(want bool, pod int, addrs ...int) {
	n.t.Helper()
	n.sync()
	for _, addr := range addrs {
		if got := trace.Allowed(n.kernel, trace.Packet{Src: podAddr(pod), Dst: target(addr), In: fmt.Sprint("cali", pod), Out: "eth0"}); got != want {
			n.t.Errorf("pod %d to %s: allowed is %v", pod, target(addr), got)
		}
	}
}
