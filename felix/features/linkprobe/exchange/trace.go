package exchange

import (
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
)

const (
	// firstTracedTTL skips the node's own router.
	firstTracedTTL = 2
	traceInterval  = 250 * time.Millisecond
	traceTimeout   = 2 * time.Second
	// traceLifetime limits the time for which a rerouted flow has wrong hops.
	traceLifetime = time.Minute
)

// Expiry is an ICMP "time exceeded" error. It has only the fields that every router quotes (RFC 792).
type Expiry struct {
	Router netip.Addr
	Dst    netip.Addr
	Port   uint16
	Size   int // of the IP packet; a trace encodes its TTL in it
}

// sendTraces traces one flow of each family, the one with the oldest attempt. Routers limit their ICMP errors: Linux
// sends one per second to each node. A healthy fabric gets no traces.
func (n *Node) sendTraces() {
	if n.now.Sub(n.traced) < traceInterval {
		return
	}
	n.traced = n.now
	for _, v6 := range []bool{false, true} {
		var oldest *flow
		hops := 0
		for _, p := range n.peers {
			for _, f := range p.flows {
				if f.exit.Dst.Is6() != v6 {
					continue
				}
				wanted := n.hopsToTrace(p, f)
				clear(f.hops[wanted:])
				if n.traceDue(f, wanted) && (oldest == nil || f.tracedBefore(oldest)) {
					oldest = f
					hops = wanted
				}
			}
		}
		for hop := range hops {
			oldest.traced = n.now
			n.packets = append(n.packets, Packet{
				Exit: &oldest.exit, Port: oldest.port, TTL: firstTracedTTL + hop, Size: diagnose.SmallSize + hop, Payload: n.sealer.cookie,
			})
		}
	}
}

func (f *flow) tracedBefore(o *flow) bool {
	if f.traced.Equal(o.traced) {
		return f.port < o.port // mixes the peers
	}
	return f.traced.Before(o.traced)
}

func (n *Node) hopsToTrace(p *peer, f *flow) int {
	if !n.investigates(p) {
		return 0
	}
	return min(max(f.receipt.routers-2, 0), diagnose.MaxHops)
}

func (n *Node) traceDue(f *flow, hops int) bool {
	if slices.Contains(f.hops[:hops], netip.Addr{}) {
		return n.now.Sub(f.traced) > traceTimeout
	}
	return hops > 0 && n.now.Sub(f.traced) > traceLifetime
}

// Expired records the hop of a current trace. The error is not authenticated, but must quote the flow's random port.
func (n *Node) Expired(e Expiry) {
	hop := e.Size - diagnose.SmallSize
	if hop < 0 || hop >= diagnose.MaxHops {
		return
	}
	for _, p := range n.peers {
		for _, f := range p.flows {
			if f.port == e.Port && f.exit.Dst == e.Dst && n.now.Sub(f.traced) < traceTimeout {
				f.hops[hop] = e.Router
			}
		}
	}
}
