package bgp

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// HostRouted reports whether the configuration lets a node's pod be reached at an address outside the node's blocks.
// The state of the sessions does not count, so that an outage changes no address.
//
// If the block is owned, one accepted route is enough: the owner attracts the remaining packets and forwards them.
// Otherwise each peer that gets blocks must get the host route too.
func HostRouted(snap *model.Snapshot, node string, addr netip.Addr, owned bool) bool {
	b := builder{Input: Input{Snapshot: snap, Node: node}, self: snap.Node(node)}
	host := netip.PrefixFrom(addr, addr.BitLen())
	pool := b.pool(host)
	if b.self == nil || pool == nil || pool.ExternalHostRoutes {
		return true
	}
	some := pool.HasVXLANMode() && !snap.Felix.VXLANOff // its routes come from the IPAMBlocks
	if pool.DisableBGPExport {
		return some
	}
	block := netip.PrefixFrom(addr, pool.BlockSize).Masked()
	all := true
	for _, p := range b.configuredPeers() {
		switch {
		case b.exchanges(&p, host, PodLink):
			some = true
		case b.exchanges(&p, block, ""):
			all = false
		}
	}
	return some && (owned || all)
}

// configuredPeers returns one Peer for the mesh and for each BGPPeer of this node, with the fields that filters read.
func (b *builder) configuredPeers() (out []Peer) {
	own := b.asn(b.self)
	if cfg := &b.Snapshot.BGP; cfg.Mesh {
		out = append(out, Peer{ASN: own, LocalASN: own, Filters: strings.Join(cfg.MeshFilters, ",")})
	}
	for i := range b.Snapshot.Peers {
		r := &b.Snapshot.Peers[i]
		selected := r.PeerSelector != nil && r.ReversePeering && r.PeerSelector.Matches(b.self.Labels)
		if r.WorkloadSelector != nil || !r.AppliesTo(b.self) && !selected {
			continue
		}
		p := Peer{ASN: r.ASN, LocalASN: cmp.Or(r.LocalASN, own), Filters: strings.Join(r.Filters, ",")}
		if r.PeerSelector != nil {
			p.ASN = own
		}
		out = append(out, p)
	}
	return out
}

// exchanges reports whether a session's filters export an own route, and import it on a node with the same filters.
func (b *builder) exchanges(p *Peer, prefix netip.Prefix, link string) bool {
	s := Speaker{Filters: b.Snapshot.Filters}
	route := Route{Prefix: prefix, Link: link, Communities: b.described(Advert{Prefix: prefix}).Communities, Priority: b.Snapshot.BGP.RoutePriority4}
	if prefix.Addr().Is6() {
		route.Priority = b.Snapshot.BGP.RoutePriority6
	}
	if !p.IBGP() {
		route.ASPath = []uint32{p.LocalASN}
	}
	exported := s.Decide(p, true, route)
	received := exported.Route
	received.Link = ""
	received.Origin = Internal
	if !p.IBGP() {
		received.Origin = External
		received.Priority = ExternalPriority
		received.ASPath = slices.Concat([]uint32{p.ASN}, received.ASPath)
	}
	return exported.Accept && s.Decide(p, false, received).Accept
}
