package dataplane

import (
	"fmt"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Unrouted returns a warning for each pool with disableBGPExport whose addresses on this node no other node has a route
// to. hasRoute reports whether the kernel shows that other means, such as static routes, carry the pool. bgp.Uncarried
// covers the exported pools.
func Unrouted(snap *model.Snapshot, node string, hasRoute func(*model.Pool) bool) (out []string) {
	self := snap.Node(node)
	if self == nil || len(snap.Nodes) < 2 {
		return nil
	}
	for i := range snap.Pools {
		p := &snap.Pools[i]
		ownBlock := func(b model.Block) bool { return b.Node == node && p.CIDR.Overlaps(b.CIDR) }
		lendsToNode := func(b model.Block) bool {
			return b.Node != node && p.CIDR.Overlaps(b.CIDR) && slices.ContainsFunc(b.Lent, func(l model.Loan) bool { return l.Node == node })
		}
		cause := whyNoTunnel(snap, self, p)
		if !p.DisableBGPExport || cause == "" {
			continue
		}
		var unreachable string
		switch {
		case slices.ContainsFunc(snap.Blocks, ownBlock) && !suitsStaticRoutes(snap, self, p):
			unreachable = "pods"
		case slices.ContainsFunc(snap.Blocks, lendsToNode): // a static route leads to the block's owner
			unreachable = "borrowed addresses"
		}
		if unreachable != "" && !hasRoute(p) {
			out = append(out, fmt.Sprintf("other nodes have no route to this node's %s in IPPool %s: it has disableBGPExport, and %s. "+
				"If a router has static routes to them, add a route to %s through it on this node", unreachable, p.Name, cause, p.CIDR))
		}
	}
	return out
}

// whyNoTunnel returns why neither VXLAN nor WireGuard carries a pool, and the remedy. It returns "" if one does.
func whyNoTunnel(snap *model.Snapshot, self *model.Node, p *model.Pool) string {
	f := family(p.CIDR.Addr())
	hasAddress := self.Address(f == 1).IsValid()
	switch {
	case hasAddress && snap.Felix.WireGuard.Devices[f].Enabled:
		return ""
	case !p.HasVXLANMode():
		return "vxlanMode is Never; remove disableBGPExport, or use VXLAN"
	case snap.Felix.VXLANOff:
		return "FelixConfiguration has vxlanEnabled: false; remove one of them"
	case !hasAddress:
		return fmt.Sprintf("the node has no %s address for VXLAN; give it one", [families]string{"IPv4", "IPv6"}[f])
	}
	return ""
}

// suitsStaticRoutes reports whether the configuration suggests static routes on routers, which a node cannot see. That
// is so if the node's range is known in advance, or if BGP is not set up for the pool's family.
func suitsStaticRoutes(snap *model.Snapshot, self *model.Node, p *model.Pool) bool {
	if p.HasVXLANMode() {
		return false
	}
	sharesPool := func(n model.Node) bool {
		return n.Name != self.Name && (p.NodeSelector == nil || p.NodeSelector.Matches(n.Labels))
	}
	if p.UsePodCIDR || !slices.ContainsFunc(snap.Nodes, sharesPool) {
		return true
	}
	v6 := p.CIDR.Addr().Is6()
	carries := func(r model.BGPPeer) bool {
		return r.WorkloadSelector == nil && r.AppliesTo(self) && (!r.PeerIP.IsValid() || r.PeerIP.Is6() == v6)
	}
	usesBGP := snap.BGP.Mesh || slices.ContainsFunc(snap.Peers, carries)
	return !usesBGP || !self.Address(v6).IsValid()
}
