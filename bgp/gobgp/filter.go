package gobgp

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/protobuf/proto"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// BGPFilters in the import and the export policy. Their statements stand before the normal ones,
// since what they refuse is refused, and what they accept skips the normal rules against transit
// (yields). GoBGP has no such jump: a rule that accepts
// leaves a tag, by which the rules after it let the route pass. bgp.Speaker.Decide says what
// comes of it.
//
// Traps of GoBGP v3.37.0 (internal/pkg/table/policy.go): a prefix set of several prefixes knows
// only the longest that fits; a statement prepends one AS number, and the conditions of the next
// one see the changed path; an inverted condition on extended communities looks at the last one
// alone, and their removal leaves an empty attribute, for which peers withdraw the route (RFC
// 7606, section 7.14). Hence the tags are standard and large communities. When a route is to be
// withdrawn the export policy sees the old path without our own AS number (server.go,
// filterpath), so conditions on AS paths hold for both forms.

// filtering is what the policies need to know of filters.
type filtering struct {
	sessions []filtered
	speaker  bgp.Speaker // what filters ask of it, and nothing else
	linkTags []*linkTag
	shortcut shortcut
}

// filtered are sessions with the same filters that are told apart by nothing that a rule sees.
type filtered struct {
	names    string // bgp.Peer.Filters
	external bool
	asn      uint32 // the one that this node shows
	links    string // of a link-local peer, with commas between them
	peers    []string
}

func (f filtered) alike(o filtered) bool {
	return f.names == o.names && f.external == o.external && f.asn == o.asn && f.links == o.links
}

func filters(s *bgp.Speaker) filtering {
	f := filtering{speaker: bgp.Speaker{Filters: s.Filters, Links: s.Links, Priority4: s.Priority4, Priority6: s.Priority6}}
	links := map[string][]string{}
	for _, p := range s.Peers {
		if z := p.Addr.Zone(); z != "" {
			links[host(p.Addr)] = append(links[host(p.Addr)], z)
		}
	}
	f.linkTags = linkTagsOf(s, links)
	for i := range s.Peers {
		p := &s.Peers[i]
		if p.Filters != "" {
			f.add(filtered{names: p.Filters, external: !p.IBGP(), asn: p.LocalASN, links: strings.Join(links[host(p.Addr)], ","), peers: []string{host(p.Addr)}})
		}
	}
	return f
}

func (f *filtering) add(x filtered) {
	i := slices.IndexFunc(f.sessions, x.alike)
	if i < 0 {
		f.sessions = append(f.sessions, x)
		return
	}
	for _, p := range x.peers {
		if !slices.Contains(f.sessions[i].peers, p) {
			f.sessions[i].peers = append(f.sessions[i].peers, p)
		}
	}
}

func (f filtering) equal(o filtering) bool { return reflect.DeepEqual(f, o) }

// of is what the filters of a peer say in one direction; equal effects decide alike.
func (f filtering) of(peer string, export bool) any {
	i := slices.IndexFunc(f.sessions, func(x filtered) bool { return slices.Contains(x.peers, peer) })
	if i < 0 {
		return nil
	}
	x := f.sessions[i]
	x.peers = nil
	effect := struct {
		filtered
		rules  [][]model.FilterRule
		there  []bool
		links  []bgp.Link
		tags   []string
		normal [2]int
	}{filtered: x}
	effect.names = ""
	for _, name := range strings.Split(x.names, ",") {
		filter := f.speaker.Filter(name)
		effect.there = append(effect.there, filter != nil)
		if filter == nil {
			continue
		}
		for _, v6 := range []bool{false, true} {
			rules := filter.Rules(export, v6)
			effect.rules = append(effect.rules, rules)
			for _, r := range rules {
				if r.Interface != "" {
					effect.links = f.speaker.Links
				}
				if r.Interface != "" && export {
					effect.tags = append(effect.tags, matchingTags(f.linkTags, r)...)
				}
				if r.Priority != 0 {
					effect.normal = [2]int{f.speaker.Priority4, f.speaker.Priority6}
				}
			}
		}
	}
	return effect
}

// The tags, of the numbers that nobody can have (markAS), and of communities that are not assigned
// (RFC 1997).
const (
	tagDecided  = "65535:7179"    // a filter accepts the route
	tagHalf     = "65535:7180"    // some conditions of a rule hold, the others are still to be seen
	tagAccepted = markAS + ":3:0" // as tagDecided, for rules that ask for a standard community
	tagPriority = markAS + ":4:"  // and the priority that an import filter gave
	tagStep     = markAS + ":5:"  // and the rule whose AS numbers are being prepended
	largeTags   = "^" + markAS + ":[345]:"
)

// weaver writes the statements of one direction.
type weaver struct {
	filtering
	name   string // of the policy
	export bool
	sets   []*api.DefinedSet
	out    []*api.Statement
	steps  int
	// accepted: a rule before this one accepts, so that its route must pass the rest.
	accepted bool
	marked   bool // by markConcerned
}

func matchAny(set string) *api.MatchSet  { return &api.MatchSet{Type: api.MatchSet_ANY, Name: set} }
func matchNone(set string) *api.MatchSet { return &api.MatchSet{Type: api.MatchSet_INVERT, Name: set} }

// set makes the set, or finds it, and returns its name.
func (w *weaver) set(t api.DefinedType, list []string, prefixes ...*api.Prefix) string {
	for _, s := range w.sets {
		if s.DefinedType == t && slices.Equal(s.List, list) && reflect.DeepEqual(s.Prefixes, prefixes) {
			return s.Name
		}
	}
	s := &api.DefinedSet{DefinedType: t, Name: fmt.Sprintf("%s-filter-%d", w.name, len(w.sets)), List: list, Prefixes: prefixes}
	w.sets = append(w.sets, s)
	return s.Name
}

func (w *weaver) community(s ...string) string { return w.set(api.DefinedType_COMMUNITY, s) }
func (w *weaver) large(s ...string) string     { return w.set(api.DefinedType_LARGE_COMMUNITY, s) }

func (w *weaver) state(what string, c *api.Conditions, a *api.Actions) {
	w.out = append(w.out, &api.Statement{Name: fmt.Sprintf("%s-%s-%d", w.name, what, len(w.out)), Conditions: c, Actions: a})
}

func reject() *api.Actions { return &api.Actions{RouteAction: api.RouteAction_REJECT} }

// session writes the rules for sessions that are filtered alike.
func (w *weaver) session(x filtered) {
	w.accepted = false
	peers := w.set(api.DefinedType_NEIGHBOR, append([]string{nobody}, x.peers...))
	for _, name := range strings.Split(x.names, ",") {
		filter := w.speaker.Filter(name)
		if filter == nil {
			c := &api.Conditions{NeighborSet: matchAny(peers)}
			w.undecided(c)
			w.state("no-filter-"+name, c, reject())
			continue
		}
		for _, v6 := range []bool{false, true} {
			for i, r := range filter.Rules(w.export, v6) {
				w.rule(x, fmt.Sprintf("filter-%s-v%s-%d", name, map[bool]string{false: "4", true: "6"}[v6], i), v6, r, peers)
			}
		}
	}
}

// undecided limits the conditions to routes that no rule has accepted yet.
func (w *weaver) undecided(c *api.Conditions) {
	switch {
	case !w.accepted:
	case c.CommunitySet == nil:
		c.CommunitySet = matchNone(w.community(tagDecided))
	case c.LargeCommunitySet == nil:
		c.LargeCommunitySet = matchNone(w.large(tagAccepted))
	}
}

func (w *weaver) rule(x filtered, name string, v6 bool, r model.FilterRule, peers string) {
	if r.PeerType != "" && (r.PeerType == model.FilterEBGP) != x.external {
		return
	}
	c := &api.Conditions{NeighborSet: matchAny(peers)}
	if !w.prefix(c, v6, r) || !w.path(c, x, r.ASPath) {
		return
	}
	switch strings.Count(r.Community, ":") {
	case 1:
		c.CommunitySet = matchAny(w.community(r.Community))
	case 2:
		c.LargeCommunitySet = matchAny(w.large(r.Community))
	}
	w.undecided(c)
	var links []string
	if w.export && r.Interface != "" {
		if links = matchingTags(w.linkTags, r); len(links) == 0 {
			return
		}
	}
	removeHalf := &api.Actions{Community: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{tagHalf}}}
	cases := w.cases(x, v6, r)
	half := len(links) > 0 || r.Community != "" && slices.ContainsFunc(cases, func(k kind) bool { return k.mark != nil })
	if half { // the conditions on communities are more than a statement has room for
		w.state(name, c, &api.Actions{Community: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{tagHalf}}})
		c = &api.Conditions{NeighborSet: c.NeighborSet, CommunitySet: matchAny(w.community(tagHalf))}
	}
	if len(links) > 0 {
		w.state(name, &api.Conditions{CommunitySet: c.CommunitySet, LargeCommunitySet: matchNone(w.large(links...))}, removeHalf)
	}
	actions, rest := reject(), []*api.AsPrependAction(nil)
	if r.Accept {
		actions, rest = w.accept(r)
	}
	direct := w.direct(x, r, len(rest) > 0)
	if len(direct) > 0 && !w.marked && w.shortcut.concerns(r) {
		w.markConcerned()
	}
	for _, k := range cases {
		with := &api.Conditions{
			NeighborSet: c.NeighborSet, PrefixSet: c.PrefixSet, AfiSafiIn: c.AfiSafiIn, AsPathSet: c.AsPathSet,
			CommunitySet: c.CommunitySet, LargeCommunitySet: c.LargeCommunitySet, RouteType: k.route, NextHopInList: k.hops,
		}
		if k.mark != nil {
			with.LargeCommunitySet = k.mark
		}
		if len(direct) > 0 {
			w.acceptDirectly(name, direct, with, actions)
		}
		w.state(name, with, actions)
	}
	for _, p := range rest {
		w.state(name, &api.Conditions{LargeCommunitySet: matchAny(w.large(fmt.Sprint(tagStep, w.steps)))}, &api.Actions{AsPrepend: p})
	}
	if half {
		w.state(name, &api.Conditions{CommunitySet: matchAny(w.community(tagHalf))}, removeHalf)
	}
	w.accepted = w.accepted || r.Accept && len(cases) > 0
}

// prefix adds the rule's conditions on the prefix; false: none fulfils them.
func (w *weaver) prefix(c *api.Conditions, v6 bool, r model.FilterRule) bool {
	c.AfiSafiIn = []*api.Family{familyOf(v6)}
	if !r.CIDR.IsValid() {
		return true
	}
	least, most := r.CIDR.Bits(), r.CIDR.Addr().BitLen()
	invert := r.Match == model.FilterNotEqual || r.Match == model.FilterNotIn
	if exact := r.Match == model.FilterEqual || r.Match == model.FilterNotEqual; exact && r.Lengths != nil {
		return invert
	} else if exact {
		most = least
	}
	if r.Lengths != nil {
		least, most = max(least, r.Lengths.Min), min(most, r.Lengths.Max)
	}
	if least > most {
		return invert
	}
	if least == 0 && most == r.CIDR.Addr().BitLen() { // every prefix of the family, without a lookup
		return !invert
	}
	set := w.set(api.DefinedType_PREFIX, nil, &api.Prefix{IpPrefix: r.CIDR.String(), MaskLengthMin: uint32(least), MaskLengthMax: uint32(most)})
	if c.PrefixSet = matchAny(set); invert {
		c.PrefixSet = matchNone(set)
	}
	return true
}

// path adds the condition on the AS path; false: none fulfils it.
func (w *weaver) path(c *api.Conditions, x filtered, begin []uint32) bool {
	own := ""
	if w.export && x.external && len(begin) > 0 {
		if begin[0] != x.asn {
			return false
		}
		begin = begin[1:]
		if own = fmt.Sprintf("(%d )?", x.asn); len(begin) > 0 && begin[0] == x.asn {
			own = fmt.Sprintf("%d ", x.asn)
		}
	}
	if len(begin) == 0 {
		return true
	}
	c.AsPathSet = matchAny(w.set(api.DefinedType_AS_PATH, []string{"^" + own + strings.Trim(fmt.Sprint(begin), "[]") + "_"}))
	return true
}

// kind is one way in which a route can fulfil what a rule asks of where it came from.
type kind struct {
	route api.Conditions_RouteType
	hops  []string      // next hops; nil: any
	mark  *api.MatchSet // of the priority
}

// cases lists them; without one the rule matches nothing.
func (w *weaver) cases(x filtered, v6 bool, r model.FilterRule) []kind {
	if r.Interface == "" && r.Priority == 0 && (!r.Remote || !w.export) {
		return []kind{{}}
	}
	var out []kind
	normal := w.speaker.Priority4
	if v6 {
		normal = w.speaker.Priority6
	}
	if w.export && !r.Remote && r.Interface == "" && r.Priority == normal {
		out = append(out, kind{route: api.Conditions_ROUTE_TYPE_LOCAL})
	}
	for _, external := range []bool{true, false} {
		if !w.export && external != x.external {
			continue
		}
		k := kind{route: api.Conditions_ROUTE_TYPE_INTERNAL}
		if external {
			k.route = api.Conditions_ROUTE_TYPE_EXTERNAL
		}
		if r.Interface != "" && !w.export {
			var ok bool
			if k.hops, ok = w.over(x, external, r); !ok {
				continue
			}
		}
		for _, mark := range w.marks(external, r) {
			k.mark = mark
			out = append(out, k)
		}
	}
	return out
}

// over returns the next hops behind the links that an import rule names; nil: it is known that all
// are. What a link-local peer tells comes over its link, whatever GoBGP shows as next hop; of
// several the safe answer is taken.
func (w *weaver) over(x filtered, external bool, r model.FilterRule) (hops []string, ok bool) {
	var links []string
	if x.links != "" {
		links = strings.Split(x.links, ",")
	}
	other := func(l string) bool { return !bgp.MatchLink(r.Interface, l) }
	local := len(links) > 0 && !slices.ContainsFunc(links, other)
	if !r.Accept {
		local = slices.ContainsFunc(links, func(l string) bool { return !other(l) })
	}
	if external && x.links != "" {
		return nil, local
	}
	s := w.speaker
	if x.links != "" && !local { // these next hops are on the session's link, and not behind a default route
		s.Links = append(slices.Clone(s.Links), bgp.Link{Nets: []netip.Prefix{netip.MustParsePrefix(unspecifiedHop), netip.MustParsePrefix(linkLocalHops)}})
	}
	for _, p := range s.Behind(r.Interface) {
		hops = append(hops, p.String())
	}
	if local {
		hops = append(hops, unspecifiedHop, linkLocalHops)
	}
	return hops, len(hops) > 0
}

// marks returns the conditions by which the rule's priority is known; one of nil: none is needed.
// GoBGP has no condition on LOCAL_PREF, so that only import filters can tell that of a route.
func (w *weaver) marks(external bool, r model.FilterRule) []*api.MatchSet {
	if r.Priority == 0 {
		return []*api.MatchSet{nil}
	}
	if !w.export {
		if external && r.Priority == bgp.ExternalPriority || !external && !r.Accept {
			return []*api.MatchSet{nil}
		}
		return nil
	}
	out := []*api.MatchSet{matchAny(w.large(fmt.Sprint(tagPriority, r.Priority)))}
	if external && r.Priority == bgp.ExternalPriority || !external && !r.Accept {
		out = append(out, matchNone(w.large("^"+tagPriority)))
	}
	return out
}

// accept returns what a rule that accepts does to a route, and what further statements are to
// prepend.
func (w *weaver) accept(r model.FilterRule) (*api.Actions, []*api.AsPrependAction) {
	plain, large := []string{tagDecided}, []string{tagAccepted}
	a := &api.Actions{}
	priority := 0
	var path []uint32
	for _, o := range r.Operations {
		switch {
		case strings.Count(o.AddCommunity, ":") == 2:
			large = append(large, o.AddCommunity)
		case o.AddCommunity != "":
			plain = append(plain, o.AddCommunity)
		case o.SetPriority != 0:
			priority = o.SetPriority
		}
		path = slices.Concat(o.Prepend, path)
	}
	if priority != 0 {
		a.LocalPref = &api.LocalPrefAction{Value: uint32(model.FilterPriority - priority)}
		if !w.export {
			large = append(large, fmt.Sprint(tagPriority, priority))
		}
	}
	var runs []*api.AsPrependAction
	for _, asn := range slices.Backward(path) { // the last goes first
		if n := len(runs); n > 0 && runs[n-1].Asn == asn && runs[n-1].Repeat < 255 {
			runs[n-1].Repeat++
			continue
		}
		runs = append(runs, &api.AsPrependAction{Asn: asn, Repeat: 1})
	}
	if len(runs) > 0 {
		a.AsPrepend, runs = runs[0], runs[1:]
	}
	if len(runs) > 0 {
		w.steps++
		large = append(large, fmt.Sprint(tagStep, w.steps))
	}
	a.Community = &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: plain}
	a.LargeCommunity = &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: large}
	return a, runs
}

// weave puts the filters into a policy.
func (f filtering) weave(sets []*api.DefinedSet, policy *api.Policy) ([]*api.DefinedSet, *api.Policy) {
	export := strings.HasPrefix(policy.Name, policyPrefix+"export")
	if export && len(f.sessions) == 0 {
		return sets, policy
	}
	w := &weaver{filtering: f, name: policy.Name, export: export}
	remove := func(list ...string) *api.CommunityAction {
		return &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: list}
	}
	if !export { // a peer must not decide in a filter's place
		w.state("peers-tags", &api.Conditions{LargeCommunitySet: matchAny(w.large(largeTags))}, &api.Actions{LargeCommunity: remove(largeTags)})
		w.state("peers-tags", &api.Conditions{CommunitySet: matchAny(w.community(tagDecided, tagHalf, shared))}, &api.Actions{Community: remove(tagDecided, tagHalf, shared)})
	}
	accepts := false
	for _, x := range f.sessions {
		w.session(x)
		accepts = accepts || w.accepted
	}
	if !export {
		w.acceptUnconcerned()
	}
	untag := &api.Actions{Community: remove(tagDecided), LargeCommunity: remove(tagAccepted, "^"+tagStep)}
	if export {
		untag = &api.Actions{Community: remove(tagDecided), LargeCommunity: remove(largeTags)}
	}
	w.accepted = accepts
	for _, s := range policy.Statements {
		switch {
		case !accepts:
		case s.Actions.GetRouteAction() == api.RouteAction_REJECT && yields(s.Name):
			s.Conditions = proto.CloneOf(s.Conditions)
			w.undecided(s.Conditions)
		case s.Actions.GetRouteAction() == api.RouteAction_ACCEPT: // the last statement is not reached
			w.state("tags", s.Conditions, untag)
		}
		w.out = append(w.out, s)
	}
	if export || accepts {
		w.state("tags", &api.Conditions{LargeCommunitySet: matchAny(w.large(largeTags))}, untag)
	}
	policy.Statements = w.out
	return append(sets, w.sets...), policy
}

// yields reports whether a normal rule lets pass what a filter accepts: those against transit do, and
// those that limit what nodes tell each other and what pods tell. The others keep the protocol right, or routes from
// leading to a node that cannot serve them.
func yields(statement string) bool {
	return strings.HasSuffix(statement, "-no-transit") || strings.HasSuffix(statement, "-kept") || strings.HasSuffix(statement, "-nodes") || strings.HasSuffix(statement, "-pods")
}

// The next hops of what came over a link, as GoBGP shows them.
const (
	unspecifiedHop = "::/128"
	linkLocalHops  = "fe80::/10"
)
