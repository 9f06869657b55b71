package diagnostics

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

// bypassWarnings names the foreign chains that take precedence over policy with chainInsertMode Append.
func (d *Diagnostics) bypassWarnings(ctx context.Context) fault.List {
	if !d.cfg.Host.Snapshot().Felix.AppendHooks {
		return nil
	}
	return d.bypasses.Get(func() (out fault.List) {
		for _, other := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
			rules, err := firewall.ReadAllHooks(ctx, other.Is6(), ignoredTables...)
			if err != nil {
				out.AddErr(faultUnchecked, "the host's firewall: "+unreadableRules, err)
				return out
			}
			accepted, packets := map[string]string{}, d.endpointPackets(other)
			for i, kind := range []string{"established", "new"} {
				rules.Established = i == 0
				for _, p := range packets {
					for _, chain := range rules.Bypasses(p) {
						accepted[chain] = kind
					}
				}
			}
			for _, chain := range slices.Sorted(maps.Keys(accepted)) {
				out.Addf(faultBypass, "FelixConfiguration", "FelixConfiguration: chainInsertMode is Append, so %s can accept %s connections that policy forbids: "+
					"if that is not intended, set it to Insert", chain, accepted[chain])
			}
		}
		return out
	})
}

// endpointPackets returns a sample packet for each path on which the policy of a local endpoint applies. other is the
// unspecified address of the family.
func (d *Diagnostics) endpointPackets(other netip.Addr) (out []trace.Packet) {
	for _, ep := range d.cfg.Policy.Endpoints() {
		links, addrs := []string{ep.Interface}, ep.Addresses
		if ep.ID.Kind == model.EndpointHost {
			addrs = []netip.Addr{other}
		}
		if ep.Interface == "*" {
			links = d.cfg.Host.Uplinks()
		}
		for _, link := range links {
			for _, a := range addrs {
				if a.Is6() != other.Is6() {
					continue
				}
				out = append(out, trace.Packet{Src: a, Dst: other, In: link}, trace.Packet{Src: a, Dst: other, In: link, Out: "*"},
					trace.Packet{Src: other, Dst: a, In: "*", Out: link}, trace.Packet{Src: other, Dst: a, Out: link})
			}
		}
	}
	return out
}
