package bgp

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// External reports whether the peer is an eBGP router outside the cluster. This node re-advertises another node's
// routes to such a peer only if that node has no session with it.
func (p *Peer) External() bool { return p.Node == "" && !p.IBGP() }

// direct returns, for each external peer of this node, the other nodes that have their own session with it.
func (b *builder) direct() []Direct {
	var out []Direct
	for _, p := range b.sessions {
		if !p.External() {
			continue
		}
		d := Direct{Peer: p.Addr}
		with := b.peeringWith(p.Addr)
		for i := range b.Snapshot.Nodes {
			if n := &b.Snapshot.Nodes[i]; n.Name != b.self.Name && with(n) {
				d.Nodes = append(d.Nodes, addresses(n)...)
			}
		}
		if len(d.Nodes) > 0 {
			slices.SortFunc(d.Nodes, netip.Addr.Compare)
			out = append(out, d)
		}
	}
	slices.SortFunc(out, func(x, y Direct) int { return x.Peer.Compare(y.Peer) })
	return out
}

// peeringWith returns a function that reports whether a BGPPeer gives a node a session with router. BGPPeers with a
// link-local address are ignored, because the same address may be a different router on another node's link.
func (b *builder) peeringWith(router netip.Addr) func(*model.Node) bool {
	var resources []*model.BGPPeer
	for i := range b.peers {
		if r := &b.peers[i]; r.PeerIP.Unmap() == router && router.Zone() == "" {
			resources = append(resources, r)
		}
	}
	elsewhere := b.peeringWithGateways(router)
	for _, s := range b.Snapshot.BGP.Elsewhere {
		if s.Router == router {
			elsewhere[s.Node] = true
		}
	}
	return func(n *model.Node) bool {
		return elsewhere[n.Name] || slices.ContainsFunc(resources, func(r *model.BGPPeer) bool { return r.AppliesTo(n) })
	}
}

// subnets returns the subnets of this node's addresses. It omits addresses that the datastore has as /32 or /128.
func (b *builder) subnets() []netip.Prefix {
	var out []netip.Prefix
	for _, p := range []netip.Prefix{b.self.IPv4, b.self.IPv6} {
		if p.IsValid() && !p.IsSingleIP() {
			out = append(out, p.Masked())
		}
	}
	return out
}
