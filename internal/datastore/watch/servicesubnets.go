package watch

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Hosts resolve the addresses of their own subnet by ARP or NDP, and no node replies for a Service's address. A BGP
// route to such an address therefore serves only the clients behind the router.

// poolsInSubnets reports the LoadBalancer pools that overlap a node's subnet.
func (b *builder) poolsInSubnets() {
	for _, o := range b.poolObjects {
		pool := o.value.(model.Pool)
		if assignsToServices(pool) {
			b.reportSubnet(o, ".spec.cidr", pool.CIDR)
		}
	}
}

// rangesInSubnets reports the ranges of external and LoadBalancer addresses of the BGPConfiguration o that overlap a
// node's subnet.
func (b *builder) rangesInSubnets(o Sourced) {
	ranges := &b.s.BGP.Services
	for i, p := range ranges.ExternalIPs {
		// Such a range is meant for external IPs that are the nodes' own addresses.
		if b.containsNode(p) {
			continue
		}
		b.reportSubnet(o, fmt.Sprintf(".spec.serviceExternalIPs[%d].cidr", i), p)
	}
	for i, p := range ranges.LoadBalancerIPs {
		// The pools have the addresses of this range that Services get, and poolsInSubnets reports them.
		hasPool := slices.ContainsFunc(b.s.Pools, func(pool model.Pool) bool { return assignsToServices(pool) && pool.CIDR.Overlaps(p) })
		if hasPool || p.IsSingleIP() && b.containsNode(p) {
			continue
		}
		b.reportSubnet(o, fmt.Sprintf(".spec.serviceLoadBalancerIPs[%d].cidr", i), p)
	}
}

func assignsToServices(pool model.Pool) bool {
	return pool.Allows(model.UseLoadBalancer) && !pool.Disabled
}

func (b *builder) containsNode(p netip.Prefix) bool {
	return slices.ContainsFunc(b.s.Nodes, func(n model.Node) bool { return p.Contains(n.IPv4.Addr()) || p.Contains(n.IPv6.Addr()) })
}

// reportSubnet reports the first subnet of a node that p overlaps.
func (b *builder) reportSubnet(o Sourced, field string, p netip.Prefix) {
	for i := range b.s.Nodes {
		node := &b.s.Nodes[i]
		for _, subnet := range [...]netip.Prefix{node.IPv4, node.IPv6} {
			if subnet.Overlaps(p) {
				b.problem(o, true, field, "is %q, which overlaps the subnet %s of Node %s; hosts of that subnet cannot reach Services in the overlap, "+
					"because Causeway has no layer 2 mode (ARP, NDP); use a range outside the subnet, or remove this one and use MetalLB in layer 2 mode",
					p, subnet.Masked(), node.Name)
				return
			}
		}
	}
}
