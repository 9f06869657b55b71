package bgp

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// filter adds what the filters of the sessions need.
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
	if AskForLinks(s.Filters) {
		s.Links = b.Links
	}
	b.priorities(s)
	if len(s.Filters) > 0 {
		s.Priority4, s.Priority6 = b.Snapshot.BGP.RoutePriority4, b.Snapshot.BGP.RoutePriority6
	}
}

// priorities reports rules that ask for what the speaker does not know: GoBGP compares no LOCAL_PREF,
// and iBGP peers tell one with each route.
func (b *builder) priorities(s *Speaker) {
	internal := slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.IBGP() })
	for _, f := range s.Filters {
		tells := slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.IBGP() && slices.Contains(p.FilterNames(), f.Name) })
		for _, list := range []struct {
			name  string
			rules []model.FilterRule
			asked bool
		}{
			{"importV4", f.ImportV4, tells}, {"importV6", f.ImportV6, tells}, {"exportV4", f.ExportV4, internal}, {"exportV6", f.ExportV6, internal},
		} {
			for i, r := range list.rules {
				if r.Priority != 0 && list.asked {
					b.problems = append(b.problems, model.Problem{
						Object: model.Object{Kind: "BGPFilter", Name: f.Name}, Field: fmt.Sprintf(".spec.%s[%d].priority", list.name, i), Ignored: true,
						Message: "is not known of the routes of iBGP peers, unless an import filter sets it: of these a rule that rejects matches all, and one that accepts none",
					})
				}
			}
		}
	}
}

// AskForLinks reports whether a rule names a link.
func AskForLinks(filters []model.BGPFilter) bool {
	return slices.ContainsFunc(filters, func(f model.BGPFilter) bool {
		return slices.ContainsFunc(slices.Concat(f.ImportV4, f.ImportV6, f.ExportV4, f.ExportV6), func(r model.FilterRule) bool { return r.Interface != "" })
	})
}

// twins removes sessions that cannot be filtered: the speaker tells peers apart by their
// addresses alone, and link-local ones may be the same on several links.
func (b *builder) twins() {
	first := map[netip.Addr]Peer{}
	for _, a := range slices.SortedFunc(maps.Keys(b.sessions), netip.Addr.Compare) {
		if a.Zone() == "" {
			continue
		}
		p := b.sessions[a]
		other, twin := first[a.WithZone("")]
		if !twin {
			first[a.WithZone("")] = p
			continue
		}
		if p.Filters == other.Filters && (p.Filters == "" || p.IBGP() == other.IBGP() && p.LocalASN == other.LocalASN) {
			continue
		}
		delete(b.sessions, a)
		b.problem(p.Resource, ".spec.filters", "the session with %s stays down: %s has the same address on another link and other filters or AS numbers; give both the same", a, other.Addr)
	}
}

// Behind returns the addresses to which the node's links of that name lead; pattern is one of a
// filter.
func (s *Speaker) Behind(pattern string) []netip.Prefix {
	var in, all []netip.Prefix
	for _, l := range s.Links {
		all = append(all, l.Nets...)
		if MatchLink(pattern, l.Name) {
			in = append(in, l.Nets...)
		}
	}
	var out []netip.Prefix
	for _, n := range in {
		// Of subnets that lie in each other the kernel takes the longest.
		out = append(out, model.Without(n, slices.DeleteFunc(slices.Clone(all), func(x netip.Prefix) bool { return x.Bits() <= n.Bits() }))...)
	}
	slices.SortFunc(out, ComparePrefix)
	return slices.Compact(out)
}
