package model

import (
	"net/netip"
	"slices"
)

// Covers reports whether inner is outer or a part of it.
func Covers(outer, inner netip.Prefix) bool {
	return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
}

// routedPodCIDRs returns the podCIDRs that this node advertises and blackholes in place of the blocks inside them.
// It omits a podCIDR that overlaps a node's subnet, because the blackhole could hide hosts.
func (s *Snapshot) routedPodCIDRs(self string) (out []netip.Prefix) {
	for i := range s.Pools {
		p := &s.Pools[i]
		switch {
		case !p.PodCIDR.IsValid():
		case p.PodCIDR.Bits() == p.BlockSize: // the block has the same route, and may still be another node's
		case p.Disabled && !slices.ContainsFunc(s.Blocks, func(b Block) bool { return b.Node == self && Covers(p.PodCIDR, b.CIDR) }):
		case slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.IPv4.Overlaps(p.PodCIDR) || n.IPv6.Overlaps(p.PodCIDR) }):
		default:
			out = append(out, p.PodCIDR)
		}
	}
	return out
}

// WithPodCIDRs adds this node's podCIDRs to its prefixes, and removes the prefixes inside them. A borrowed address
// stays, because the lender's block is more specific than the podCIDR.
func (s *Snapshot) WithPodCIDRs(self string, prefixes []netip.Prefix) []netip.Prefix {
	podCIDRs := s.routedPodCIDRs(self)
	if len(podCIDRs) == 0 {
		return prefixes
	}
	return append(slices.DeleteFunc(slices.Clone(prefixes), func(p netip.Prefix) bool {
		return slices.ContainsFunc(podCIDRs, func(cidr netip.Prefix) bool { return Covers(cidr, p) }) &&
			!slices.ContainsFunc(s.Blocks, func(b Block) bool { return b.Node != self && Covers(b.CIDR, p) })
	}), podCIDRs...)
}
