package gobgp

import (
	"net/netip"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/protobuf/proto"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// This file adds a fast path to the import policy. Nearly all routes of a router's table are accepted unchanged. In
// GoBGP each prefix condition costs as much as a table lookup, and each attribute change copies the path. So one
// statement for each family tags the routes that a built-in statement could match, and untagged routes are accepted
// directly after the filters. If a filter accepts an untagged route, the evaluation ends there and needs no tags.

// fastPath holds the inputs of the import policy's fast path.
type fastPath struct {
	routers      []string // peers that are neither nodes nor pods, and are not left
	slowPrefixes []span   // the prefixes that built-in statements match
}

const (
	tagSlowPath = "65535:7181"
	// These patterns match the communities that statements use: our marks and tags, and GRACEFUL_SHUTDOWN.
	ownCommunities = "^65535:"
	ownLarge       = "^" + markAS + ":"
	ownLargeRead   = ownLarge + "[0-8]:" // excludes link tags, which no import statement reads
)

func routers(s *bgp.Speaker) (out []string) {
	var others []string
	for i := range s.Peers {
		p := &s.Peers[i]
		if p.Node != "" || p.Workload != "" || slices.Contains(s.Left, p.Addr) {
			others = append(others, host(p.Addr))
		} else {
			out = append(out, host(p.Addr))
		}
	}
	// Link-local peers on different links can share an address. Omit an address that a node or pod has too.
	return slices.DeleteFunc(slices.Compact(out), func(h string) bool { return slices.Contains(others, h) })
}

// overlaps reports whether a route that matches the filter rule can also match the prefixes of a built-in statement.
func (s fastPath) overlaps(r model.FilterRule) bool {
	if r.Match != model.FilterIn && r.Match != model.FilterEqual || !r.CIDR.IsValid() {
		return true
	}
	return slices.ContainsFunc(s.slowPrefixes, func(c span) bool {
		return c.max >= r.CIDR.Bits() && netip.MustParsePrefix(c.prefix).Overlaps(r.CIDR)
	})
}

// tagSlowPathRoutes adds, once, the statements that tag routes whose prefix a built-in statement matches. It is called
// just before the first statement that needs the tag, so that routes decided earlier skip the lookup.
func (w *policyBuilder) tagSlowPathRoutes() {
	if w.marked {
		return
	}
	w.marked = true
	for _, set := range prefixSets(w.name+"-concerned", w.fastPath.slowPrefixes) {
		w.sets = append(w.sets, set)
		w.addStatement("concerned", &api.Conditions{PrefixSet: matchAny(set.Name), NeighborSet: matchAny(w.set(api.DefinedType_NEIGHBOR, w.fastPath.routers))},
			&api.Actions{Community: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{tagSlowPath}}})
	}
}

// acceptFastPath adds statements that accept untagged routes from routers, and remove tagSlowPath from the others.
func (w *policyBuilder) acceptFastPath() {
	if len(w.fastPath.routers) == 0 {
		return
	}
	w.tagSlowPathRoutes()
	c := &api.Conditions{NeighborSet: matchAny(w.set(api.DefinedType_NEIGHBOR, w.fastPath.routers))}
	w.addStatement("unconcerned", w.onlyUntagged(c), &api.Actions{RouteAction: api.RouteAction_ACCEPT})
	w.addStatement("tags", &api.Conditions{CommunitySet: matchAny(w.community(tagSlowPath))},
		&api.Actions{Community: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{tagSlowPath}}})
}

func (w *policyBuilder) onlyUntagged(c *api.Conditions) *api.Conditions {
	c.CommunitySet, c.LargeCommunitySet = matchNone(w.community(ownCommunities)), matchNone(w.large(ownLargeRead))
	return c
}

// fastPathPeers returns the peers for which an Accept rule can end the evaluation immediately. It returns nil if the
// rule matches on a community, because a statement has only one condition for each type of community. It also returns
// nil if the rule needs more statements for prepending (steps), or adds a community that built-in statements match.
func (w *policyBuilder) fastPathPeers(x filterGroup, r model.FilterRule, steps bool) (out []string) {
	if w.export || !r.Accept || r.Community != "" || steps || slices.ContainsFunc(r.Operations, func(o model.FilterOperation) bool {
		return strings.HasPrefix(o.AddCommunity, ownCommunities[1:]) || strings.HasPrefix(o.AddCommunity, ownLarge[1:])
	}) {
		return nil
	}
	for _, p := range x.peers {
		if slices.Contains(w.fastPath.routers, p) {
			out = append(out, p)
		}
	}
	return out
}

// acceptDirectly adds a copy of an Accept rule's statement that accepts untagged routes from peers immediately, without
// adding tagDecided or tagAccepted.
func (w *policyBuilder) acceptDirectly(name string, peers []string, c *api.Conditions, a *api.Actions) {
	c, a = proto.CloneOf(c), proto.CloneOf(a)
	c.NeighborSet = matchAny(w.set(api.DefinedType_NEIGHBOR, peers))
	a.RouteAction = api.RouteAction_ACCEPT
	for _, of := range []**api.CommunityAction{&a.Community, &a.LargeCommunity} {
		(*of).Communities = slices.DeleteFunc((*of).Communities, func(s string) bool { return s == tagDecided || s == tagAccepted })
		if len((*of).Communities) == 0 {
			*of = nil
		}
	}
	w.addStatement(name, w.onlyUntagged(c), a)
}

// prefixSets returns one prefix set for each address family in spans. A set holds only one family, and an empty set
// would match nothing. GoBGP evaluates only the longest prefix that contains a route, so each entry also gets the
// maximum mask length of the entries that contain it.
func prefixSets(name string, spans []span) (out []*api.DefinedSet) {
	type prefix struct {
		netip.Prefix
		max int
	}
	list := make([]prefix, len(spans))
	for i, s := range spans {
		list[i] = prefix{netip.MustParsePrefix(s.prefix).Masked(), s.max}
	}
	slices.SortStableFunc(list, func(a, b prefix) int { return bgp.ComparePrefix(a.Prefix, b.Prefix) })
	var enclosing []prefix // stack of the previous prefix and the prefixes that contain it
	for _, p := range list {
		for len(enclosing) > 0 && !enclosing[len(enclosing)-1].Overlaps(p.Prefix) {
			enclosing = enclosing[:len(enclosing)-1]
		}
		if n := len(enclosing); n > 0 {
			p.max = max(p.max, enclosing[n-1].max)
		}
		enclosing = append(enclosing, p)
		set := name + map[bool]string{false: "-ipv4", true: "-ipv6"}[p.Addr().Is6()]
		if n := len(out); n == 0 || out[n-1].Name != set {
			out = append(out, &api.DefinedSet{DefinedType: api.DefinedType_PREFIX, Name: set})
		}
		s := out[len(out)-1]
		s.Prefixes = append(s.Prefixes, &api.Prefix{IpPrefix: p.String(), MaskLengthMin: uint32(p.Bits()), MaskLengthMax: uint32(p.max)})
	}
	return out
}
