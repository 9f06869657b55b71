package bgp

import (
	"cmp"
	"net/netip"
	"slices"
)

// exchange computes which routes nodes may advertise to each other in addition to their own blocks.
func (b *builder) exchange() *Exchange {
	e := &Exchange{}
	for _, p := range b.Snapshot.Pools {
		e.Inside = append(e.Inside, p.CIDR)
		if p.DisableBGPExport {
			e.Unexported = append(e.Unexported, p.CIDR)
		}
	}
	slices.SortFunc(e.Unexported, ComparePrefix)
	e.Inside = slices.Concat(e.Inside, b.Known, b.Snapshot.BGP.PassOn)
	slices.SortFunc(e.Inside, ComparePrefix)
	e.Inside = slices.Compact(e.Inside)

	toward := map[Range]struct{}{}
	var last [2]netip.Prefix // by family; most nodes are in the subnet of the previous one
	for i := range b.Snapshot.Nodes {
		n := &b.Snapshot.Nodes[i]
		for f, p := range []netip.Prefix{n.IPv4, n.IPv6} {
			if !p.IsValid() || p.Masked() == last[f] {
				continue
			}
			last[f] = p.Masked()
			// Match the node's subnet and all prefixes inside it. Also match each covering prefix up to the default
			// route, because routers aggregate.
			r := Range{p.Masked(), p.Addr().BitLen()}
			for bits := p.Bits(); ; {
				if _, done := toward[r]; done {
					break // all shorter prefixes were added with it
				}
				toward[r] = struct{}{}
				if bits--; bits < 0 {
					break
				}
				r = Range{netip.PrefixFrom(p.Addr(), bits).Masked(), bits}
			}
		}
	}
	for r := range toward {
		e.Toward = append(e.Toward, r)
	}
	slices.SortFunc(e.Toward, func(x, y Range) int { return cmp.Or(ComparePrefix(x.Prefix, y.Prefix), cmp.Compare(x.Max, y.Max)) })

	e.Routers = slices.Clone(b.Snapshot.BGP.Routers)
	for i := range b.Snapshot.Peers {
		e.Routers = append(e.Routers, b.Snapshot.Peers[i].PeerIP)
	}
	e.Routers = slices.DeleteFunc(e.Routers, func(a netip.Addr) bool { return !a.IsValid() || b.nodeAt(a) != nil })
	slices.SortFunc(e.Routers, netip.Addr.Compare)
	e.Routers = slices.Compact(e.Routers)
	return e
}
