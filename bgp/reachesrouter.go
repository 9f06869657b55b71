package bgp

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// ReachesRouter reports whether some router can receive the node's routes with the node as their next hop: by its own
// session, or from another node that keeps the next hop. Like Uncarried it reads only the configuration.
func ReachesRouter(snap *model.Snapshot, node string, s *Speaker) bool {
	self := snap.Node(node)
	if self == nil || s == nil || len(s.Awaited) > 0 || snap.BGP.Unknown || len(snap.BGP.Locked) > 0 {
		return true // other problems report these
	}
	onSubnet := func(router netip.Addr) bool { return self.IPv4.Contains(router) || self.IPv6.Contains(router) }
	ownSession := func(p Peer) bool { return p.Node == "" && p.Workload == "" }
	keepsNextHop := func(r model.BGPPeer) bool {
		internal := r.PeerIP.IsValid() && r.ASN == s.ASN
		return r.NextHopMode == model.NextHopKeep || r.NextHopMode != model.NextHopSelf && (internal || onSubnet(r.PeerIP))
	}
	return slices.ContainsFunc(s.Peers, ownSession) || slices.ContainsFunc(snap.Peers, keepsNextHop) ||
		slices.ContainsFunc(snap.BGP.Elsewhere, func(x model.RouterSession) bool { return onSubnet(x.Router) })
}
