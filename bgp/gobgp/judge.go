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

// judge answers what the speaker's policies do with a path, and which statement decides. It runs
// the statements that were handed to the speaker, by the rules of GoBGP v3.37.0
// (internal/pkg/table/policy.go), as far as our policies use them. The speaker itself can be asked
// for verdicts, but not for reasons, and not harmlessly: a list of what is received with
// EnableFiltered replaces what the peer told by what the policy made of it. The results are only reasons. The facts
// come from the speaker's tables and from the kernel.
type judge struct {
	export, imports []clause
	neighbors       []nets // the neighbor sets that the export policy asks
}

// clause is one statement, ready to be asked.
type clause struct {
	name       string // without that of the policy
	conditions []func(*subject) bool
	actions    []func(*subject)
	verdict    api.RouteAction
}

// subject is a path as policies see it.
type subject struct {
	prefix    netip.Prefix
	peer      netip.Addr // whose session it comes or goes over, without zone
	from      api.Conditions_RouteType
	hop       netip.Addr
	path      []uint32
	community []string // standard
	large     []string
}

// setKey identifies a defined set. Sets of different types may have the same name.
type setKey struct {
	kind api.DefinedType
	name string
}

type setsByName map[setKey]*api.DefinedSet

// newJudge takes both policies with their sets.
func newJudge(sets []*api.DefinedSet, export, imports *api.Policy) *judge {
	byName := setsByName{}
	for _, s := range sets {
		byName[setKey{s.DefinedType, s.Name}] = s
	}
	j := &judge{export: clauses(byName, export), imports: clauses(byName, imports)}
	for _, s := range sets {
		if s.DefinedType == api.DefinedType_NEIGHBOR && strings.HasPrefix(s.Name, export.Name) {
			j.neighbors = append(j.neighbors, netsOf(s.List))
		}
	}
	return j
}

// groups says in which neighbor sets a peer stands.
func (j *judge) groups(a netip.Addr) string {
	var out strings.Builder
	for _, n := range j.neighbors {
		fmt.Fprint(&out, map[bool]int{true: 1}[n.hold(a.WithZone(""))])
	}
	return out.String()
}

func clauses(sets setsByName, p *api.Policy) []clause {
	out := make([]clause, 0, len(p.Statements))
	made := map[*api.DefinedSet]any{}
	for _, s := range p.Statements {
		out = append(out, clause{
			name: strings.TrimPrefix(s.Name, p.Name+"-"), conditions: conditions(sets, made, s.Conditions),
			actions: actions(s.Actions), verdict: s.Actions.GetRouteAction(),
		})
	}
	return out
}

// once makes what belongs to a set a single time: many statements share one.
func once[T any](made map[*api.DefinedSet]any, set *api.DefinedSet, f func(*api.DefinedSet) T) T {
	if x, ok := made[set].(T); ok {
		return x
	}
	x := f(set)
	made[set] = x
	return x
}

func conditions(sets setsByName, made map[*api.DefinedSet]any, c *api.Conditions) (out []func(*subject) bool) {
	add := func(m *api.MatchSet, test func(*subject) bool) {
		invert := m.Type == api.MatchSet_INVERT
		out = append(out, func(s *subject) bool { return test(s) != invert })
	}
	if m := c.GetNeighborSet(); m != nil {
		peers := once(made, sets[setKey{api.DefinedType_NEIGHBOR, m.Name}], func(s *api.DefinedSet) nets { return netsOf(s.List) })
		add(m, func(s *subject) bool { return peers.hold(s.peer) })
	}
	if f := c.GetAfiSafiIn(); len(f) > 0 {
		out = append(out, func(s *subject) bool {
			return slices.ContainsFunc(f, func(x *api.Family) bool { return x.Afi == familyOf(s.prefix.Addr().Is6()).Afi })
		})
	}
	if t := c.GetRouteType(); t != api.Conditions_ROUTE_TYPE_NONE {
		out = append(out, func(s *subject) bool { return s.from == t })
	}
	if m := c.GetPrefixSet(); m != nil {
		spans := once(made, sets[setKey{api.DefinedType_PREFIX, m.Name}], spansOf)
		// A set is of one family, and a condition on it holds for no other, inverted or not.
		v6 := strings.Contains(sets[setKey{api.DefinedType_PREFIX, m.Name}].Prefixes[0].IpPrefix, ":")
		out = append(out, func(s *subject) bool {
			return s.prefix.Addr().Is6() == v6 && spans.hold(s.prefix) != (m.Type == api.MatchSet_INVERT)
		})
	}
	if m := c.GetCommunitySet(); m != nil {
		list := once(made, sets[setKey{api.DefinedType_COMMUNITY, m.Name}], patterns)
		add(m, func(s *subject) bool { return anyMatches(list, s.community) })
	}
	if m := c.GetLargeCommunitySet(); m != nil {
		list := once(made, sets[setKey{api.DefinedType_LARGE_COMMUNITY, m.Name}], patterns)
		add(m, func(s *subject) bool { return anyMatches(list, s.large) })
	}
	if m := c.GetAsPathSet(); m != nil {
		list := once(made, sets[setKey{api.DefinedType_AS_PATH, m.Name}], func(s *api.DefinedSet) (out []*regexp.Regexp) {
			for _, x := range s.List {
				out = append(out, regexp.MustCompile(strings.ReplaceAll(x, "_", "(^|[,{}() ]|$)")))
			}
			return out
		})
		add(m, func(s *subject) bool { return anyMatches(list, []string{strings.Trim(fmt.Sprint(s.path), "[]")}) })
	}
	if l := c.GetAsPathLength(); l != nil { // our only one asks for GE
		out = append(out, func(s *subject) bool { return len(s.path) >= int(l.Length) })
	}
	if len(c.GetNextHopInList()) > 0 {
		hops := netsOf(c.NextHopInList)
		out = append(out, func(s *subject) bool { return hops.hold(s.hop) })
	}
	return out
}

func anyMatches(patterns []*regexp.Regexp, list []string) bool {
	return slices.ContainsFunc(patterns, func(r *regexp.Regexp) bool { return slices.ContainsFunc(list, r.MatchString) })
}

// communityRE is a community as it is; all else is a regular expression.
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

// actions are those that a later condition can see.
func actions(a *api.Actions) (out []func(*subject)) {
	for _, x := range []struct {
		action *api.CommunityAction
		of     func(*subject) *[]string
	}{{a.GetCommunity(), func(s *subject) *[]string { return &s.community }}, {a.GetLargeCommunity(), func(s *subject) *[]string { return &s.large }}} {
		switch {
		case x.action == nil:
		case x.action.Type == api.CommunityAction_ADD:
			out = append(out, func(s *subject) { *x.of(s) = slices.Concat(*x.of(s), x.action.Communities) })
		case x.action.Type == api.CommunityAction_REMOVE:
			var gone []*regexp.Regexp
			for _, c := range x.action.Communities {
				gone = append(gone, pattern(c))
			}
			out = append(out, func(s *subject) {
				*x.of(s) = slices.DeleteFunc(slices.Clone(*x.of(s)), func(c string) bool { return anyMatches(gone, []string{c}) })
			})
		}
	}
	if p := a.GetAsPrepend(); p != nil {
		out = append(out, func(s *subject) { s.path = slices.Concat(slices.Repeat([]uint32{p.Asn}, int(p.Repeat)), s.path) })
	}
	return out
}

// verdict runs the path through a policy. by is the statement that decided, or the rule of a filter
// that accepted and which nothing after it refused; empty: none did, and the path passes. The path
// changes as in the speaker.
func verdict(policy []clause, s *subject) (accepted bool, by string) {
	for i := range policy {
		c := &policy[i]
		if slices.ContainsFunc(c.conditions, func(holds func(*subject) bool) bool { return !holds(s) }) {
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

// nets are subnets, of which any may hold an address.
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

func (n nets) hold(a netip.Addr) bool {
	for bits := a.BitLen(); bits >= 0 && a.IsValid(); bits-- {
		p, _ := a.Prefix(bits)
		if _, ok := n[p]; ok {
			return true
		}
	}
	return false
}

// spans are the prefixes of a set with the lengths that are meant. Of those that hold a prefix GoBGP
// asks the longest alone.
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

func (s spans) hold(p netip.Prefix) bool {
	for bits := p.Bits(); bits >= 0; bits-- {
		in, _ := p.Addr().Prefix(bits)
		if lengths, ok := s[in]; ok {
			return slices.ContainsFunc(lengths, func(l [2]uint32) bool { return l[0] <= uint32(p.Bits()) && uint32(p.Bits()) <= l[1] })
		}
	}
	return false
}

// typeOf says where a path comes from, as policies ask: from is the peer that told it, or nil.
func typeOf(from *bgp.Peer) api.Conditions_RouteType {
	switch {
	case from == nil:
		return api.Conditions_ROUTE_TYPE_LOCAL
	case from.IBGP():
		return api.Conditions_ROUTE_TYPE_INTERNAL
	}
	return api.Conditions_ROUTE_TYPE_EXTERNAL
}
