package routes

import (
	"net/netip"
	"slices"
)

// facts is a set with Calico's recorded routes, and with the origin of each prefix.
type facts struct {
	*set
	calico     view
	originated []netip.Prefix
	addresses  map[netip.Prefix]bool    // of set.serviceAddresses
	best       map[netip.Prefix]learned // without the originated prefixes
}

func newFacts(s *set, calico view) *facts {
	f := &facts{set: s, calico: calico, originated: s.originated(), addresses: s.serviceAddresses(), best: s.best()}
	for _, p := range f.originated {
		delete(f.best, p)
	}
	return f
}

// entry is one route that a neighbour must have.
type entry struct {
	*facts
	to     string
	prefix netip.Prefix
	source learned     // the zero value unless the node has learned the route
	want   *attributes // at first Calico's; nil if the neighbour must not have the route
}

// adjustment is a deliberate difference that no other input avoids for all neighbours. apply changes Calico's route
// to the one that the documentation promises.
type adjustment struct {
	name    string
	finding string // a part of the finding that `takeover check` must report if a route changes
	apply   func(e *entry)
}

// withheld makes an adjustment that forbids some of Calico's routes.
func withheld(match func(e *entry) bool) func(*entry) {
	return func(e *entry) {
		if match(e) {
			e.want = nil
		}
	}
}

var adjustments = []adjustment{
	{"host-routes", "routes of the host", withheld(func(e *entry) bool {
		v6 := e.prefix.Addr().Is6()
		connected := e.prefix == onLink(v6, 1, 0).Masked() || e.prefix == onLink(v6, 2, 0).Masked()
		return connected || slices.Contains(e.Pods, pod{Addr: e.prefix.Addr()}) && e.prefix.IsSingleIP()
	})},
	{"unexported-blocks", "despite disableBGPExport", withheld(func(e *entry) bool { return e.unexported(e.prefix) })},
	{"service-addresses", "each address of a Service", withheld(func(e *entry) bool { return e.onlyCalicoOriginates(e.prefix) })},
	{"no-transit", "from one eBGP peer to another", withheld(func(e *entry) bool {
		return e.isLearned() && !e.want.accepted() && e.isTransit(e.to, e.source)
	})},
	{"own-session", "has its own session", withheld(func(e *entry) bool {
		return e.fromNode() && !e.source.ViaToR && e.Peers[e.to].AllNodes && e.external(e.to)
	})},
	{"from-nodes", "routes of the host", withheld(func(e *entry) bool {
		return e.inMesh(e.source.From) && e.refusedFromNode(e.source)
	})},
	{"graceful-shutdown", "GRACEFUL_SHUTDOWN", func(e *entry) {
		if e.leaving(e.source) && e.want.LocalPref == e.source.LocalPref && !e.exportSetsPriority(e.to, e.source) {
			e.want.LocalPref = 1
		}
	}},
	{"kept-communities", "keep the communities of prefixAdvertisements", func(e *entry) {
		if !e.isLearned() && e.want.accepted() {
			e.want.add(e.prefixCommunities(e.prefix)...)
		}
	}},
	{"local-pref", "LOCAL_PREF 100", func(e *entry) {
		if !e.isLearned() && !e.external(e.to) && !e.setsOwnPriority(e.to, e.prefix) {
			e.want.LocalPref = 100
		}
	}},
	{"next-hop", "original next hop", func(e *entry) {
		to := neighbours[e.to]
		onSubnet := e.external(e.to) && !to.node && to.link == 1 && e.options(e.to).NextHopMode != "Self"
		if !onSubnet || !e.isLearned() || e.external(e.source.From) || neighbours[e.source.From].link != 1 {
			return
		}
		e.want.NextHop = e.source.nextHop()
		if e.source.ViaToR { // the router drops a route through itself
			e.want = nil
		}
	}},
	{"mesh-next-hop", "mesh between AS numbers", func(e *entry) {
		if e.inMesh(e.to) && e.external(e.to) {
			e.want.NextHop = onLink(e.prefix.Addr().Is6(), 1, nodeHost).Addr()
		}
	}},
}

func (e *entry) isLearned() bool { return e.source.From != "" }
func (e *entry) fromNode() bool  { return neighbours[e.source.From].node }

// isTransit reports whether the route would pass from an eBGP peer to an eBGP peer, also through another node.
func (f *facts) isTransit(to string, l learned) bool {
	return f.external(to) && (f.external(l.From) || neighbours[l.From].node && !neighbours[to].node && len(l.Path) > 0)
}

// leaving reports whether Causeway lowers the route's LOCAL_PREF (RFC 8326).
func (f *facts) leaving(l learned) bool {
	return l.From != "" && f.external(l.From) && slices.Contains(l.Communities, gracefulShutdown)
}

func (f *facts) unexported(p netip.Prefix) bool {
	return slices.Contains(f.podRoutes(), p) && f.poolOf(p).DisableBGPExport
}

// acceptedByRule reports whether a neighbour has an export rule with Accept for the prefix.
func (f *facts) acceptedByRule(p netip.Prefix) bool {
	return slices.ContainsFunc(f.peerNames(), func(name string) bool {
		return slices.ContainsFunc(f.rules(name, ruleList("export", p)), func(x rule) bool { return x.Action == "Accept" && x.matchesPrefix(p) })
	})
}

func (f *facts) onlyCalicoOriginates(p netip.Prefix) bool {
	causeway, calico := f.addresses[p]
	return calico && !causeway
}

func overlapsNodes(p netip.Prefix) bool { return p.Overlaps(onLink(p.Addr().Is6(), 1, nodeHost)) }

// refusedFromNode reports whether only Calico imports the route. Of the routes outside the cluster's ranges, Causeway's
// nodes accept from each other only those that lead to nodes through a router.
func (f *facts) refusedFromNode(l learned) bool {
	_, hasToR := f.Peers["tor1"]
	throughRouter := overlapsNodes(l.Prefix) && l.ViaToR && hasToR
	return neighbours[l.From].node && !l.accepted && !f.inCluster(l.Prefix) && !throughRouter
}

// The following three match the learned routes that only Causeway advertises if no export rule decides.

func (f *facts) coversNodes(to string, l learned) bool {
	return neighbours[to].node && overlapsNodes(l.Prefix)
}

// Calico also advertises a route inside a block if its priority is higher than normal, as for a migrated virtual machine.
func (f *facts) insideBlock(_ string, l learned) bool {
	if l.priority() < f.priority(l.Prefix.Addr().Is6()) {
		return false
	}
	inside := func(block netip.Prefix) bool { return within(l.Prefix, block) }
	return slices.ContainsFunc(f.podRoutes(), inside) && !f.poolOf(l.Prefix).DisableBGPExport
}

func (f *facts) inOtherRange(_ string, l learned) bool {
	advertised := f.advertisedRanges()
	if f.Reflector {
		advertised = append(advertised, f.Config.LoadBalancerIPs...)
	}
	return inRanges(l.Prefix, f.serviceRanges()) && !inRanges(l.Prefix, advertised) && !f.poolOf(l.Prefix).CIDR.IsValid()
}

// addedInMesh reports whether a neighbour in the mesh, which has no filter, gets a route that Calico does not advertise.
func (f *facts) addedInMesh(to string, l learned) bool {
	if !f.inMesh(to) || !f.coversNodes(to, l) && !f.insideBlock(to, l) && !f.inOtherRange(to, l) {
		return false
	}
	has := func(community string) bool { return slices.Contains(l.Communities, community) }
	switch {
	case f.refusedFromNode(l):
		return false
	case l.From == to || has(noAdvertise) || has(llgrStale) || slices.Contains(l.Path, neighbours[to].as):
		return false
	case f.external(to):
		return !f.isTransit(to, l) && !has(noExport) && !has(noExportSubconfed)
	}
	return f.external(l.From)
}
