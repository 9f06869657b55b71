// Package anycast sends UDP packets to an address that several hosts serve, and records which host replied to each.
package anycast

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

const port = 7

// replyTimeout is how long Stop waits for replies in flight.
const replyTimeout = 2 * time.Second

// prober has the servers and clients of all tests of the process.
var prober traffic.Prober

// Serve echoes UDP packets to addr until the test ends. Clients report the server by name.
func Serve(t *testing.T, at traffic.Space, addr netip.Addr, name string) {
	t.Helper()
	if err := prober.ServeUDP(t.Context(), traffic.Server{At: at, Address: addr, Port: port, Name: name}); err != nil {
		t.Fatal(err)
	}
}

// Client sends 500 packets per second to an address, spread over several flows.
type Client struct{ flows []*traffic.Probe }

// StartClient starts sending to the address to. It first waits for a ping to succeed, because a router has a route in BGP
// before its kernel has it.
func StartClient(t *testing.T, from traffic.Space, to netip.Addr, flows int) *Client {
	t.Helper()
	scenario.Eventually(t, time.Minute, to.String()+" answers", func() error { return operator.Ping(t.Context(), from, to) })
	a := &Client{}
	for range flows {
		a.flows = append(a.flows, &traffic.Probe{
			Mode: traffic.UDPFlow, From: from, To: "any server", Target: netip.AddrPortFrom(to, port), Interval: time.Duration(flows) * 2 * time.Millisecond,
		})
	}
	if err := prober.Start(t.Context(), a.flows...); err != nil {
		t.Fatal(err)
	}
	return a
}

// By returns the name of the server that sent the last reply.
func (a *Client) By() string {
	return slices.MaxFunc(a.flows, func(p, q *traffic.Probe) int { return p.LastReply().Last.Compare(q.LastReply().Last) }).LastReply().Server
}

// Answered returns nil once at least 50 packets were sent and each flow has had a reply.
func (a *Client) Answered() error {
	for i, p := range a.flows {
		if k := p.LastReply(); !k.Answered || (k.Number+1)*len(a.flows) < 50 {
			return fmt.Errorf("%s: flow %d has too few replies", p.Target, i)
		}
	}
	return nil
}

// AnsweredBy returns a check that succeeds if the server name sent the last reply on each flow.
func (a *Client) AnsweredBy(name string) func() error {
	return func() error {
		for i, p := range a.flows {
			if by := p.LastReply().Server; by != name {
				return fmt.Errorf("%s: flow %d was last answered by %q, want %s", p.Target, i, by, name)
			}
		}
		return nil
	}
}

// Stop stops sending, and returns the number of packets without a reply and the longest outage of a flow.
func (a *Client) Stop(t *testing.T) (lost int, outage time.Duration) {
	t.Helper()
	for _, p := range a.flows {
		p.Stop()
	}
	end, sent := time.Now(), 0
	prober.Settle(t.Context(), end, replyTimeout, a.flows...)
	for _, p := range a.flows {
		packets := p.Packets(end)
		n, longest := traffic.Loss(packets)
		sent, lost, outage = sent+len(packets), lost+n, max(outage, longest)
		if i := slices.IndexFunc(packets, func(k traffic.Packet) bool { return !k.Answered }); i >= 0 {
			t.Logf("%s: %d lost, the first at %s", p, n, packets[i].Sent.Format("15:04:05.000"))
		}
	}
	t.Logf("%d packets to %s, %d lost, longest outage of a flow %s", sent, a.flows[0].Target.Addr(), lost, outage.Round(time.Millisecond))
	return lost, outage
}

// LostNothing stops sending and fails the test unless every packet got a reply.
func (a *Client) LostNothing(t *testing.T) {
	t.Helper()
	if lost, _ := a.Stop(t); lost > 0 {
		sandbox.Interrupted(t, sandbox.PausedAt(a.lossTimes()...), "lost %d packets", lost)
	}
}

// lossTimes returns the times at which the packets without a reply were sent.
func (a *Client) lossTimes() []time.Time {
	var times []time.Time
	for _, p := range a.flows {
		for _, packet := range p.Packets(time.Now()) {
			if !packet.Answered {
				times = append(times, packet.Sent)
			}
		}
	}
	return times
}
