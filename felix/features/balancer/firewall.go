package balancer

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// conntrackPriority is NF_IP_PRI_CONNTRACK (linux/netfilter_ipv4.h).
	conntrackPriority = -200
	// untrackedBy names the rules that exempt a probe from conntrack.
	untrackedBy = "the balancer"
)

// strayPackets are TCP packets on a node that only passes their connection on. An ACK is new. A FIN is invalid until the
// balancer exempts it from conntrack.
var strayPackets = []features.Probe{
	{Stray: &features.Stray{First: conntrackPriority, Last: ForwardPriority}},
	{Stray: &features.Stray{FIN: true, Invalid: true, First: conntrackPriority, Last: InvalidPriority}},
	{Stray: &features.Stray{FIN: true, First: InvalidPriority, Last: ForwardPriority}, NoTrack: untrackedBy},
}

// FirewallProbes returns the probes of the tunnel, of a connection that arrives through it, and of strayPackets.
func (*Balancer) FirewallProbes(v features.View) (out []features.Probe) {
	config := &v.BGP.Balancer
	ranges := slices.DeleteFunc(slices.Clone(config.Ranges), func(p netip.Prefix) bool { return !v.Has(p.Addr()) })
	if len(ranges) == 0 {
		return nil
	}
	if !v.Felix.WireGuard.Device(v.Family).Enabled { // otherwise it arrives inside WireGuard
		tunnel := features.Probe{Traffic: fmt.Sprintf("the balancer's tunnel (UDP port %d)", config.Port), Exempt: true, NoTrack: untrackedBy}
		out = v.FromNode(model.ProtocolUDP, config.Port, tunnel)
	}
	if pod := v.PodAddress(true); pod.IsValid() {
		out = append(out, features.Probe{
			Packet: trace.Packet{
				Src: v.Anywhere(), Dst: pod, In: model.BalancerDevice, Out: model.WorkloadPrefix + "0", Protocol: model.ProtocolTCP, DstPort: features.SamplePort,
				FirstDst: ranges[0].Addr(), FirstDstPort: features.SamplePort,
			},
			Traffic:    "balanced connections; allow forwarding from " + model.BalancerDevice + ", without a reverse path check (firewalld: IPv6_rpfilter=no)",
			ReturnLink: v.Uplink,
		})
	}
	for _, to := range ranges {
		out = append(out, strayProbes(v, to)...)
	}
	return out
}

// strayProbes returns strayPackets for a balanced range, from a router and from the tunnel.
func strayProbes(v features.View, to netip.Prefix) (out []features.Probe) {
	for _, link := range []string{v.Uplink, model.BalancerDevice} {
		for _, p := range strayPackets {
			p.Packet = trace.Packet{Src: v.Anywhere(), Dst: to.Addr(), In: link, Out: model.BalancerDevice, Protocol: model.ProtocolTCP, DstPort: features.SamplePort}
			p.Traffic = fmt.Sprintf("the balanced TCP packets of other nodes' connections, which are new without SYN, invalid or untracked here; "+
				"exclude the destination %s from that rule", to)
			out = append(out, p)
		}
	}
	return out
}
