package bgp

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// Origin is the source from which this node has a route.
type Origin uint8

// The values of Origin.
const (
	Own      Origin = iota // the node originates it
	External               // received from an eBGP peer
	Internal               // received from an iBGP peer
)

// ExternalPriority is the filter priority of routes from eBGP peers. They carry no LOCAL_PREF and get the default of
// 100 (RFC 4271, section 5.1.5).
const ExternalPriority = model.FilterPriority - 100

// Route holds the attributes of a route that BGPFilters can match or modify.
type Route struct {
	Prefix netip.Prefix
	Origin Origin
	Link   string // outgoing interface; empty if there is none or it is unknown
	// ASPath starts with the node's own AS number if the route is being exported to an eBGP peer.
	ASPath      []uint32
	Communities []string
	Priority    int // 0 if unknown; see matches
}

// Verdict is the result of evaluating a session's filters for a route.
type Verdict struct {
	Filter string // name of the deciding filter; empty if no rule matched and the default policy applies
	Rule   int    // index in the filter's rules for that direction and family; -1 if the filter is missing
	Accept bool
	Route  Route // the route after the rule's operations
}

// FilterNames returns the names of the peer's BGPFilters in evaluation order.
func (p *Peer) FilterNames() []string {
	if p.Filters == "" {
		return nil
	}
	return strings.Split(p.Filters, ",")
}

// Filter returns the filter of that name, or nil.
func (s *Speaker) Filter(name string) *model.BGPFilter {
	if i := slices.IndexFunc(s.Filters, func(f model.BGPFilter) bool { return f.Name == name }); i >= 0 {
		return &s.Filters[i]
	}
	return nil
}

// Decide evaluates a peer's import or export filters for a route, with the semantics that Calico documents
// (docs.tigera.io, reference/resources/bgpfilter). It is used to explain verdicts to users. Tests also use it as the
// reference for the speaker's policies.
func (s *Speaker) Decide(p *Peer, export bool, r Route) Verdict {
	for _, name := range p.FilterNames() {
		f := s.Filter(name)
		if f == nil {
			return Verdict{Filter: name, Rule: -1, Route: r}
		}
		for i, rule := range f.Rules(export, r.Prefix.Addr().Is6()) {
			if !matches(&rule, p, r) {
				continue
			}
			if rule.Accept {
				for _, o := range rule.Operations {
					r = operate(o, r)
				}
			}
			return Verdict{Filter: name, Rule: i, Accept: rule.Accept, Route: r}
		}
	}
	return Verdict{Accept: true, Route: r}
}

// matches reports whether the route meets all conditions of the rule. If the route's priority is unknown, a priority
// condition matches in a Reject rule but not in an Accept rule, so that the filter fails closed.
func matches(rule *model.FilterRule, p *Peer, r Route) bool {
	session := model.FilterEBGP
	if p.IBGP() {
		session = model.FilterIBGP
	}
	return matchesPrefix(rule, r.Prefix) &&
		(!rule.Remote || r.Origin != Own) &&
		(rule.Interface == "" || MatchLink(rule.Interface, r.Link)) &&
		(rule.PeerType == "" || rule.PeerType == session) &&
		(rule.Community == "" || slices.Contains(r.Communities, rule.Community)) &&
		len(rule.ASPath) <= len(r.ASPath) && slices.Equal(rule.ASPath, r.ASPath[:len(rule.ASPath)]) &&
		(rule.Priority == 0 || rule.Priority == r.Priority || r.Priority == 0 && !rule.Accept)
}

func matchesPrefix(rule *model.FilterRule, p netip.Prefix) bool {
	if !rule.CIDR.IsValid() {
		return true
	}
	inside := rule.CIDR.Bits() <= p.Bits() && rule.CIDR.Contains(p.Addr())
	if rule.Lengths != nil {
		inside = inside && rule.Lengths.Min <= p.Bits() && p.Bits() <= rule.Lengths.Max
	}
	switch rule.Match {
	case model.FilterIn:
		return inside
	case model.FilterNotIn:
		return !inside
	case model.FilterNotEqual: // with Lengths the rule is a set of prefixes, which never equals one prefix
		return rule.Lengths != nil || p != rule.CIDR
	}
	return rule.Lengths == nil && p == rule.CIDR
}

// MatchLink reports whether an interface name matches a pattern, in which "*" matches any sequence of characters.
func MatchLink(pattern, name string) bool {
	head, tail, star := strings.Cut(pattern, "*")
	if !star {
		return pattern == name
	}
	if !strings.HasPrefix(name, head) {
		return false
	}
	for rest := name[len(head):]; ; rest = rest[1:] {
		if MatchLink(tail, rest) {
			return true
		}
		if rest == "" {
			return false
		}
	}
}

func operate(o model.FilterOperation, r Route) Route {
	switch {
	case o.AddCommunity != "":
		if !slices.Contains(r.Communities, o.AddCommunity) {
			r.Communities = append(slices.Clone(r.Communities), o.AddCommunity)
		}
	case o.Prepend != nil:
		r.ASPath = slices.Concat(o.Prepend, r.ASPath)
	default:
		r.Priority = o.SetPriority
	}
	return r
}
