package dataplane

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// AsymmetricPath is IPv4 traffic from pods of other nodes that arrives without encapsulation, while its replies use a
// tunnel. The destination's pool selects the encapsulation of each direction.
type AsymmetricPath struct {
	From   *model.Pool
	Tunnel model.Tunnel // of the replies
	To     *model.Pool  // the pool of the local pods; nil if the destination is the node's address
}

// AsymmetricPaths returns the asymmetric paths to a node and to the given addresses of its pods.
func AsymmetricPaths(snap *model.Snapshot, node string, pods []netip.Addr) (out []AsymmetricPath) {
	self := snap.Node(node)
	if self == nil || !self.IPv4.IsValid() {
		return nil
	}
	hasNeighbour := slices.ContainsFunc(snap.Nodes, func(n model.Node) bool { return n.Name != node && self.IPv4.Contains(n.IPv4.Addr()) })
	nodeInPool := slices.ContainsFunc(snap.Pools, func(p model.Pool) bool { return p.CIDR.Contains(self.IPv4.Addr()) })
	for i := range snap.Pools {
		from := &snap.Pools[i]
		tunnel, replies := encapsulation(from, &snap.Felix)
		if !tunnel.Is4() || replies == model.EncapNever || !from.Allows(model.UseWorkload) {
			continue
		}
		if !from.NATOutgoing || snap.Felix.NATExcludesHosts || nodeInPool {
			out = append(out, AsymmetricPath{From: from, Tunnel: tunnel})
		}
		for j := range snap.Pools {
			to := &snap.Pools[j]
			_, requests := encapsulation(to, &snap.Felix)
			direct := requests == model.EncapNever || requests != replies && replies == model.EncapAlways && hasNeighbour
			if direct && to.CIDR.Addr().Is4() && slices.ContainsFunc(pods, to.CIDR.Contains) {
				out = append(out, AsymmetricPath{From: from, Tunnel: tunnel, To: to})
			}
		}
	}
	return out
}
