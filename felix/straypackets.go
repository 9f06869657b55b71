package felix

import (
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/felix/balancer"
	"github.com/causeway-net/causeway/felix/diag/firewall"
	"github.com/causeway-net/causeway/felix/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// strayPacket is a TCP packet of a balanced connection, on a node that only passes it on and so has no conntrack entry.
type strayPacket struct {
	flags   firewall.TCPFlags
	invalid bool
	noTrack string
	// The chains of prerouting with these priorities see the packet in this state.
	first, last int
}

// conntrackPriority is NF_IP_PRI_CONNTRACK (linux/netfilter_ipv4.h).
const conntrackPriority = -200

// strayPackets has an ACK, which is new, and a FIN, which is invalid until the balancer exempts it from conntrack.
var strayPackets = []*strayPacket{
	{flags: firewall.ACK, first: conntrackPriority, last: balancer.ForwardPriority},
	{flags: firewall.FIN | firewall.ACK, invalid: true, first: conntrackPriority, last: balancer.InvalidPriority},
	{flags: firewall.FIN | firewall.ACK, noTrack: "the balancer", first: balancer.InvalidPriority, last: balancer.ForwardPriority},
}

func (s *strayPacket) evaluate(rules firewall.Rules, p trace.Packet) []firewall.Finding {
	rules.TCPFlags = s.flags
	rules.Invalid = s.invalid
	rules.NoTrack = s.noTrack
	return rules.EvaluatePrerouting(p, s.first, s.last)
}

// strayProbes returns the probes of strayPackets for each balanced range, from a router and from the tunnel.
func (v firewallView) strayProbes() (out []firewallProbe) {
	anywhere := [2]netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}[v.family]
	for _, to := range v.snap.BGP.Balancer.Ranges {
		if to.Addr().Is6() != anywhere.Is6() {
			continue
		}
		what := fmt.Sprintf("the balanced TCP packets of other nodes' connections, which are new without SYN, invalid or untracked here; "+
			"exclude the destination %s from that rule", to)
		for _, link := range []string{v.uplink, model.BalancerDevice} {
			p := trace.Packet{Src: anywhere, Dst: to.Addr(), In: link, Out: model.BalancerDevice, Protocol: model.ProtocolTCP, DstPort: samplePort}
			for _, stray := range strayPackets {
				out = append(out, firewallProbe{Packet: p, what: what, stray: stray})
			}
		}
	}
	return out
}
