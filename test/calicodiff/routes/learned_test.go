package routes

import (
	"cmp"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"testing"
)

// This file has a small model of the routes that Calico's node imports and originates. It only selects where a
// deliberate difference applies. The advertised routes come from the recording, so a fault here fails the comparison.

// learned is a route after the import filters.
type learned struct {
	route         // with the neighbour's AS in Path, and the LOCAL_PREF that the node uses
	accepted bool // by an import rule
	// setsPriority is true if an import rule has set LocalPref.
	setsPriority bool
}

// received returns a route before the import filters.
func (s *set) received(r route) route {
	r.LocalPref = max(r.LocalPref, 100)
	if s.external(r.From) {
		r.Path = slices.Concat([]uint32{neighbours[r.From].as}, r.Path)
		r.LocalPref = 100
	}
	return r
}

func (r route) priority() int { return maxPriority - int(r.LocalPref) }

func (r route) count(as uint32) int {
	return len(slices.DeleteFunc(slices.Clone(r.Path), func(x uint32) bool { return x != as }))
}

// ignoresAllowOwnAS reports whether Calico ignores numAllowedLocalASNumbers of a neighbour.
func (s *set) ignoresAllowOwnAS(name string) bool {
	p := s.Peers[name]
	return neighbours[name].node && (p.Reverse || !p.ByAddress)
}

// loops reports whether Calico rejects the route because of its AS path.
func (s *set) loops(r route) bool {
	o := s.options(r.From)
	if s.ignoresAllowOwnAS(r.From) {
		o.AllowOwnAS = 0
	}
	return r.count(cmp.Or(o.LocalAS, nodeAS)) > o.AllowOwnAS
}

// imported returns false if the node rejects the route.
func (s *set) imported(r route) (learned, bool) {
	if _, present := s.Peers[r.From]; !present || s.loops(r) {
		return learned{}, false
	}
	out := learned{route: s.received(r)}
	for _, x := range s.rules(r.From, ruleList("import", r.Prefix)) {
		if x.matches(out.route, fmt.Sprint("eth", neighbours[r.From].link), s.external(r.From)) {
			out.apply(x)
			return out, out.accepted
		}
	}
	return out, true
}

func (l *learned) apply(x rule) {
	l.accepted = x.Action == "Accept"
	type operation struct {
		AddCommunity  struct{ Value string }
		PrependASPath struct{ Prefix []uint32 }
		SetPriority   struct{ Value int }
	}
	for _, o := range convert[[]operation](x.Operations) {
		l.Path = slices.Concat(o.PrependASPath.Prefix, l.Path)
		if o.AddCommunity.Value != "" {
			l.Communities = slices.Concat(l.Communities, []string{o.AddCommunity.Value})
		}
		if o.SetPriority.Value != 0 {
			l.LocalPref = uint32(maxPriority - o.SetPriority.Value)
			l.setsPriority = true
		}
	}
}

// ruleList returns the key of a filter for the direction "import" or "export".
func ruleList(direction string, p netip.Prefix) string {
	if p.Addr().Is6() {
		return direction + "V6"
	}
	return direction + "V4"
}

// rules returns one list of all filters of a neighbour.
func (s *set) rules(name, list string) (out []rule) {
	for _, f := range s.options(name).Filters {
		out = append(out, s.Filters[f][list]...)
	}
	return out
}

// setsOwnPriority reports whether an export rule for an iBGP neighbour sets the priority of a route of the node.
func (s *set) setsOwnPriority(to string, p netip.Prefix) bool {
	own := learned{route: route{Prefix: p, LocalPref: uint32(maxPriority - s.priority(p.Addr().Is6()))}}
	link := "lo"
	if slices.Contains(s.Pods, pod{Addr: p.Addr(), Borrowed: true}) {
		link = "cali0"
	}
	for _, x := range s.rules(to, ruleList("export", p)) {
		if x.Source == "" && x.matches(own.route, link, false) {
			own.apply(x)
			break
		}
	}
	return own.setsPriority
}

// exportSetsPriority reports whether an export rule for an iBGP neighbour sets the priority of a learned route.
func (s *set) exportSetsPriority(to string, l learned) bool {
	out := learned{route: l.route}
	for _, x := range s.rules(to, ruleList("export", l.Prefix)) {
		if x.matches(l.route, fmt.Sprint("eth", neighbours[l.From].link), false) {
			out.apply(x)
			break
		}
	}
	return out.setsPriority
}

// matches evaluates all conditions but the source.
func (x rule) matches(r route, link string, externalPeer bool) bool {
	onInterface, _ := path.Match(cmp.Or(x.Interface, "*"), link) // the patterns are valid
	hasCommunity := len(x.Communities.Values) == 0 || slices.Contains(r.Communities, x.Communities.Values[0])
	hasPath := slices.Equal(x.ASPathPrefix, r.Path[:min(len(x.ASPathPrefix), len(r.Path))])
	hasPeerType := x.PeerType == "" || (x.PeerType == "eBGP") == externalPeer
	hasPriority := x.Priority == 0 || x.Priority == r.priority()
	return x.matchesPrefix(r.Prefix) && onInterface && hasCommunity && hasPath && hasPeerType && hasPriority
}

func (x rule) matchesPrefix(p netip.Prefix) bool {
	equal := p == x.CIDR && len(x.PrefixLength) == 0
	in := within(p, x.CIDR) && x.PrefixLength["min"] <= p.Bits() && p.Bits() <= cmp.Or(x.PrefixLength["max"], 128)
	return map[string]bool{"": true, "Equal": equal, "NotEqual": !equal, "In": in, "NotIn": !in}[x.MatchOperator]
}

// best returns the preferred learned route of each prefix.
func (s *set) best() map[netip.Prefix]learned {
	out := map[netip.Prefix]learned{}
	for _, r := range s.Routes {
		l, ok := s.imported(r)
		other, second := out[r.Prefix]
		if ok && (!second || l.preferredTo(other.route)) {
			out[r.Prefix] = l
		}
	}
	return out
}

// preferredTo compares LLGR_STALE (RFC 9494, section 4.4), then LOCAL_PREF, then the length of the AS path.
func (r route) preferredTo(other route) bool {
	stale := slices.Contains(r.Communities, llgrStale)
	if stale != slices.Contains(other.Communities, llgrStale) {
		return !stale
	}
	if r.LocalPref != other.LocalPref {
		return r.LocalPref > other.LocalPref
	}
	return len(r.Path) < len(other.Path)
}

// Calico 3.32.1 advertises the longer path here.
func TestModelAvoidsStalePath(t *testing.T) {
	prefix := netip.MustParsePrefix("10.244.0.0/16")
	stale := route{From: "tor2", Prefix: prefix, Communities: []string{llgrStale}}
	longer := route{From: "ibgp1", Prefix: prefix, Path: []uint32{65300, 65300}, LocalPref: 100}
	for _, routes := range [][]route{{stale, longer}, {longer, stale}} {
		s := set{Peers: map[string]peer{"tor2": {}, "ibgp1": {}}, Routes: routes}
		if from := s.best()[prefix].From; from != longer.From {
			t.Errorf("the best path is from %q, want %q", from, longer.From)
		}
	}
}

// podRoutes returns the node's blocks and borrowed addresses.
func (s *set) podRoutes() (out []netip.Prefix) {
	for p, block := range s.blocks() {
		if p.Borrowed {
			block = hostRoute(p.Addr)
		}
		out = append(out, block)
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return out
}

func (s *set) serviceRanges() []serviceRange {
	return slices.Concat(s.Config.ClusterIPs, s.Config.ExternalIPs, s.Config.LoadBalancerIPs)
}

func inRanges(p netip.Prefix, ranges []serviceRange) bool {
	return slices.ContainsFunc(ranges, func(r serviceRange) bool { return within(p, r.CIDR) })
}

// advertisedRanges returns the Service ranges that the node originates.
func (s *set) advertisedRanges() []serviceRange {
	out := slices.Concat(s.Config.ClusterIPs, s.Config.ExternalIPs)
	if s.Config.Aggregation != "Disabled" {
		out = append(out, s.Config.LoadBalancerIPs...)
	}
	return slices.DeleteFunc(out, func(r serviceRange) bool { return s.Excluded || r.CIDR.IsSingleIP() })
}

// serviceAddresses returns the host routes of Services that Calico originates. The value is true if Causeway does
// too, where each address follows its own rule.
func (s *set) serviceAddresses() map[netip.Prefix]bool {
	out := map[netip.Prefix]bool{}
	c := s.Config
	for _, x := range s.Services {
		cluster, external, balancer := hostRoute(x.ClusterIP), hostRoute(x.ExternalIP), hostRoute(x.LoadBalancer)
		forExternal := slices.Contains(c.ExternalIPs, serviceRange{external})
		forBalancer := slices.Contains(c.LoadBalancerIPs, serviceRange{balancer}) || c.Aggregation == "Disabled"
		if s.Excluded || x.Local && !x.EndpointHere || !x.Local && !forExternal && !forBalancer {
			continue
		}
		if len(c.ClusterIPs) > 0 {
			out[cluster] = x.Local && inRanges(cluster, c.ClusterIPs)
		}
		if inRanges(external, c.ExternalIPs) {
			out[external] = x.Local || forExternal
		}
		if inRanges(balancer, c.LoadBalancerIPs) {
			out[balancer] = x.Local || forBalancer
		}
	}
	return out
}

// originated returns the prefixes that Calico originates, without the routes of the host.
func (s *set) originated() []netip.Prefix {
	out := s.podRoutes()
	for _, r := range s.advertisedRanges() {
		out = append(out, r.CIDR)
	}
	for p := range s.serviceAddresses() {
		out = append(out, p)
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return out
}

// inCluster reports whether the prefix is in a pool or a Service range.
func (s *set) inCluster(p netip.Prefix) bool {
	return s.poolOf(p).CIDR.IsValid() || inRanges(p, s.serviceRanges())
}

// prefixCommunities returns the communities that prefixAdvertisements give a prefix.
func (s *set) prefixCommunities(p netip.Prefix) (out []string) {
	c := s.Config
	if len(s.NodeConfig.PrefixAdvertisements) > 0 {
		c = s.NodeConfig
	}
	for _, a := range c.PrefixAdvertisements {
		for _, community := range a.Communities {
			if i := slices.IndexFunc(c.Communities, func(n namedCommunity) bool { return n.Name == community }); i >= 0 {
				community = c.Communities[i].Value
			}
			if within(p, a.CIDR) {
				out = append(out, strings.Replace(community, "0200:02", "200:2", 1))
			}
		}
	}
	return out
}
