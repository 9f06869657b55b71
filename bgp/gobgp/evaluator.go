package gobgp

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
)

// evaluator simulates the speaker's policies, to find the statement that accepts or rejects a route. It runs the
// statements that were sent to the speaker, with the semantics of GoBGP v3.37.0 (internal/pkg/table/policy.go). It
// supports only the features that our policies use.
//
// GoBGP can report whether a route is filtered, but not why. That query also has a side effect: ListPath with
// EnableFiltered overwrites the Adj-RIB-In with the policy's output. The evaluator supplies only the reasons. The state
// of a route is read from the speaker's tables and from the kernel.
type evaluator struct {
	export, imports []compiledStatement
	neighbors       []nets // the neighbor sets of the export policy
}

// compiledStatement is a policy statement that is ready for evaluation.
type compiledStatement struct {
	name       string // without the policy's name as prefix
	conditions []func(*policyRoute) bool
	actions    []func(*policyRoute)
	verdict    api.RouteAction
}

// policyRoute holds the attributes of a route that policy conditions can match.
type policyRoute struct {
	prefix    netip.Prefix
	peer      netip.Addr // the source on import, the destination on export; without zone
	from      api.Conditions_RouteType
	hop       netip.Addr
	path      []uint32
	community []string // standard communities
	large     []string
	left      bool // a statement of left.go has changed the ORIGIN
}

// setKey identifies a defined set. Sets of different types may have the same name.
type setKey struct {
	kind api.DefinedType
	name string
}

type setsByName map[setKey]*api.DefinedSet

// newEvaluator compiles the export and the import policy. sets must contain the defined sets of both.
func newEvaluator(sets []*api.DefinedSet, export, imports *api.Policy) *evaluator {
	byName := setsByName{}
	for _, s := range sets {
		byName[setKey{s.DefinedType, s.Name}] = s
	}
	j := &evaluator{export: compileStatements(byName, export), imports: compileStatements(byName, imports)}
	for _, s := range sets {
		if s.DefinedType == api.DefinedType_NEIGHBOR && strings.HasPrefix(s.Name, export.Name) {
			j.neighbors = append(j.neighbors, netsOf(s.List))
		}
	}
	return j
}

// membership returns a key with one digit for each neighbor set: 1 if the set contains the peer, and 0 otherwise.
func (j *evaluator) membership(a netip.Addr) string {
	var out strings.Builder
	for _, n := range j.neighbors {
		fmt.Fprint(&out, map[bool]int{true: 1}[n.contains(a.WithZone(""))])
	}
	return out.String()
}

func compileStatements(sets setsByName, p *api.Policy) []compiledStatement {
	out := make([]compiledStatement, 0, len(p.Statements))
	cache := map[*api.DefinedSet]any{}
	for _, s := range p.Statements {
		out = append(out, compiledStatement{
			name: strings.TrimPrefix(s.Name, p.Name+"-"), conditions: conditions(sets, cache, s.Conditions),
			actions: actions(s.Actions), verdict: s.Actions.GetRouteAction(),
		})
	}
	return out
}

// cached returns f(set), and calls f only once for each set. Many statements share a set.
func cached[T any](cache map[*api.DefinedSet]any, set *api.DefinedSet, f func(*api.DefinedSet) T) T {
	if x, ok := cache[set].(T); ok {
		return x
	}
	x := f(set)
	cache[set] = x
	return x
}

func conditions(sets setsByName, cache map[*api.DefinedSet]any, c *api.Conditions) (out []func(*policyRoute) bool) {
	add := func(m *api.MatchSet, test func(*policyRoute) bool) {
		invert := m.Type == api.MatchSet_INVERT
		out = append(out, func(s *policyRoute) bool { return test(s) != invert })
	}
	if m := c.GetNeighborSet(); m != nil {
		peers := cached(cache, sets[setKey{api.DefinedType_NEIGHBOR, m.Name}], func(s *api.DefinedSet) nets { return netsOf(s.List) })
		add(m, func(s *policyRoute) bool { return peers.contains(s.peer) })
	}
	if f := c.GetAfiSafiIn(); len(f) > 0 {
		out = append(out, func(s *policyRoute) bool {
			return slices.ContainsFunc(f, func(x *api.Family) bool { return x.Afi == familyOf(s.prefix.Addr().Is6()).Afi })
		})
	}
	if t := c.GetRouteType(); t != api.Conditions_ROUTE_TYPE_NONE {
		out = append(out, func(s *policyRoute) bool { return s.from == t })
	}
	if m := c.GetPrefixSet(); m != nil {
		spans := cached(cache, sets[setKey{api.DefinedType_PREFIX, m.Name}], spansOf)
		// A prefix set has one address family. A condition on it never matches the other family, even if inverted.
		v6 := strings.Contains(sets[setKey{api.DefinedType_PREFIX, m.Name}].Prefixes[0].IpPrefix, ":")
		out = append(out, func(s *policyRoute) bool {
			return s.prefix.Addr().Is6() == v6 && spans.contains(s.prefix) != (m.Type == api.MatchSet_INVERT)
		})
	}
	if m := c.GetCommunitySet(); m != nil {
		list := cached(cache, sets[setKey{api.DefinedType_COMMUNITY, m.Name}], patterns)
		add(m, func(s *policyRoute) bool { return anyMatches(list, s.community) })
	}
	if m := c.GetLargeCommunitySet(); m != nil {
		list := cached(cache, sets[setKey{api.DefinedType_LARGE_COMMUNITY, m.Name}], patterns)
		add(m, func(s *policyRoute) bool { return anyMatches(list, s.large) })
	}
	if m := c.GetAsPathSet(); m != nil {
		list := cached(cache, sets[setKey{api.DefinedType_AS_PATH, m.Name}], func(s *api.DefinedSet) (out []*regexp.Regexp) {
			for _, x := range s.List {
				out = append(out, regexp.MustCompile(strings.ReplaceAll(x, "_", "(^|[,{}() ]|$)")))
			}
			return out
		})
		add(m, func(s *policyRoute) bool { return anyMatches(list, []string{strings.Trim(fmt.Sprint(s.path), "[]")}) })
	}
	if l := c.GetAsPathLength(); l != nil { // our policies use only the comparison GE
		out = append(out, func(s *policyRoute) bool { return len(s.path) >= int(l.Length) })
	}
	if len(c.GetNextHopInList()) > 0 {
		hops := netsOf(c.NextHopInList)
		out = append(out, func(s *policyRoute) bool { return hops.contains(s.hop) })
	}
	return out
}

func anyMatches(patterns []*regexp.Regexp, list []string) bool {
	return slices.ContainsFunc(patterns, func(r *regexp.Regexp) bool { return slices.ContainsFunc(list, r.MatchString) })
}

// communityRE matches a literal community. Any other entry of a community set is a regular expression.
var communityRE = regexp.MustCompile(`^\d+(:\d+){1,2}$`)

func pattern(s string) *regexp.Regexp {
	if communityRE.MatchString(s) {
		s = "^" + s + "$"
	}
	return regexp.MustCompile(s)
}

func patterns(s *api.DefinedSet) (out []*regexp.Regexp) {
	for _, x := range s.List {
		out = append(out, pattern(x))
	}
	return out
}

// actions compiles the actions that can affect a later condition: changes of communities and AS path prepending.
func actions(a *api.Actions) (out []func(*policyRoute)) {
	for _, x := range []struct {
		action *api.CommunityAction
		of     func(*policyRoute) *[]string
	}{{a.GetCommunity(), func(s *policyRoute) *[]string { return &s.community }}, {a.GetLargeCommunity(), func(s *policyRoute) *[]string { return &s.large }}} {
		switch {
		case x.action == nil:
		case x.action.Type == api.CommunityAction_ADD:
			out = append(out, func(s *policyRoute) { *x.of(s) = slices.Concat(*x.of(s), x.action.Communities) })
		case x.action.Type == api.CommunityAction_REMOVE:
			var removed []*regexp.Regexp
			for _, c := range x.action.Communities {
				removed = append(removed, pattern(c))
			}
			out = append(out, func(s *policyRoute) {
				*x.of(s) = slices.DeleteFunc(slices.Clone(*x.of(s)), func(c string) bool { return anyMatches(removed, []string{c}) })
			})
		}
	}
	if a.GetOriginAction() != nil {
		out = append(out, func(s *policyRoute) { s.left = true })
	}
	if p := a.GetAsPrepend(); p != nil {
		out = append(out, func(s *policyRoute) { s.path = slices.Concat(slices.Repeat([]uint32{p.Asn}, int(p.Repeat)), s.path) })
	}
	return out
}

// evaluate runs a route through a policy, and modifies the route as the speaker would. by names the deciding statement.
// If a filter rule accepted the route and no later statement rejected it, by names that rule. If no statement decides,
// the route is accepted and by is empty.
func evaluate(policy []compiledStatement, s *policyRoute) (accepted bool, by string) {
	for i := range policy {
		c := &policy[i]
		if slices.ContainsFunc(c.conditions, func(holds func(*policyRoute) bool) bool { return !holds(s) }) {
			continue
		}
		before := slices.Contains(s.community, tagDecided)
		for _, act := range c.actions {
			act(s)
		}
		if !before && slices.Contains(s.community, tagDecided) {
			by = c.name
		}
		switch c.verdict {
		case api.RouteAction_ACCEPT:
			return true, cmp.Or(by, c.name)
		case api.RouteAction_REJECT:
			return false, c.name
		}
	}
	return true, by
}

// nets is a set of subnets.
type nets map[netip.Prefix]struct{}

func netsOf(list []string) nets {
	out := nets{}
	for _, s := range list {
		if p, err := netip.ParsePrefix(s); err == nil {
			out[p.Masked()] = struct{}{}
		}
	}
	return out
}

func (n nets) contains(a netip.Addr) bool {
	for bits := a.BitLen(); bits >= 0 && a.IsValid(); bits-- {
		p, _ := a.Prefix(bits)
		if _, ok := n[p]; ok {
			return true
		}
	}
	return false
}

// spans maps each prefix of a prefix set to its ranges of mask lengths. As in GoBGP, a lookup uses only the longest
// prefix that contains the route.
type spans map[netip.Prefix][][2]uint32

func spansOf(s *api.DefinedSet) spans {
	out := spans{}
	for _, x := range s.Prefixes {
		if p, err := netip.ParsePrefix(x.IpPrefix); err == nil {
			out[p.Masked()] = append(out[p.Masked()], [2]uint32{x.MaskLengthMin, x.MaskLengthMax})
		}
	}
	return out
}

func (s spans) contains(p netip.Prefix) bool {
	for bits := p.Bits(); bits >= 0; bits-- {
		in, _ := p.Addr().Prefix(bits)
		if lengths, ok := s[in]; ok {
			return slices.ContainsFunc(lengths, func(l [2]uint32) bool { return l[0] <= uint32(p.Bits()) && uint32(p.Bits()) <= l[1] })
		}
	}
	return false
}

// routeTypeOf returns the route type (local, iBGP or eBGP) of routes from the peer. A nil peer means a local route.
func routeTypeOf(from *bgp.Peer) api.Conditions_RouteType {
	switch {
	case from == nil:
		return api.Conditions_ROUTE_TYPE_LOCAL
	case from.IBGP():
		return api.Conditions_ROUTE_TYPE_INTERNAL
	}
	return api.Conditions_ROUTE_TYPE_EXTERNAL
}
