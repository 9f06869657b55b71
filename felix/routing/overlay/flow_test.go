package overlay

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

func podAddress(node, family int) netip.Addr {
	return addr(fmt.Sprintf([]string{"10.1.%d.10", "fd01::%d:10"}[family], node))
}

// send starts a one-way flow of 1,000 packets a second between the pods of two nodes, and waits until it works. The flow
// ends with the test.
func (r *racks) send(from, to, family int) *traffic.Probe {
	r.t.Helper()
	server := traffic.Server{At: traffic.Netns(r.nodes[to].pod.name), Address: podAddress(to, family), Port: uint16(7000 + from)}
	p := &traffic.Probe{
		Mode: traffic.UDPFlow, From: traffic.Netns(r.nodes[from].pod.name), Target: netip.AddrPortFrom(server.Address, server.Port),
		To: fmt.Sprintf("%s>%s/%d", r.nodes[from].name, r.nodes[to].name, 4+2*family), Interval: time.Millisecond, OneWay: true,
	}
	if err := r.prober.ServeUDP(r.t.Context(), server); err != nil {
		r.t.Fatal(err)
	}
	if err := r.prober.Start(r.t.Context(), p); err != nil {
		r.t.Fatal(err)
	}
	r.carries(50, p)
	p.Take(time.Now()) // the first packets wait for neighbour resolution
	return p
}

// carries waits until each flow has delivered that many further packets.
func (r *racks) carries(packets int, flows ...*traffic.Probe) {
	r.t.Helper()
	since := time.Now()
	sandbox.Wait{Timeout: time.Minute, Interval: 50 * time.Millisecond}.Eventually(r.t, func() string {
		for _, p := range flows {
			arrived := slices.DeleteFunc(p.Packets(time.Now()), func(k traffic.Packet) bool { return !k.Arrived || k.Sent.Before(since) })
			if len(arrived) < packets {
				return fmt.Sprintf("%s: %d packets of %d", p, len(arrived), packets)
			}
		}
		return ""
	})
}

// result is the measurement of one flow.
type result struct {
	flow       string
	sent, lost int
	outage     time.Duration // the longest one
}

// measure returns the results of the flows since the previous call. Call carries first, because an outage counts only
// when it has ended.
func measure(flows ...*traffic.Probe) (out []result) {
	end := time.Now()
	incomplete := func(p *traffic.Probe) bool { lost, _ := traffic.OneWayLoss(p.Packets(end)); return lost > 0 }
	// A missing packet may still be in the backlog of another CPU.
	sandbox.Wait{Timeout: 2 * time.Second, Interval: 20 * time.Millisecond}.Reached(func() bool { return !slices.ContainsFunc(flows, incomplete) })
	for _, p := range flows {
		packets := p.Take(end)
		lost, outage := traffic.OneWayLoss(packets)
		out = append(out, result{p.To, len(packets), lost, outage})
	}
	return out
}
