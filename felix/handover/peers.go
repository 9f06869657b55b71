package handover

import (
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// peers are the next hops through which Calico's BIRD installs routes.
type peers struct {
	addresses map[netip.Addr]bool
	links     map[int]bool // that have an IPv6 peer in their subnet, by ifindex
}

// has reports whether a next hop is a BGP peer. BIRD prefers the link-local address of a connected IPv6 peer.
func (p *peers) has(h *netlink.NexthopInfo) bool {
	via := toAddr(h.Gw)
	return p.addresses[via] || via.Is6() && via.IsLinkLocalUnicast() && p.links[h.LinkIndex]
}

// peersOf returns this node's BGP peers, or nil if Calico runs no BIRD.
func peersOf(cfg Config, k *kernel) *peers {
	if cfg.Calico.NoBGP {
		return nil
	}
	snap, out := cfg.Snapshot, &peers{addresses: map[netip.Addr]bool{}, links: map[int]bool{}}
	var labels map[string]string
	if n := snap.Node(cfg.Node); n != nil {
		labels = n.Labels
	}
	for i := range snap.Peers {
		if p := &snap.Peers[i]; (p.Node == "" || p.Node == cfg.Node) && (p.NodeSelector == nil || p.NodeSelector.Matches(labels)) {
			out.addresses[p.PeerIP] = true
		}
	}
	for i := range snap.Nodes {
		if n := &snap.Nodes[i]; n.Name != cfg.Node {
			out.addresses[n.IPv4.Addr()], out.addresses[n.IPv6.Addr()] = true, true
		}
	}
	for _, a := range snap.BGP.Routers { // peers whose password is missing
		out.addresses[a] = true
	}
	delete(out.addresses, netip.Addr{})
	for _, r := range k.routes {
		if r.Protocol != unix.RTPROT_KERNEL || !r.prefix.Addr().Is6() || r.prefix.Addr().IsLinkLocalUnicast() {
			continue
		}
		for a := range out.addresses {
			out.links[r.LinkIndex] = out.links[r.LinkIndex] || r.prefix.Contains(a)
		}
	}
	return out
}
