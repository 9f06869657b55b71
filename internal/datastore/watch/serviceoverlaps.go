package watch

import (
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// serviceOverlaps reports Service ranges of the BGPConfiguration o that overlap addresses with another use. Such a
// range stays advertised, because its Services may be in use.
func (b *builder) serviceOverlaps(o Sourced) {
	r := &b.s.BGP.Services
	for _, list := range []struct {
		field   string
		ranges  []netip.Prefix
		cluster bool
	}{{"serviceClusterIPs", r.ClusterIPs, true}, {"serviceExternalIPs", r.ExternalIPs, false}, {"serviceLoadBalancerIPs", r.LoadBalancerIPs, false}} {
		for i, p := range list.ranges {
			for _, overlap := range b.overlapsOf(p, list.cluster) {
				b.problem(o, true, fmt.Sprintf(".spec.%s[%d].cidr", list.field, i), "is %q, which %s; the range is still advertised; change one of the two", p, overlap)
			}
		}
	}
}

// overlapsOf describes the conflicts of one range. External and load balancer IPs may share a range, and may be
// addresses of nodes. Cluster IPs may not.
func (b *builder) overlapsOf(p netip.Prefix, cluster bool) (out []string) {
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	for i := range b.s.Pools {
		switch pool := &b.s.Pools[i]; {
		case b.s.HasPods(pool, p):
			add("overlaps %q of IPPool %s, so a pod and a Service can get the same address", pool.CIDR, pool.Name)
		case cluster && pool.Allows(model.UseLoadBalancer) && pool.CIDR.Overlaps(p):
			add("overlaps %q of IPPool %s, so two Services can get the same address", pool.CIDR, pool.Name)
		}
	}
	for i, q := range b.s.BGP.Services.ClusterIPs {
		if !cluster && q.Overlaps(p) {
			add("overlaps %q of .spec.serviceClusterIPs[%d], so two Services can get the same address", q, i)
		}
	}
	for i := range b.s.Nodes {
		for _, n := range []netip.Prefix{b.s.Nodes[i].IPv4, b.s.Nodes[i].IPv6} {
			switch {
			case cluster && n.IsValid() && n.Overlaps(p):
				add("overlaps the subnet %s of Node %s, so a Service can get the address of a host", n.Masked(), b.s.Nodes[i].Name)
				return out // one node is enough
			case p.Contains(n.Addr()):
				return out // the range covers a host network, so BGP peers in it are expected
			}
		}
	}
	for _, o := range b.peerObjects {
		if addr := o.value.(bgpPeer).PeerIP; p.Contains(addr) {
			add("contains the address %s of BGPPeer %s", addr, o.Key.Name)
		}
	}
	return out
}
