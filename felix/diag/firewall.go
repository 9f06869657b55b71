package diag

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/diag/firewall"
	"github.com/causeway-net/causeway/felix/nftables"
	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/felix/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// ignoredTables are the nftables tables that the firewall check skips: Causeway's and kube-proxy's.
var ignoredTables = append(owned.Names(), nftables.TableName, "kube-proxy")

// Warnings reports the settings of kube-proxy, the host's firewall, foreign routing rules and rp_filter that affect pods.
func (d *Diagnostics) Warnings() []string {
	var out []string
	for _, s := range d.blockedTraffic() {
		out = append(out, "the host's firewall: "+s)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	routing, err := routingWarnings(d.cfg.Host.Snapshot(), d.cfg.Node, d.cfg.Host.Endpoints())
	return slices.Concat(out, d.bypassWarnings(ctx), d.ipvsWarnings(), d.clusterCIDRWarnings(ctx), routing, status.Messages(err), d.reversePathWarnings(), d.sourceGrantWarnings(), d.drops.warnings(), d.loans.warnings())
}

// blockedTraffic describes each kind of required traffic that the host's firewall drops.
func (d *Diagnostics) blockedTraffic() []string {
	var probes []firewall.Probe
	unspecified := map[bool]netip.Addr{true: netip.IPv4Unspecified(), false: netip.IPv6Unspecified()}
	for _, ep := range d.cfg.Policy.Endpoints() {
		if ep.ID.Kind != model.EndpointWorkload || len(ep.Addresses) == 0 {
			continue
		}
		for _, addr := range ep.Addresses {
			other := unspecified[addr.Is4()]
			for _, p := range []trace.Packet{{Src: addr, Dst: other, In: ep.Interface, Out: "*"}, {Src: other, Dst: addr, In: "*", Out: ep.Interface}} {
				probes = append(probes, firewall.Probe{Packet: p, What: "new connections of pods"})
			}
		}
		break // one pod is representative
	}
	for i, g := range d.cfg.Host.Guards() {
		in := trace.Packet{Src: unspecified[i == 0], Dst: unspecified[i == 0], In: "*"}
		if g.IPIP {
			in.Protocol = 4
			probes = append(probes, firewall.Probe{Packet: in, What: "IPIP of other nodes"})
		}
		if g.VXLANPort != 0 {
			in.Protocol, in.DstPort = model.ProtocolUDP, g.VXLANPort
			probes = append(probes, firewall.Probe{Packet: in, What: "VXLAN of other nodes"})
		}
	}
	if len(probes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return d.firewall.Drops(ctx, probes...)
}
