package diagnostics

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/felix/diagnostics/denied"
	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

// ignoredTables are the nftables tables that the firewall check skips: Causeway's and kube-proxy's.
var ignoredTables = append(owned.Names(), nftables.TableName, "kube-proxy")

// unreadableRules begins the result of a check of the host's firewall that has failed.
const unreadableRules = "cannot read its rules: "

// Faults reports the settings of kube-proxy, the host's firewall, foreign routing rules and rp_filter that affect pods.
func (d *Diagnostics) Faults() (out fault.List) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	if !d.nflog {
		out.AddErr(faultNoNFLOG, "", denied.ErrUnsupported)
	}
	for _, text := range union(d.blockedTraffic(), d.blockedProbes()...) {
		kind := faultFirewall
		if strings.HasPrefix(text, unreadableRules) {
			kind = faultUnchecked
		}
		out.Add(kind, fault.ThisNode, "the host's firewall: "+text)
	}
	routing, err := routingWarnings(d.cfg.Host.Snapshot(), d.cfg.Node, d.cfg.Host.Endpoints())
	out.Add(faultForeignRule, fault.ThisNode, routing...)
	out.AddErr(faultUnchecked, "", err)
	out.Add(faultClusterCIDR, fault.ThisNode, d.clusterCIDRWarnings(ctx)...)
	out.Add(faultReversePath, fault.ThisNode, slices.Concat(d.sourceGrantWarnings(), d.drops.warnings())...)
	out.Add(faultUnroutedLoan, fault.ThisNode, d.loans.warnings()...)
	return slices.Concat(out, d.bypassWarnings(ctx), d.ipvsWarnings(), d.reversePathWarnings())
}

// blockedProbes returns the cached result of droppedProbes.
func (d *Diagnostics) blockedProbes() []string {
	return d.probes.Get(func() []string {
		return droppedProbes(d.view(), d.cfg.Host.Guards(), d.cfg.Host.Features())
	})
}

// view returns the input of the probes.
func (d *Diagnostics) view() features.View {
	return features.View{Snapshot: d.cfg.Host.Snapshot(), Self: d.cfg.Node, Uplink: append(slices.Clip(d.cfg.Host.Uplinks()), "*")[0]}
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
	probes = append(probes, transitProbes(d.view())...)
	if len(probes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return slices.Clone(d.firewall.Drops(ctx, probes...))
}
