package dataplane

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// ServiceRoutes returns a blackhole route for each advertised Service range, so that packets to unused addresses do not
// loop back to the router. It is for hosts without a service proxy, where the addresses in use have more specific
// routes. Hosts with a service proxy need felix/features/serviceguard instead: the kernel routes locally generated packets
// before DNAT, so the blackhole would drop them.
func ServiceRoutes(served []netip.Prefix) []model.Route {
	var out []model.Route
	for _, p := range served {
		out = append(out, model.Route{Prefix: p.Masked(), Type: model.RouteBlackhole})
	}
	return out
}

// Served returns the advertised Service ranges that each node handles locally. It omits a range that contains a node's
// address, for example when externalIPs are host addresses. Such a range is routed like any other network.
func Served(snap *model.Snapshot) []netip.Prefix {
	return slices.DeleteFunc(snap.BGP.Services.All(), func(p netip.Prefix) bool {
		return slices.ContainsFunc(snap.Nodes, func(n model.Node) bool { return p.Contains(n.IPv4.Addr()) || p.Contains(n.IPv6.Addr()) })
	})
}

// Reserved returns the parts of the Served ranges in which a packet that matches no Service may be dropped. It excludes
// pools with pods, so that a Service range that is too wide does not drop pod traffic.
func Reserved(snap *model.Snapshot) []netip.Prefix {
	var out []netip.Prefix
	for _, p := range Served(snap) {
		var pools []netip.Prefix
		for i := range snap.Pools {
			if snap.HasPods(&snap.Pools[i], p) {
				pools = append(pools, snap.Pools[i].CIDR)
			}
		}
		out = append(out, model.Without(p, pools)...)
	}
	return out
}

// Blackholed returns the Reserved ranges to pass to ServiceRoutes. It omits a range that is advertised only as host
// routes. Such a range attracts no packets for unused addresses, and another cluster may use those addresses.
func Blackholed(snap *model.Snapshot) []netip.Prefix {
	aggregates := snap.BGP.Services.Aggregates()
	return slices.DeleteFunc(Reserved(snap), func(p netip.Prefix) bool {
		return !p.IsSingleIP() && !slices.ContainsFunc(aggregates, func(r netip.Prefix) bool { return r.Bits() <= p.Bits() && r.Contains(p.Addr()) })
	})
}

// ServedAggregates returns the Reserved ranges that are advertised as a whole.
func ServedAggregates(snap *model.Snapshot) []netip.Prefix {
	aggregates := snap.BGP.Services.Aggregates()
	return slices.DeleteFunc(Reserved(snap), func(p netip.Prefix) bool { return !slices.Contains(aggregates, p) })
}
