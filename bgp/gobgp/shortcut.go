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

// Nearly all of a router's table is accepted as it is. That is decided early in the import policy, since each
// condition on a prefix costs GoBGP as much as a lookup in its table, and each change of an attribute a copy of
// the path: what the normal rules concern is tagged, and what has no tag after the filters skips them. A route
// that a filter accepts skips them at once, and needs no tags of its own.

// shortcut is what the import policy needs to know for that.
type shortcut struct {
	routers   []string // sessions with others than nodes and pods
	concerned []span   // what normal rules look at
}

const (
	tagConcerned = "65535:7181"
	// Patterns of communities that rules look at: marks and tags, and GRACEFUL_SHUTDOWN.
	ownCommunities = "^65535:"
	ownLarge       = "^" + markAS + ":"
	ownLargeRead   = ownLarge + "[0-8]:" // without link tags, which no import rule reads
)

func routers(s *bgp.Speaker) (out []string) {
	var others []string
	for i := range s.Peers {
		p := &s.Peers[i]
		if p.Node != "" || p.Workload != "" {
			others = append(others, host(p.Addr))
		} else {
			out = append(out, host(p.Addr))
		}
	}
	// Link-local peers on several links can have one address.
	return slices.DeleteFunc(slices.Compact(out), func(h string) bool { return slices.Contains(others, h) })
}

// concerns reports whether the normal rules can look at the prefix of a route that the rule matches.
func (s shortcut) concerns(r model.FilterRule) bool {
	if r.Match != model.FilterIn && r.Match != model.FilterEqual || !r.CIDR.IsValid() {
		return true
	}
	return slices.ContainsFunc(s.concerned, func(c span) bool {
		return c.max >= r.CIDR.Bits() && netip.MustParsePrefix(c.prefix).Overlaps(r.CIDR)
	})
}

// markConcerned tags what the normal rules decide, unless that is done. It stands right before the first statement
// that needs the tag: what a rule decides earlier is spared the lookup.
func (w *weaver) markConcerned() {
	if w.marked {
		return
	}
	w.marked = true
	for _, set := range prefixSets(w.name+"-concerned", w.shortcut.concerned) {
		w.sets = append(w.sets, set)
		w.state("concerned", &api.Conditions{PrefixSet: matchAny(set.Name), NeighborSet: matchAny(w.set(api.DefinedType_NEIGHBOR, w.shortcut.routers))},
			&api.Actions{Community: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{tagConcerned}}})
	}
}

// acceptUnconcerned accepts what has no tag, and takes the others' away.
func (w *weaver) acceptUnconcerned() {
	if len(w.shortcut.routers) == 0 {
		return
	}
	w.markConcerned()
	c := &api.Conditions{NeighborSet: matchAny(w.set(api.DefinedType_NEIGHBOR, w.shortcut.routers))}
	w.state("unconcerned", w.unconcerned(c), &api.Actions{RouteAction: api.RouteAction_ACCEPT})
	w.state("tags", &api.Conditions{CommunitySet: matchAny(w.community(tagConcerned))},
		&api.Actions{Community: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{tagConcerned}}})
}

func (w *weaver) unconcerned(c *api.Conditions) *api.Conditions {
	c.CommunitySet, c.LargeCommunitySet = matchNone(w.community(ownCommunities)), matchNone(w.large(ownLargeRead))
	return c
}

// direct lists the sessions over which what the rule accepts can skip the normal rules at once. A statement has
// room for one condition on communities of each kind; and what the rule adds can concern the normal ones.
func (w *weaver) direct(x filtered, r model.FilterRule, steps bool) (out []string) {
	if w.export || !r.Accept || r.Community != "" || steps || slices.ContainsFunc(r.Operations, func(o model.FilterOperation) bool {
		return strings.HasPrefix(o.AddCommunity, ownCommunities[1:]) || strings.HasPrefix(o.AddCommunity, ownLarge[1:])
	}) {
		return nil
	}
	for _, p := range x.peers {
		if slices.Contains(w.shortcut.routers, p) {
			out = append(out, p)
		}
	}
	return out
}

// acceptDirectly writes the rule for these sessions, without the tags that lead through the normal rules.
func (w *weaver) acceptDirectly(name string, peers []string, c *api.Conditions, a *api.Actions) {
	c, a = proto.CloneOf(c), proto.CloneOf(a)
	c.NeighborSet = matchAny(w.set(api.DefinedType_NEIGHBOR, peers))
	a.RouteAction = api.RouteAction_ACCEPT
	for _, of := range []**api.CommunityAction{&a.Community, &a.LargeCommunity} {
		(*of).Communities = slices.DeleteFunc((*of).Communities, func(s string) bool { return s == tagDecided || s == tagAccepted })
		if len((*of).Communities) == 0 {
			*of = nil
		}
	}
	w.state(name, w.unconcerned(c), a)
}

// prefixSets makes a set for each family that has prefixes: a prefix set is of one family, and an empty
// one would match nothing. Of the prefixes in a set that hold a route GoBGP asks the longest alone, so that
// each has to say what the wider ones do, too.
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
	var around []prefix // the last one, and those that hold it
	for _, p := range list {
		for len(around) > 0 && !around[len(around)-1].Overlaps(p.Prefix) {
			around = around[:len(around)-1]
		}
		if n := len(around); n > 0 {
			p.max = max(p.max, around[n-1].max)
		}
		around = append(around, p)
		set := name + map[bool]string{false: "-ipv4", true: "-ipv6"}[p.Addr().Is6()]
		if n := len(out); n == 0 || out[n-1].Name != set {
			out = append(out, &api.DefinedSet{DefinedType: api.DefinedType_PREFIX, Name: set})
		}
		s := out[len(out)-1]
		s.Prefixes = append(s.Prefixes, &api.Prefix{IpPrefix: p.String(), MaskLengthMin: uint32(p.Bits()), MaskLengthMax: uint32(p.max)})
	}
	return out
}
