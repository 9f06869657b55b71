package dataplane

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// OutgoingNAT decides what leaves a node under another source, for one family: connections
// from the networks of pools with natOutgoing to anything outside all pools, and with
// natOutgoingExclusions IPPoolsAndHostIPs outside the nodes' addresses, too.
//
// As in Calico every pool of pods or tunnels counts as a destination, also a disabled one: its
// pods live on. A pool for load balancers alone is neither source nor destination (since
// projectcalico/calico#12769): its addresses may be another cluster's, which knows no way back
// to the pods. Sources are pools and not the addresses of this node's pods, so that no pod
// starts to send before its address is among them.
func OutgoingNAT(snap *model.Snapshot, v6 bool) model.OutgoingNAT {
	var out model.OutgoingNAT
	for i := range snap.Pools {
		p := &snap.Pools[i]
		if p.CIDR.Addr().Is6() != v6 || len(p.AllowedUses) == 1 && p.Allows(model.UseLoadBalancer) {
			continue
		}
		out.Exempt = append(out.Exempt, p.CIDR)
		if p.NATOutgoing {
			out.Sources = append(out.Sources, p.CIDR)
		}
		// Calico does not track packets to the VXLAN port, so it never translates them (felix/rules/static.go).
		if t, mode := encapsulation(p, &snap.Felix); t != model.TunnelIPIP && mode != model.EncapNever {
			out.VXLANPort = uint16(cmp.Or(snap.Felix.VXLANPort, model.DefaultVXLANPort))
		}
	}
	if len(out.Sources) == 0 {
		return model.OutgoingNAT{}
	}
	if snap.Felix.NATExcludesHosts {
		for i := range snap.Nodes {
			p := snap.Nodes[i].IPv4
			if v6 {
				p = snap.Nodes[i].IPv6
			}
			if a := p.Addr(); a.IsValid() {
				out.Exempt = append(out.Exempt, netip.PrefixFrom(a, a.BitLen()))
			}
		}
		// Calico counts externalNodesList as hosts, in IPv4 only (felix/dataplane/linux/ipset_hosts_mgr.go).
		for _, p := range snap.Felix.ExternalNodes {
			if !v6 && p.Addr().Is4() {
				out.Exempt = append(out.Exempt, p)
			}
		}
	}
	out.Sources, out.Exempt = aggregate(out.Sources), aggregate(out.Exempt)
	out.Ports, out.Interface = snap.Felix.NATPorts, snap.Felix.NATInterface
	if a := snap.Felix.NATOutgoingAddress; a.IsValid() && a.Is6() == v6 {
		out.Address = a
	}
	return out
}

// ForeignNATAddress returns the natOutgoingAddress if a pool uses it and its replies may not reach this node, and
// otherwise the zero Addr. isLocal reports whether the node has an address.
func ForeignNATAddress(snap *model.Snapshot, isLocal func(netip.Addr) bool) netip.Addr {
	addr := snap.Felix.NATOutgoingAddress
	if !addr.IsValid() || !OutgoingNAT(snap, addr.Is6()).Address.IsValid() {
		return netip.Addr{}
	}
	mayBeAdvertised := slices.ContainsFunc(snap.BGP.Services.All(), func(p netip.Prefix) bool { return p.Contains(addr) })
	if mayBeAdvertised || isLocal(addr) {
		return netip.Addr{}
	}
	return addr
}

// RemedyNATAddress is the remedy for a ForeignNATAddress.
const RemedyNATAddress = "set one of the node's addresses in the FelixConfiguration node.NAME; if the address is meant for this node, add it to the loopback"

// aggregate covers exactly the addresses of ps with as few prefixes as can be, sorted.
func aggregate(ps []netip.Prefix) []netip.Prefix {
	slices.SortFunc(ps, func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
	})
	// No two of out overlap or can be joined. Sorted as ps are, the next one is inside the
	// last of out, or behind it.
	var out []netip.Prefix
	for _, p := range ps {
		if n := len(out); n > 0 && out[n-1].Contains(p.Addr()) {
			continue
		}
		out = append(out, p)
		for n := len(out); n > 1 && p.Bits() > 0; n = len(out) {
			whole := netip.PrefixFrom(p.Addr(), p.Bits()-1).Masked()
			if last := out[n-2]; last.Bits() != p.Bits() || last.Addr() != whole.Addr() {
				break
			}
			p = whole
			out = append(out[:n-2], p)
		}
	}
	return out
}
