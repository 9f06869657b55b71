package egress

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// FirewallProbes returns the probes of the tunnel, and on a holder those of its clients.
func (*Egress) FirewallProbes(v features.View) (out []features.Probe) {
	inFamily := func(a model.EgressAddress) bool { return v.Has(a.Addr) }
	if !v.Felix.Egress.Enabled() || !slices.ContainsFunc(v.Egress, inFamily) {
		return nil
	}
	if !v.Felix.WireGuard.Device(v.Family).Enabled { // otherwise it arrives inside WireGuard
		port := v.Felix.Egress.Defaulted().Port
		out = v.FromNode(model.ProtocolUDP, port, features.Probe{Traffic: fmt.Sprintf("the egress tunnel (UDP port %d)", port), Exempt: true})
	}
	client := cmp.Or(v.PodAddress(false), v.PodAddress(true))
	held := func(a model.EgressAddress) bool { return inFamily(a) && slices.Contains(a.Holders, v.Self) }
	if !client.IsValid() || !slices.ContainsFunc(v.Egress, held) {
		return out
	}
	aliases := model.EgressAliases[v.Family]
	for _, source := range []netip.Addr{client, aliases.Addr().Next()} { // protocols without ports keep the pod's address
		out = append(out, features.Probe{
			Packet: trace.Packet{Src: source, Dst: v.Anywhere(), In: linkTunnel, Out: v.Uplink, Protocol: model.ProtocolTCP, DstPort: features.SamplePort},
			Traffic: fmt.Sprintf("the packets of egress clients; allow them from egress.cali*, or from the pools and %s, "+
				"without a reverse path check (firewalld: IPv6_rpfilter=no)", aliases),
			ReturnLink: v.Uplink,
		})
	}
	return out
}
