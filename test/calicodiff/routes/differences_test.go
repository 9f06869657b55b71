package routes

import (
	"net/netip"
	"slices"
	"strings"
)

// difference is a deliberate difference from Calico. Any other difference fails the test.
type difference struct {
	name string
	// finding is a part of the finding that `takeover check` must report for a set with this difference.
	finding string
	// explain returns true if the difference accounts for the entry. It may instead make one attribute equal.
	explain func(e *entry) bool
}

// differences has the rows of docs/reference/bgp-differences.md, "Differences from Calico".
var differences = []difference{
	{"missing-filter", "names the BGPFilter", func(e *entry) bool {
		lacks := func(name string) bool {
			return slices.ContainsFunc(e.options(name).Filters, func(f string) bool { return e.Filters[f] == nil })
		}
		if e.learnedFrom(func(r route) bool { return lacks(r.From) }) {
			return e.onlyCalico() || len(e.learned()) > 1
		}
		return e.onlyCalico() && lacks(e.to)
	}},
	{"host-routes", "routes of the host", func(e *entry) bool {
		v6 := e.prefix.Addr().Is6()
		connected := e.prefix == onLink(v6, 1, 0) || e.prefix == onLink(v6, 2, 0)
		isPod := slices.Contains(e.Pods, pod{Addr: e.prefix.Addr()}) && e.prefix.IsSingleIP()
		return e.onlyCalico() && e.calico.accepted() && (connected || isPod)
	}},
	{"unexported-blocks", "despite disableBGPExport", func(e *entry) bool {
		if !e.podRoute() || !e.poolOf(e.prefix).DisableBGPExport {
			return false
		}
		// Without its own route, Causeway applies the filters to a learned route with the same prefix.
		return e.onlyCalico() && e.calico.accepted() || len(e.learned()) > 0 && e.causeway.accepted()
	}},
	{"service-addresses", "each address of a Service", func(e *entry) bool {
		if !e.serviceAddress() || e.calico == nil {
			return len(e.learned()) > 0 && e.serviceAddress() && e.calicoOriginatesMore()
		}
		return e.calicoOriginatesMore() && (e.onlyCalico() || len(e.learned()) > 0)
	}},
	{"matched-communities", "match the communities of prefixAdvertisements", func(e *entry) bool {
		return e.mayOriginate() && e.hasRule(e.to, "export", func(r rule) bool {
			return len(r.Communities.Values) > 0 && slices.Contains(e.prefixCommunities(), r.Communities.Values[0])
		})
	}},
	{"unknown-priority", "priority of routes from iBGP peers", func(e *entry) bool {
		byPriority := func(r rule) bool { return r.Priority != 0 }
		return e.learnedFrom(func(r route) bool {
			return !e.external(r.From) && (e.hasRule(r.From, "import", byPriority) || e.hasRule(e.to, "export", byPriority))
		})
	}},
	{"no-transit", "from one eBGP peer to another", func(e *entry) bool {
		return e.onlyCalico() && !e.calico.accepted() && e.external(e.to) && e.learnedFrom(func(r route) bool {
			// The path of a node's route is the node's AS, and more if the node has learned the route.
			return e.external(r.From) || neighbours[r.From].node && !neighbours[e.to].node && len(e.calico.Path) > 1
		})
	}},
	{"own-session", "has its own session", func(e *entry) bool {
		return e.onlyCalico() && e.Peers[e.to].AllNodes && e.external(e.to) &&
			e.learnedFrom(func(r route) bool { return neighbours[r.From].node && !r.ViaToR })
	}},
	{"from-nodes", "routes of the host", func(e *entry) bool {
		inCluster := e.poolOf(e.prefix).CIDR.IsValid() || e.inRanges(e.serviceRanges())
		return e.onlyCalico() && e.calico.accepted() && !inCluster && e.learnedFrom(func(r route) bool { return neighbours[r.From].node })
	}},
	{"local-as", "localASNumber", func(e *entry) bool {
		return (e.onlyCalico() || len(e.learned()) > 1) &&
			e.learnedFrom(func(r route) bool { return e.options(r.From).LocalAS != 0 && slices.Contains(r.Path, nodeAS) })
	}},
	{"selector-options", "Calico ignores numAllowedLocalASNumbers", func(e *entry) bool {
		return e.onlyCauseway() && e.learnedFrom(func(r route) bool {
			p := e.Peers[r.From]
			return neighbours[r.From].node && (p.Reverse || !p.ByAddress) && e.options(r.From).AllowOwnAS > 0 && slices.Contains(r.Path, nodeAS)
		})
	}},
	{"routes-to-nodes", "cover the nodes' addresses", func(e *entry) bool {
		return e.onlyCauseway() && !e.causeway.accepted() && neighbours[e.to].node && e.coversNodes()
	}},
	{"inside-blocks", "inside a node's own block", func(e *entry) bool {
		return e.onlyCauseway() && !e.causeway.accepted() && e.insideBlock() && len(e.learned()) > 0 && !e.poolOf(e.prefix).DisableBGPExport
	}},
	{"service-ranges", "range that it does not advertise itself", func(e *entry) bool {
		advertised := slices.Concat(e.Config.ClusterIPs, e.Config.ExternalIPs)
		if e.Config.Aggregation != "Disabled" {
			advertised = append(advertised, e.Config.LoadBalancerIPs...)
		}
		advertised = slices.DeleteFunc(advertised, func(r serviceRange) bool { return e.Excluded || r.CIDR.IsSingleIP() })
		return e.onlyCauseway() && !e.causeway.accepted() && len(e.learned()) > 0 &&
			e.inRanges(e.serviceRanges()) && !e.inRanges(advertised) && !e.poolOf(e.prefix).CIDR.IsValid()
	}},
	{"graceful-shutdown", "GRACEFUL_SHUTDOWN", func(e *entry) bool {
		leaving := e.learnedFrom(func(r route) bool {
			return e.external(r.From) && (slices.Contains(r.Communities, gracefulShutdown) ||
				e.hasRule(r.From, "import", func(x rule) bool { return strings.Contains(toJSON(x.Operations), gracefulShutdown) }))
		})
		if leaving && e.both() && e.causeway.LocalPref == 1 {
			e.causeway.LocalPref = e.calico.LocalPref
		}
		return leaving && len(e.learned()) > 1 && !e.equal()
	}},
	{"kept-communities", "keep the communities of prefixAdvertisements", func(e *entry) bool {
		if e.mayOriginate() && e.calico.accepted() && e.causeway.accepted() {
			e.causeway.Communities = slices.DeleteFunc(e.causeway.Communities, func(c string) bool {
				return slices.Contains(e.prefixCommunities(), c) && !slices.Contains(e.calico.Communities, c)
			})
		}
		return false
	}},
	{"local-pref", "LOCAL_PREF 100", func(e *entry) bool {
		if e.both() && e.mayOriginate() && e.causeway.LocalPref == 100 && int(e.calico.LocalPref) == maxPriority-e.priority(e.prefix.Addr().Is6()) {
			e.causeway.LocalPref = e.calico.LocalPref
		}
		return false
	}},
	{"next-hop", "original next hop", func(e *entry) bool {
		to := neighbours[e.to]
		if e.calico == nil || !e.external(e.to) || to.node || to.link != 1 || e.options(e.to).NextHopMode == "Self" {
			return false
		}
		keeps := func(hop netip.Addr) bool {
			return e.learnedFrom(func(r route) bool { return !e.external(r.From) && neighbours[r.From].link == 1 && r.nextHop() == hop })
		}
		if e.onlyCalico() { // the router drops a route through itself
			return keeps(to.addr(e.prefix.Addr().Is6()))
		}
		if keeps(e.causeway.NextHop) {
			e.causeway.NextHop = e.calico.NextHop
		}
		return false
	}},
	{"mesh-next-hop", "mesh between AS numbers", func(e *entry) bool {
		if e.both() && e.inMesh(e.to) && e.external(e.to) && e.learnedFrom(func(r route) bool { return r.nextHop() == e.calico.NextHop }) {
			e.causeway.NextHop = e.calico.NextHop
		}
		return false
	}},
	{"marks", "", func(e *entry) bool {
		if e.both() && neighbours[e.to].node {
			e.causeway.Communities = slices.DeleteFunc(e.causeway.Communities, func(c string) bool {
				return c == "4294967295:1:0" || strings.HasPrefix(c, "4294967295:2:")
			})
		}
		return false
	}},
}

// calicoOriginatesMore reports whether Calico can advertise a Service address for the sake of another one. It does so
// for a cluster IP outside the ranges, and for all addresses of a Service with the traffic policy Cluster.
func (e *entry) calicoOriginatesMore() bool {
	return !e.Excluded && slices.ContainsFunc(e.Services, func(x service) bool {
		a := e.prefix.Addr()
		switch {
		case a == x.ClusterIP && !e.inRanges(e.Config.ClusterIPs):
			return true
		case x.Local || slices.Contains(e.serviceRanges(), serviceRange{e.prefix}):
			return false
		}
		return a == x.ClusterIP || a == x.ExternalIP || a == x.LoadBalancer && e.Config.Aggregation != "Disabled"
	})
}
