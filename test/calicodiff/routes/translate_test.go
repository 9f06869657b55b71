package routes

import (
	"maps"
	"net/netip"
	"slices"
)

// translation is a deliberate difference that other input avoids. apply changes a copy of the set, so that Causeway
// must advertise what Calico advertises for the original.
type translation struct {
	name    string
	finding string // a part of the finding that `takeover check` must report for the original
	apply   func(s *set, original *facts)
}

// translations and adjustments have the rows of docs/reference/bgp-differences.md, "Differences from Calico".
var translations = []translation{
	{"missing-filter", "names the BGPFilter", func(s *set, _ *facts) {
		s.editPeers(func(_ string, p *peer) {
			p.Filters = slices.DeleteFunc(p.Filters, func(name string) bool { return s.Filters[name] == nil })
		})
	}},
	{"selector-options", "Calico ignores numAllowedLocalASNumbers", func(s *set, _ *facts) {
		s.editPeers(func(name string, p *peer) {
			if s.ignoresAllowOwnAS(name) {
				p.AllowOwnAS = 0
			}
		})
	}},
	{"local-as", "localASNumber", allowNodeAS},
	{"matched-communities", "match the communities of prefixAdvertisements", matchLearnedCommunities},
	{"unknown-priority", "priority of routes from iBGP peers", func(s *set, original *facts) {
		s.editPeers(func(name string, p *peer) {
			for i, filterName := range p.Filters {
				if f := withoutUnknownPriorities(s.Filters[filterName], name, original); toJSON(f) != toJSON(s.Filters[filterName]) {
					p.Filters[i] = filterName + "-" + name
					s.Filters[p.Filters[i]] = f
				}
			}
		})
	}},
	// In Calico a route that the node originates hides a learned route with the same prefix.
	{"unexported-blocks", "despite disableBGPExport", func(s *set, original *facts) {
		s.removeRoutes(func(r route) bool { return original.unexported(r.Prefix) && original.acceptedByRule(r.Prefix) })
	}},
	{"service-addresses", "each address of a Service", func(s *set, original *facts) {
		s.removeRoutes(func(r route) bool { return original.onlyCalicoOriginates(r.Prefix) })
	}},
	// The lower LOCAL_PREF would select the other path.
	{"graceful-shutdown", "GRACEFUL_SHUTDOWN", func(s *set, original *facts) {
		s.removeRoutes(func(r route) bool {
			best := original.best[r.Prefix]
			return original.leaving(best) && best.From != r.From
		})
	}},
	{"from-nodes", "routes of the host", acceptFromNodes},
	{"routes-to-nodes", "cover the nodes' addresses", func(s *set, original *facts) {
		s.rejectByDefault(original, original.coversNodes)
	}},
	{"inside-blocks", "inside a node's own block", func(s *set, original *facts) {
		s.rejectByDefault(original, original.insideBlock)
	}},
	{"service-ranges", "range that it does not advertise itself", func(s *set, original *facts) {
		s.rejectByDefault(original, original.inOtherRange)
	}},
}

// translate returns the input for Causeway, and the names of the translations that have changed it.
func translate(original *facts) (s *set, applied []string) {
	s = convert[*set](original.set)
	if s.Filters == nil {
		s.Filters = map[string]filter{}
	}
	for _, t := range translations {
		before := toJSON(s)
		t.apply(s, original)
		if toJSON(s) != before {
			applied = append(applied, t.name)
		}
	}
	return s, applied
}

// editPeers calls edit for each neighbour that has a BGPPeer.
func (s *set) editPeers(edit func(name string, p *peer)) {
	for _, name := range s.peerNames() {
		if p := s.Peers[name]; !s.inMesh(name) {
			edit(name, &p)
			s.Peers[name] = p
		}
	}
}

func (s *set) removeRoutes(match func(route) bool) { s.Routes = slices.DeleteFunc(s.Routes, match) }

// allowNodeAS raises numAllowedLocalASNumbers where only Causeway would find a loop. That also admits localASNumber,
// so the neighbour no longer advertises the routes that loop in Calico.
func allowNodeAS(s *set, original *facts) {
	s.editPeers(func(name string, p *peer) {
		for _, r := range original.Routes {
			if r.From == name && p.LocalAS != 0 && !original.loops(r) {
				p.AllowOwnAS = max(p.AllowOwnAS, r.count(nodeAS)+r.count(p.LocalAS))
			}
		}
		if p.AllowOwnAS > original.Peers[name].AllowOwnAS {
			s.removeRoutes(func(r route) bool { return r.From == name && original.loops(r) })
		}
	})
}

// matchLearnedCommunities limits an export rule to learned routes if an own route has its community.
func matchLearnedCommunities(s *set, original *facts) {
	for _, name := range s.peerNames() {
		for _, f := range s.options(name).Filters {
			for _, p := range original.originated {
				rules := s.Filters[f][ruleList("export", p)]
				for i, x := range rules {
					if len(x.Communities.Values) > 0 && slices.Contains(s.prefixCommunities(p), x.Communities.Values[0]) {
						rules[i].Source = "RemotePeers"
					}
				}
			}
		}
	}
}

// acceptFromNodes appends an import rule for each route of a node that only Calico imports, and that an export rule
// can accept.
func acceptFromNodes(s *set, original *facts) {
	s.editPeers(func(name string, p *peer) {
		for _, l := range original.bestInOrder() {
			if l.From == name && original.refusedFromNode(l) && original.acceptedByRule(l.Prefix) {
				s.appendRule(name, p, ruleList("import", l.Prefix), rule{Action: "Accept"}.forPrefix(l.Prefix))
			}
		}
	})
}

// appendRule adds a rule after all filters of a neighbour.
func (s *set) appendRule(name string, p *peer, list string, x rule) {
	last := "last-" + name
	if s.Filters[last] == nil {
		s.Filters[last] = filter{}
		p.Filters = append(p.Filters, last)
	}
	s.Filters[last][list] = append(s.Filters[last][list], x)
}

// bestInOrder returns the preferred learned routes, sorted by prefix.
func (f *facts) bestInOrder() []learned {
	return slices.SortedFunc(maps.Values(f.best), func(a, b learned) int { return a.Prefix.Compare(b.Prefix) })
}

// prioritized is a route that a list of rules evaluates.
type prioritized struct {
	prefix   netip.Prefix
	priority int
	unknown  bool // to Causeway
}

// withoutUnknownPriorities returns a filter for one neighbour. A rule whose priority Causeway would evaluate wrongly
// for some route is replaced by a rule for each prefix with that priority.
func withoutUnknownPriorities(f filter, name string, original *facts) filter {
	out := filter{}
	for list, rules := range f {
		routes := original.evaluatedBy(name, list)
		out[list] = nil
		for _, x := range rules {
			wrong := func(r prioritized) bool {
				return r.unknown && x.matchesPrefix(r.prefix) && (r.priority == x.Priority) == (x.Action == "Accept")
			}
			if x.Priority == 0 || !slices.ContainsFunc(routes, wrong) {
				out[list] = append(out[list], x)
				continue
			}
			for _, r := range routes {
				if r.priority == x.Priority && x.matchesPrefix(r.prefix) {
					out[list] = append(out[list], x.forPrefix(r.prefix))
				}
			}
		}
	}
	return out
}

func (x rule) forPrefix(p netip.Prefix) rule {
	x.CIDR, x.MatchOperator = p, "Equal"
	x.PrefixLength, x.Priority = nil, 0
	return x
}

// evaluatedBy returns the routes that one list of a neighbour's filters evaluates.
func (f *facts) evaluatedBy(name, list string) (out []prioritized) {
	for _, r := range f.Routes {
		if r.From == name && list == ruleList("import", r.Prefix) {
			out = append(out, prioritized{r.Prefix, f.received(r).priority(), !f.external(name)})
		}
	}
	for _, l := range f.bestInOrder() {
		if list == ruleList("export", l.Prefix) {
			out = append(out, prioritized{l.Prefix, l.priority(), !f.external(l.From) && !l.setsPriority})
		}
	}
	for _, p := range f.originated {
		if list == ruleList("export", p) {
			out = append(out, prioritized{p, f.priority(p.Addr().Is6()), false})
		}
	}
	return out
}

// rejectByDefault appends an export rule for each learned route that only Causeway would advertise without a rule.
func (s *set) rejectByDefault(original *facts, onlyCauseway func(to string, l learned) bool) {
	s.editPeers(func(name string, p *peer) {
		for _, l := range original.bestInOrder() {
			if l.From != name && onlyCauseway(name, l) {
				s.appendRule(name, p, ruleList("export", l.Prefix), rule{Action: "Reject", Source: "RemotePeers"}.forPrefix(l.Prefix))
			}
		}
	})
}
