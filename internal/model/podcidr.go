package model

import (
	"net/netip"
	"slices"
)

// AnnotationUsePodCIDR on an IPPool sets Pool.UsePodCIDR.
const AnnotationUsePodCIDR = "causeway-net.github.io/use-pod-cidr"

// Covers reports whether inner is outer or a part of it.
func Covers(outer, inner netip.Prefix) bool {
	return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
}

// routedPodCIDRs returns the podCIDRs that this node advertises and blackholes in place of the blocks inside them.
// It omits a podCIDR that overlaps a node's subnet, because the blackhole could hide hosts. local are the node's prefixes.
func (s *Snapshot) routedPodCIDRs(self string, local []netip.Prefix) (out []netip.Prefix) {
	for i := range s.Pools {
		p := &s.Pools[i]
		switch {
		case !p.PodCIDR.IsValid():
		case p.PodCIDR.Bits() == p.BlockSize && !s.usesWithoutBlock(self, p.PodCIDR, local): // the block has the same route
		case p.Disabled && !slices.ContainsFunc(s.Blocks, func(b Block) bool { return b.Node == self && Covers(p.PodCIDR, b.CIDR) }):
		case slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.IPv4.Overlaps(p.PodCIDR) || n.IPv6.Overlaps(p.PodCIDR) }):
		default:
			out = append(out, p.PodCIDR)
		}
	}
	return out
}

// usesWithoutBlock reports whether this node has an address in a podCIDR that has no block, as after the takeover from
// host-local. An unused podCIDR may still be the block of another node.
func (s *Snapshot) usesWithoutBlock(self string, podCIDR netip.Prefix, local []netip.Prefix) bool {
	if slices.ContainsFunc(s.Blocks, func(b Block) bool { return b.CIDR == podCIDR }) {
		return false
	}
	node := s.Node(self)
	return slices.ContainsFunc(local, func(p netip.Prefix) bool { return Covers(podCIDR, p) }) ||
		node != nil && podCIDR.Contains(node.Tunnels[TunnelIPIP].Addr)
}

// WithPodCIDRs adds this node's podCIDRs to its prefixes, and removes the prefixes inside them. A borrowed address
// stays, because the lender's block is more specific than the podCIDR.
func (s *Snapshot) WithPodCIDRs(self string, prefixes []netip.Prefix) []netip.Prefix {
	podCIDRs := s.routedPodCIDRs(self, prefixes)
	if len(podCIDRs) == 0 {
		return prefixes
	}
	return append(slices.DeleteFunc(slices.Clone(prefixes), func(p netip.Prefix) bool {
		return slices.ContainsFunc(podCIDRs, func(cidr netip.Prefix) bool { return Covers(cidr, p) }) &&
			!slices.ContainsFunc(s.Blocks, func(b Block) bool { return b.Node != self && Covers(b.CIDR, p) })
	}), podCIDRs...)
}
