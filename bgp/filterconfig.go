package bgp

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// filter adds to s the BGPFilters that its peers reference, and the interfaces and priorities that their rules match
// on.
func (b *builder) filter(s *Speaker) {
	named := map[string]bool{}
	for i := range s.Peers {
		for _, name := range s.Peers[i].FilterNames() {
			named[name] = true
		}
	}
	for _, f := range b.Snapshot.Filters {
		if !named[f.Name] {
			continue
		}
		s.Filters = append(s.Filters, f)
	}
	if FiltersMatchInterface(s.Filters) {
		s.Links = b.Links
	}
	b.priorities(s)
	if len(s.Filters) > 0 {
		s.Priority4, s.Priority6 = b.Snapshot.BGP.RoutePriority4, b.Snapshot.BGP.RoutePriority6
		s.ElevatedPriorities = b.elevatedPriorities(s.Filters)
	}
}

// priorities reports a problem for each rule that matches on priority and can apply to routes from iBGP peers. The
// priority of such a route is its LOCAL_PREF, and GoBGP's policies cannot match on LOCAL_PREF.
func (b *builder) priorities(s *Speaker) {
	internal := slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.IBGP() })
	for _, f := range s.Filters {
		usedByIBGP := slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.IBGP() && slices.Contains(p.FilterNames(), f.Name) })
		for _, list := range []struct {
			name           string
			rules          []model.FilterRule
			seesIBGPRoutes bool
		}{
			{"importV4", f.ImportV4, usedByIBGP}, {"importV6", f.ImportV6, usedByIBGP}, {"exportV4", f.ExportV4, internal}, {"exportV6", f.ExportV6, internal},
		} {
			for i, r := range list.rules {
				if r.Priority != 0 && list.seesIBGPRoutes {
					b.problems = append(b.problems, model.Problem{
						Object: model.Object{Kind: "BGPFilter", Name: f.Name}, Field: fmt.Sprintf(".spec.%s[%d].priority", list.name, i), Ignored: true,
						Message: "is unknown for routes from iBGP peers unless an import filter sets it; for these routes it always matches in a Reject rule and never in an Accept rule",
					})
				}
			}
		}
	}
}

// FiltersMatchInterface reports whether any rule of the filters matches on the interface.
func FiltersMatchInterface(filters []model.BGPFilter) bool {
	return slices.ContainsFunc(filters, func(f model.BGPFilter) bool {
		return slices.ContainsFunc(slices.Concat(f.ImportV4, f.ImportV6, f.ExportV4, f.ExportV6), func(r model.FilterRule) bool { return r.Interface != "" })
	})
}

// dropAmbiguousPeers removes a link-local peer if another interface has a peer with the same address but different
// filters, or with filters and different AS settings. GoBGP's policies ignore the zone, so they cannot distinguish the
// two.
func (b *builder) dropAmbiguousPeers() {
	first := map[netip.Addr]Peer{}
	for _, a := range slices.SortedFunc(maps.Keys(b.sessions), netip.Addr.Compare) {
		if a.Zone() == "" {
			continue
		}
		p := b.sessions[a]
		other, duplicate := first[a.WithZone("")]
		if !duplicate {
			first[a.WithZone("")] = p
			continue
		}
		if p.Filters == other.Filters && (p.Filters == "" || p.IBGP() == other.IBGP() && p.LocalASN == other.LocalASN) {
			continue
		}
		delete(b.sessions, a)
		b.problem(p.Resource, ".spec.filters", "the session with %s stays down: peer %s has the same link-local address on another interface, with different filters or AS numbers; configure both peers with the same ones", a, other.Addr)
	}
}

// PrefixesVia returns the prefixes that are routed over the interfaces that match pattern (see MatchLink), sorted.
func (s *Speaker) PrefixesVia(pattern string) []netip.Prefix {
	var in, all []netip.Prefix
	for _, l := range s.Links {
		all = append(all, l.Nets...)
		if MatchLink(pattern, l.Name) {
			in = append(in, l.Nets...)
		}
	}
	var out []netip.Prefix
	for _, n := range in {
		// The kernel uses the longest match, so exclude the more specific subnets.
		out = append(out, model.Without(n, slices.DeleteFunc(slices.Clone(all), func(x netip.Prefix) bool { return x.Bits() <= n.Bits() }))...)
	}
	slices.SortFunc(out, ComparePrefix)
	return slices.Compact(out)
}
