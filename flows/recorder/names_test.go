package recorder

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

const nameA, nameB = "a.example.org", "b.example.org"

// client is the source of flow. Its rules allow nameA, nameB, *.example.com and UDP.
type client struct {
	Policy
	*collector
	tb          testing.TB
	program     *policy.Program
	unread      bool
	resolved    domain.Resolutions
	evaluations int
}

func newClient(tb testing.TB) *client {
	pod := model.PolicyEndpoint{ID: model.PolicyEndpointID{Name: "web"}, Interface: "cali1", Addresses: []netip.Addr{flow.Source.Addr()}}
	p := model.Policy{ID: model.PolicyID{Kind: model.PolicyGlobal, Name: "p"}, Tier: model.TierDefault, ForEgress: true}
	for _, name := range []string{nameA, nameB, "*.example.com"} {
		p.Egress = append(p.Egress, model.Rule{Action: model.RuleAllow, Destination: model.EntityRule{Domains: []string{name}}})
	}
	p.Egress = append(p.Egress, model.Rule{Action: model.RuleAllow, Protocol: model.ProtocolUDP})
	c, engine := &client{tb: tb, program: policy.NewProgram()}, policy.New(policy.Config{})
	for _, err := range []error{engine.Set(pod), engine.Set(p), c.program.Apply(engine.Flush())} {
		if err != nil {
			tb.Fatal(err)
		}
	}
	c.collector = newCollector("n1", c, c, epoch)
	c.leases.setPod(pod.ID, []model.PolicyEndpoint{pod}, epoch)
	return c
}

func (c *client) WrittenIndex(_ policy.ChainID, i int) int    { return i }
func (c *client) Resolved(_, _ netip.Addr) domain.Resolutions { return c.resolved }

func (c *client) ReadsDNS(netip.Addr) bool {
	c.verdicts.spent = 0 // a slow machine must not look like a flood
	return !c.unread
}

func (c *client) Evaluate(p trace.Packet, _, _ bool) conntrack.Evaluation {
	c.evaluations++
	p.In, p.Out = "cali1", "eth0"
	return conntrack.Evaluation{Result: trace.Trace(c.program, p)}
}

func (c *client) has(r ...domain.Resolution) { c.resolved = r }

func second(n int) flows.Millis { return epoch + flows.Millis(n)*1000 }
func live(chain domain.Names) domain.Resolution {
	return domain.Resolution{Chain: chain, Matched: true}
}

func expired(chain domain.Names, at int) domain.Resolution {
	return domain.Resolution{Chain: chain, Matched: true, Expired: true, Expires: second(at).Time()}
}

func (c *client) connect(f *conntrack.Flow, at int) (end func(at int)) {
	u := conntrack.Usage{Start: int64(second(at)) * 1e6}
	c.connections.started(f, u, second(at))
	return func(at int) { c.connections.destroyed(f, u, second(at)) }
}

func (c *client) deny(at int) {
	o, _ := c.denials.observe(trace.Denial{Packet: flow.Packet()}, second(at))
	c.record(o)
}

// expect compares the new flows as "DESTINATION REASON RULE STARTED/COMPLETED STALE EXPIRY".
func (c *client) expect(want ...string) {
	c.tb.Helper()
	var got []string
	for _, f := range flows.Merge(flows.Join([]*flows.Segment{c.rotate(epoch)}, flows.Directory{}).Records) {
		for _, d := range f.Decisions {
			got = append(got, fmt.Sprintf("%s %s %d %d/%d %t %d", f.Dest.Title(), d.Reason, d.Rule, f.Started, f.Completed, f.Stale, f.Expiry))
		}
	}
	if !slices.Equal(got, want) {
		c.tb.Errorf("got %q, want %q", got, want)
	}
}

// hubble#1438: a long connection lost its name with the TTL.
func TestConnectionOutlivesItsName(t *testing.T) {
	c := newClient(t)
	c.has(live(nameA + " cdn.test"))
	first, last := c.connect(flow, 0), c.connect(flow, 1)
	if c.evaluations != 1 {
		t.Errorf("%d evaluations of one key", c.evaluations)
	}
	c.has(expired(nameA+" cdn.test", 32))
	clear(c.verdicts.byKey)
	first(100)
	c.unread = true // the pod is deleted
	last(101)
	c.expect("a.example.org rule 0 2/2 false 0")
}

func TestNamesChangeWithinOneGeneration(t *testing.T) {
	c := newClient(t)
	c.has(live(nameA))
	end := c.connect(flow, 0)
	c.has(live(nameB), expired(nameA, 32))
	c.connect(flow, 40)(41)
	c.expect("a.example.org rule 0 1/0 false 0", "b.example.org rule 1 1/1 false 0")
	end(50)
	c.expect("a.example.org, b.example.org rule 0 0/1 false 0")
}

func TestDenialByExpiry(t *testing.T) {
	c := newClient(t)
	c.deny(0)
	c.expect("private network end of tier 0 1/0 false 0")
	c.has(expired("other.test", 33))
	c.deny(35)
	c.expect("other.test end of tier 0 0/0 true 0")
	c.has(live("third.test"), expired("other.test", 33), expired(nameA, 32))
	c.deny(40)
	c.deny(44)
	c.expect("a.example.org end of tier 0 0/0 true 12")
	c.has(live(nameA)) // NFLOG delivers the packet after the next answer
	c.deny(45)
	c.expect("a.example.org end of tier 0 0/0 false 0")
}

// cilium#48121: an expired name must not look current.
func TestConnectionAfterExpiry(t *testing.T) {
	c, udp := newClient(t), *flow
	udp.Protocol = model.ProtocolUDP
	c.has(expired(nameA, 32))
	c.connect(&udp, 40)(70)
	c.expect("a.example.org rule 3 1/1 true 0")
	c.connect(flow, 40) // the kernel still had the address
	c.expect("a.example.org rule 0 1/0 false 0")
}

func TestManyNamesOfOneAddress(t *testing.T) {
	c := newClient(t)
	for i := range 30 {
		c.resolved = append(c.resolved, live(domain.Names(fmt.Sprintf("r%d.random.test", i))))
	}
	c.resolved = append(c.resolved, live(nameB))
	c.connect(flow, 0)
	c.expect("*.random.test, b.example.org rule 1 1/0 false 0")
}

func TestNoAllocationWithoutNames(t *testing.T) {
	c := newClient(t)
	for _, c.unread = range []bool{true, false} {
		if n := testing.AllocsPerRun(100, func() { c.record(observeConnection(flow, epoch)) }); n != 0 {
			t.Errorf("unread %t: %v allocations for each event", c.unread, n)
		}
	}
}

func BenchmarkRecord(b *testing.B) {
	for _, names := range []int{0, 1, 32} {
		b.Run(fmt.Sprint("names=", names), func(b *testing.B) {
			c := newClient(b)
			for c.unread = names == 0; len(c.resolved) < names; {
				c.resolved = append(c.resolved, live(domain.Names(fmt.Sprintf("r%d.example.com", len(c.resolved)))))
			}
			for b.Loop() {
				c.record(observeConnection(flow, epoch))
			}
		})
	}
}
