package routes

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// comparison is the result for one set.
type comparison struct {
	equal    int               // routes that are equal, apart from listed attributes
	excused  int               // routes that a listed difference takes out of the comparison
	listed   map[string]int    // routes by the name of a listed difference
	unlisted map[string]string // the other differences, by the key of a view
}

// entry is one prefix at one neighbour.
type entry struct {
	*set
	to               string
	prefix           netip.Prefix
	calico, causeway *attributes // nil if the neighbour has no route
}

func (e *entry) equal() bool { return toJSON(e.calico) == toJSON(e.causeway) }

func compareViews(s *set, calico, causeway view) comparison {
	out := comparison{listed: map[string]int{}, unlisted: map[string]string{}}
	all := view{}
	maps.Copy(all, calico)
	maps.Copy(all, causeway)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		e := &entry{set: s, calico: calico.get(key), causeway: causeway.get(key)}
		e.to, e.prefix = splitKey(key)
		excused := false
		for _, d := range differences {
			if e.equal() || excused {
				break
			}
			before := toJSON([]any{e.calico, e.causeway})
			excused = d.explain(e)
			if excused || before != toJSON([]any{e.calico, e.causeway}) {
				out.listed[d.name]++
			}
		}
		switch {
		case excused:
			out.excused++
		case e.equal():
			out.equal++
		default:
			out.unlisted[key] = fmt.Sprintf("%s\n    Calico:   %s\n    Causeway: %s\n    learned:  %s", key, toJSON(e.calico), toJSON(e.causeway), toJSON(e.learned()))
		}
	}
	return out
}

// get returns a copy of a route, or nil.
func (v view) get(key string) *attributes {
	a, ok := v[key]
	if !ok {
		return nil
	}
	a.Communities = slices.Clone(a.Communities)
	return &a
}

// accepted reports whether an export rule has accepted the route.
func (a *attributes) accepted() bool { return a != nil && slices.Contains(a.Communities, acceptedMark) }

func (e *entry) both() bool         { return e.calico != nil && e.causeway != nil }
func (e *entry) onlyCalico() bool   { return e.causeway == nil }
func (e *entry) onlyCauseway() bool { return e.calico == nil }

// learned returns the neighbours' routes to the prefix.
func (e *entry) learned() []route {
	return slices.DeleteFunc(slices.Clone(e.Routes), func(r route) bool {
		_, present := e.Peers[r.From]
		return r.Prefix != e.prefix || !present
	})
}

func (e *entry) learnedFrom(match func(route) bool) bool {
	return slices.ContainsFunc(e.learned(), match)
}

// podRoute reports whether the prefix is a block of the node or a borrowed address.
func (e *entry) podRoute() bool {
	for p, block := range e.blocks() {
		if p.Borrowed && e.prefix == hostRoute(p.Addr) || !p.Borrowed && e.prefix == block {
			return true
		}
	}
	return false
}

// insideBlock reports whether the prefix is a part of one of the node's blocks.
func (e *entry) insideBlock() bool {
	for p, block := range e.blocks() {
		if !p.Borrowed && within(e.prefix, block) && e.prefix != block {
			return true
		}
	}
	return false
}

func (e *entry) serviceAddress() bool {
	return e.prefix.IsSingleIP() && slices.ContainsFunc(e.Services, func(x service) bool {
		return slices.Contains([]netip.Addr{x.ClusterIP, x.ExternalIP, x.LoadBalancer}, e.prefix.Addr())
	})
}

func (s *set) serviceRanges() []serviceRange {
	return slices.Concat(s.Config.ClusterIPs, s.Config.ExternalIPs, s.Config.LoadBalancerIPs)
}

// mayOriginate reports whether the prefix is of a kind that the node originates.
func (e *entry) mayOriginate() bool {
	return e.podRoute() || e.serviceAddress() || slices.Contains(e.serviceRanges(), serviceRange{e.prefix})
}

func (e *entry) inRanges(ranges []serviceRange) bool {
	return slices.ContainsFunc(ranges, func(r serviceRange) bool { return within(e.prefix, r.CIDR) })
}

// coversNodes reports whether the prefix contains the nodes' subnet, or is a part of it.
func (e *entry) coversNodes() bool {
	return e.prefix.Overlaps(onLink(e.prefix.Addr().Is6(), 1, nodeHost))
}

// prefixCommunities returns the communities that prefixAdvertisements give the prefix.
func (e *entry) prefixCommunities() (out []string) {
	c := e.Config
	if len(e.NodeConfig.PrefixAdvertisements) > 0 {
		c = e.NodeConfig
	}
	for _, a := range c.PrefixAdvertisements {
		for _, community := range a.Communities {
			if i := slices.IndexFunc(c.Communities, func(n namedCommunity) bool { return n.Name == community }); i >= 0 {
				community = c.Communities[i].Value
			}
			if within(e.prefix, a.CIDR) {
				out = append(out, strings.Replace(community, "0200:02", "200:2", 1))
			}
		}
	}
	return out
}

// hasRule reports whether a neighbour's filters have a matching rule for the direction "import" or "export".
func (e *entry) hasRule(name, direction string, match func(rule) bool) bool {
	list := direction + "V4"
	if e.prefix.Addr().Is6() {
		list = direction + "V6"
	}
	return slices.ContainsFunc(e.options(name).Filters, func(f string) bool { return slices.ContainsFunc(e.Filters[f][list], match) })
}
