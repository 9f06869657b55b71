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

// This file translates BGPFilters into statements of GoBGP's import and export policies. bgp.Speaker.Decide is the
// specification of the result.
//
// Filter statements precede the built-in ones. A Reject rule is final. An Accept rule must skip the built-in no-transit
// statements (see overridable), but GoBGP's policies have no jump. So an Accept rule tags the route with a community,
// and later statements exclude routes that have the tag.
//
// These behaviours of GoBGP v3.37.0 (internal/pkg/table/policy.go) shape the translation:
//
//   - A prefix set evaluates only its longest prefix that contains the route.
//   - A statement can prepend only one AS number, and later conditions see the changed AS path.
//   - An inverted condition on extended communities checks only the last one. Removing them all leaves an empty
//     attribute, which makes peers withdraw the route (RFC 7606, section 7.14). Tags are therefore standard and
//     large communities.
//   - For a withdrawal, the export policy sees the old path without this node's AS number (server.go, filterpath).
//     AS path conditions therefore match the path with and without that number.

// filterConfig is the part of the desired state from which the filter statements are built.
type filterConfig struct {
	sessions []filterGroup
	speaker  bgp.Speaker // only the fields that filters use are set
	linkTags []*linkTag
	fastPath fastPath
}

// filterGroup is a set of peers that share their filters and all properties that a filter rule can match.
type filterGroup struct {
	names    string // bgp.Peer.Filters
	external bool
	asn      uint32 // the local AS number on these sessions
	links    string // comma-separated interfaces of a link-local peer
	peers    []string
}

func (f filterGroup) sameFilters(o filterGroup) bool {
	return f.names == o.names && f.external == o.external && f.asn == o.asn && f.links == o.links
}

func filters(s *bgp.Speaker) filterConfig {
	f := filterConfig{speaker: bgp.Speaker{Filters: s.Filters, Links: s.Links, Priority4: s.Priority4, Priority6: s.Priority6, ElevatedPriorities: s.ElevatedPriorities}}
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
			f.add(filterGroup{names: p.Filters, external: !p.IBGP(), asn: p.LocalASN, links: strings.Join(links[host(p.Addr)], ","), peers: []string{host(p.Addr)}})
		}
	}
	return f
}

func (f *filterConfig) add(x filterGroup) {
	i := slices.IndexFunc(f.sessions, x.sameFilters)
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

func (f filterConfig) equal(o filterConfig) bool { return reflect.DeepEqual(f, o) }

// effectOf returns everything that determines the peer's filter results in one direction. If two values are deeply
// equal, the filters treat all routes the same. It returns nil for a peer without filters.
func (f filterConfig) effectOf(peer string, export bool) any {
	i := slices.IndexFunc(f.sessions, func(x filterGroup) bool { return slices.Contains(x.peers, peer) })
	if i < 0 {
		return nil
	}
	x := f.sessions[i]
	x.peers = nil
	effect := struct {
		filterGroup
		rules  [][]model.FilterRule
		exists []bool
		links  []bgp.Link
		tags   []string
		normal [2]int
	}{filterGroup: x}
	effect.names = ""
	for name := range strings.SplitSeq(x.names, ",") {
		filter := f.speaker.Filter(name)
		effect.exists = append(effect.exists, filter != nil)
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

// Tags are communities that carry state from one statement to the next. They use a reserved AS number (markAS) or
// unassigned values of the reserved range (RFC 1997).
const (
	tagDecided  = "65535:7179"    // a filter has accepted the route
	tagPartial  = "65535:7180"    // the first conditions of a rule matched; later statements check the rest
	tagAccepted = markAS + ":3:0" // like tagDecided, for rules that match on a standard community
	tagPriority = markAS + ":4:"  // followed by the priority that an import filter set
	tagStep     = markAS + ":5:"  // followed by a number for the rule that is prepending AS numbers
	largeTags   = "^" + markAS + ":[345]:"
)

// policyBuilder builds the statements and defined sets of one policy.
type policyBuilder struct {
	filterConfig
	name   string // the policy's name
	export bool
	sets   []*api.DefinedSet
	out    []*api.Statement
	steps  int
	// accepted is set after the first Accept rule. Later statements must exclude the routes that it tagged.
	accepted bool
	marked   bool // tagSlowPathRoutes has added its statements
}

func matchAny(set string) *api.MatchSet  { return &api.MatchSet{Type: api.MatchSet_ANY, Name: set} }
func matchNone(set string) *api.MatchSet { return &api.MatchSet{Type: api.MatchSet_INVERT, Name: set} }

// set returns the name of a defined set with the given contents. It creates the set if there is no equal one.
func (w *policyBuilder) set(t api.DefinedType, list []string, prefixes ...*api.Prefix) string {
	for _, s := range w.sets {
		if s.DefinedType == t && slices.Equal(s.List, list) && reflect.DeepEqual(s.Prefixes, prefixes) {
			return s.Name
		}
	}
	s := &api.DefinedSet{DefinedType: t, Name: fmt.Sprintf("%s-filter-%d", w.name, len(w.sets)), List: list, Prefixes: prefixes}
	w.sets = append(w.sets, s)
	return s.Name
}

func (w *policyBuilder) community(s ...string) string { return w.set(api.DefinedType_COMMUNITY, s) }
func (w *policyBuilder) large(s ...string) string     { return w.set(api.DefinedType_LARGE_COMMUNITY, s) }

func (w *policyBuilder) addStatement(what string, c *api.Conditions, a *api.Actions) {
	w.out = append(w.out, &api.Statement{Name: fmt.Sprintf("%s-%s-%d", w.name, what, len(w.out)), Conditions: c, Actions: a})
}

func reject() *api.Actions { return &api.Actions{RouteAction: api.RouteAction_REJECT} }

// addGroup adds the statements for all filters of a group of peers. A missing filter rejects every route that no
// earlier rule accepted.
func (w *policyBuilder) addGroup(x filterGroup) {
	w.accepted = false
	peers := w.set(api.DefinedType_NEIGHBOR, append([]string{nobody}, x.peers...))
	for name := range strings.SplitSeq(x.names, ",") {
		filter := w.speaker.Filter(name)
		if filter == nil {
			c := &api.Conditions{NeighborSet: matchAny(peers)}
			w.undecided(c)
			w.addStatement("no-filter-"+name, c, reject())
			continue
		}
		for _, v6 := range []bool{false, true} {
			for i, r := range filter.Rules(w.export, v6) {
				w.rule(x, fmt.Sprintf("filter-%s-v%s-%d", name, map[bool]string{false: "4", true: "6"}[v6], i), v6, r, peers)
			}
		}
	}
}

// undecided restricts c to routes that no rule has accepted yet.
func (w *policyBuilder) undecided(c *api.Conditions) {
	switch {
	case !w.accepted:
	case c.CommunitySet == nil:
		c.CommunitySet = matchNone(w.community(tagDecided))
	case c.LargeCommunitySet == nil:
		c.LargeCommunitySet = matchNone(w.large(tagAccepted))
	}
}

func (w *policyBuilder) rule(x filterGroup, name string, v6 bool, r model.FilterRule, peers string) {
	if r.PeerType != "" && (r.PeerType == model.FilterEBGP) != x.external {
		return
	}
	if bgp.MatchLink(r.Interface, "") { // as in Calico, "*" also matches a route without an interface
		r.Interface = ""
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
	removePartial := &api.Actions{Community: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{tagPartial}}}
	sourceCases := w.sourceCases(x, v6, r)
	split := len(links) > 0 || r.Community != "" && slices.ContainsFunc(sourceCases, func(k sourceCase) bool { return k.mark != nil })
	if split { // a statement has only one condition for each type of community, so split the rule
		w.addStatement(name, c, &api.Actions{Community: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{tagPartial}}})
		c = &api.Conditions{NeighborSet: c.NeighborSet, CommunitySet: matchAny(w.community(tagPartial))}
	}
	if len(links) > 0 {
		w.addStatement(name, &api.Conditions{CommunitySet: c.CommunitySet, LargeCommunitySet: matchNone(w.large(links...))}, removePartial)
	}
	actions, prepends := reject(), []*api.AsPrependAction(nil)
	if r.Accept {
		actions, prepends = w.accept(r)
	}
	direct := w.fastPathPeers(x, r, len(prepends) > 0)
	if len(direct) > 0 && !w.marked && w.fastPath.overlaps(r) {
		w.tagSlowPathRoutes()
	}
	for _, k := range sourceCases {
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
		w.addStatement(name, with, actions)
	}
	for _, p := range prepends {
		w.addStatement(name, &api.Conditions{LargeCommunitySet: matchAny(w.large(fmt.Sprint(tagStep, w.steps)))}, &api.Actions{AsPrepend: p})
	}
	if split {
		w.addStatement(name, &api.Conditions{CommunitySet: matchAny(w.community(tagPartial))}, removePartial)
	}
	w.accepted = w.accepted || r.Accept && len(sourceCases) > 0
}

// prefix adds the rule's prefix conditions to c. It returns false if no prefix can match.
func (w *policyBuilder) prefix(c *api.Conditions, v6 bool, r model.FilterRule) bool {
	c.AfiSafiIn = []*api.Family{familyOf(v6)}
	if !r.CIDR.IsValid() {
		return true
	}
	minLen, maxLen := r.CIDR.Bits(), r.CIDR.Addr().BitLen()
	invert := r.Match == model.FilterNotEqual || r.Match == model.FilterNotIn
	if exact := r.Match == model.FilterEqual || r.Match == model.FilterNotEqual; exact && r.Lengths != nil {
		return invert
	} else if exact {
		maxLen = minLen
	}
	if r.Lengths != nil {
		minLen, maxLen = max(minLen, r.Lengths.Min), min(maxLen, r.Lengths.Max)
	}
	if minLen > maxLen {
		return invert
	}
	if minLen == 0 && maxLen == r.CIDR.Addr().BitLen() { // the range covers the whole family, so no prefix set is needed
		return !invert
	}
	set := w.set(api.DefinedType_PREFIX, nil, &api.Prefix{IpPrefix: r.CIDR.String(), MaskLengthMin: uint32(minLen), MaskLengthMax: uint32(maxLen)})
	if c.PrefixSet = matchAny(set); invert {
		c.PrefixSet = matchNone(set)
	}
	return true
}

// path adds a condition to c that the AS path starts with begin. It returns false if no path can match.
func (w *policyBuilder) path(c *api.Conditions, x filterGroup, begin []uint32) bool {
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

// sourceCase is one combination of route type, next hop and priority that satisfies a rule.
type sourceCase struct {
	route api.Conditions_RouteType
	hops  []string      // next hops; nil matches any
	mark  *api.MatchSet // condition on the priority tag; nil if none is needed
}

// sourceCases returns the alternatives that satisfy the rule's source, interface and priority. Each needs its own
// statement. An empty result means that the rule matches no route.
func (w *policyBuilder) sourceCases(x filterGroup, v6 bool, r model.FilterRule) []sourceCase {
	if r.Interface == "" && r.Priority == 0 && (!r.Remote || !w.export) {
		return []sourceCase{{}}
	}
	var out []sourceCase
	normal := w.speaker.Priority4
	if v6 {
		normal = w.speaker.Priority6
	}
	if w.export && !r.Remote { // the caller matches the interface by its tag
		out = append(out, w.ownCases(r.Priority, normal)...)
	}
	for _, external := range []bool{true, false} {
		if !w.export && external != x.external {
			continue
		}
		k := sourceCase{route: api.Conditions_ROUTE_TYPE_INTERNAL}
		if external {
			k.route = api.Conditions_ROUTE_TYPE_EXTERNAL
		}
		if r.Interface != "" && !w.export {
			var ok bool
			if k.hops, ok = w.nextHopsBehind(x, external, r); !ok {
				continue
			}
		}
		for _, mark := range w.priorityMatches(external, r) {
			k.mark = mark
			out = append(out, k)
		}
	}
	return out
}

// nextHopsBehind returns the next hops that are reached through the interface of an import rule. ok is false if the
// rule cannot match. Nil hops with ok set mean that every next hop matches.
//
// Routes from a link-local peer use that peer's link, whatever next hop GoBGP shows. If peers on several links share
// the address, a Reject rule must match one of the links and an Accept rule all of them.
func (w *policyBuilder) nextHopsBehind(x filterGroup, external bool, r model.FilterRule) (hops []string, ok bool) {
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
	if x.links != "" && !local { // link-local next hops are on the session's link, not behind a default route
		s.Links = append(slices.Clone(s.Links), bgp.Link{Nets: []netip.Prefix{netip.MustParsePrefix(unspecifiedHop), netip.MustParsePrefix(linkLocalHops)}})
	}
	for _, p := range s.PrefixesVia(r.Interface) {
		hops = append(hops, p.String())
	}
	if local {
		hops = append(hops, unspecifiedHop, linkLocalHops)
	}
	return hops, len(hops) > 0
}

// priorityMatches returns the alternative conditions that match the rule's priority. A nil element matches every route,
// and an empty result matches none. GoBGP has no condition on LOCAL_PREF, so export rules match the tag that an import
// filter adds when it sets the priority.
func (w *policyBuilder) priorityMatches(external bool, r model.FilterRule) []*api.MatchSet {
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

// accept returns the actions of an Accept rule. A statement can prepend only one AS number, so the remaining prepend
// actions are returned separately and need a statement each.
func (w *policyBuilder) accept(r model.FilterRule) (*api.Actions, []*api.AsPrependAction) {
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
	for _, asn := range slices.Backward(path) { // the last AS number is prepended first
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

// addFilters inserts the filter statements before the policy's built-in ones. It returns the policy and all its sets.
func (f filterConfig) addFilters(sets []*api.DefinedSet, policy *api.Policy) ([]*api.DefinedSet, *api.Policy) {
	export := strings.HasPrefix(policy.Name, policyPrefix+"export")
	if export && len(f.sessions) == 0 {
		return sets, policy
	}
	w := &policyBuilder{filterConfig: f, name: policy.Name, export: export}
	remove := func(list ...string) *api.CommunityAction {
		return &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: list}
	}
	if !export { // remove tags that a peer has set, so that it cannot bypass the filters
		w.addStatement("peers-tags", &api.Conditions{LargeCommunitySet: matchAny(w.large(largeTags))}, &api.Actions{LargeCommunity: remove(largeTags)})
		w.addStatement("peers-tags", &api.Conditions{CommunitySet: matchAny(w.community(tagDecided, tagPartial, shared, nodesOnly))}, &api.Actions{Community: remove(tagDecided, tagPartial, shared, nodesOnly)})
	}
	accepts := false
	for _, x := range f.sessions {
		w.addGroup(x)
		accepts = accepts || w.accepted
	}
	if !export {
		w.acceptFastPath()
	}
	untag := &api.Actions{Community: remove(tagDecided), LargeCommunity: remove(tagAccepted, "^"+tagStep)}
	if export {
		untag = &api.Actions{Community: remove(tagDecided), LargeCommunity: remove(largeTags)}
	}
	w.accepted = accepts
	for _, s := range policy.Statements {
		switch {
		case !accepts:
		case s.Actions.GetRouteAction() == api.RouteAction_REJECT && overridable(s.Name), strings.HasSuffix(s.Name, prefixCommunitiesSuffix):
			s.Conditions = proto.CloneOf(s.Conditions)
			w.undecided(s.Conditions)
		case s.Actions.GetRouteAction() == api.RouteAction_ACCEPT: // this statement ends the evaluation, so remove the tags before it
			w.addStatement("tags", s.Conditions, untag)
		}
		w.out = append(w.out, s)
	}
	if export || accepts {
		w.addStatement("tags", &api.Conditions{LargeCommunitySet: matchAny(w.large(largeTags))}, untag)
	}
	policy.Statements = w.out
	return append(sets, w.sets...), policy
}

// overridable reports whether a filter's Accept rule overrides the named built-in statement. That is true for the
// no-transit statements, and for those that limit the routes exchanged with other nodes and accepted from pods. The
// other statements enforce the protocol, or keep traffic away from a node that cannot serve it.
func overridable(statement string) bool {
	return slices.ContainsFunc([]string{"-no-transit", "-kept", "-unexported", "-nodes", "-pods"}, func(suffix string) bool {
		return strings.HasSuffix(statement, suffix)
	})
}

// GoBGP shows one of these next hops for routes from a link-local peer.
const (
	unspecifiedHop = "::/128"
	linkLocalHops  = "fe80::/10"
)
