package bgp

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Uncarried returns a warning for the address families in which the node has or can claim pod blocks, and for which
// neither a session of s nor VXLAN provides routes. It reads only the configuration: sessions that are down, missing
// passwords and routers that were not discovered yet are reported elsewhere.
func Uncarried(snap *model.Snapshot, node string, s *Speaker) []string {
	self := snap.Node(node)
	if self == nil || s == nil || len(s.Awaited) > 0 || snap.BGP.Unknown || len(snap.BGP.Locked) > 0 {
		return nil
	}
	if !slices.ContainsFunc(snap.Nodes, func(n model.Node) bool { return n.Name != node && len(addresses(&n)) > 0 }) {
		return nil
	}
	var families, causes []string
	for _, v6 := range []bool{false, true} {
		if !needsBGP(snap, self, v6) || slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.Workload == "" && carries(p.Addr, v6) }) {
			continue
		}
		families, causes = append(families, familyName(v6)), append(causes, whyNoSession(snap, self, v6))
	}
	if len(families) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("no BGP session or tunnel carries this node's %s pod routes: %s. If static routes carry them, set disableBGPExport in the IPPool",
		strings.Join(families, " and "), strings.Join(slices.Compact(causes), "; "))}
}

func familyName(v6 bool) string {
	if v6 {
		return "IPv6"
	}
	return "IPv4"
}

// needsBGP reports whether the node has or can claim a block of the family that only BGP distributes. IPIP follows
// BGP's routes, and VXLAN derives its own from the blocks, if the node has an address of the family.
func needsBGP(snap *model.Snapshot, self *model.Node, v6 bool) bool {
	return slices.ContainsFunc(snap.Pools, func(p model.Pool) bool {
		vxlan := p.HasVXLANMode() && !snap.Felix.VXLANOff && self.Address(v6).IsValid()
		if p.CIDR.Addr().Is6() != v6 || vxlan || p.DisableBGPExport || !p.Allows(model.UseWorkload) {
			return false
		}
		return !p.Disabled && !p.Manual && (p.NodeSelector == nil || p.NodeSelector.Matches(self.Labels)) ||
			slices.ContainsFunc(snap.Blocks, func(b model.Block) bool { return b.Node == self.Name && within(b.CIDR, p.CIDR) })
	})
}

// whyNoSession returns why the node has no session of a family, and the remedy.
func whyNoSession(snap *model.Snapshot, self *model.Node, v6 bool) string {
	name := familyName(v6)
	if !self.Address(v6).IsValid() {
		return fmt.Sprintf("the node has no %s address; give it one, or exclude the node from the %[1]s IPPool", name)
	}
	var others, unusable []string
	selected := false
	for i := range snap.Peers {
		r := &snap.Peers[i]
		if r.WorkloadSelector != nil {
			continue
		}
		applies := r.AppliesTo(self)
		selected = selected || applies
		switch {
		case !applies:
			others = append(others, describeScope(r))
		case r.DefaultGateway != "" && !r.DefaultGateway.Selects(self, v6):
			return fmt.Sprintf("BGPPeer %s has peerDefaultGateway: %s; set it to DualStack", r.Name, r.DefaultGateway)
		case !otherFamily(r.PeerIP, v6):
			unusable = append(unusable, r.Name)
		}
	}
	mesh := "the node mesh is off"
	switch {
	case snap.BGP.Mesh && self.RouteReflectorClusterID.IsValid():
		mesh = "a route reflector is not part of the node mesh"
	case snap.BGP.Mesh:
		mesh = "the node mesh has no other node with an " + name + " address"
	}
	switch {
	case len(unusable) > 0:
		return fmt.Sprintf("%s, and BGPPeer %s yields no %s session; check its peerIP or peerSelector", mesh, firstFew(unusable), name)
	case selected:
		return fmt.Sprintf("%s, and no BGPPeer that selects the node has an %s peerIP; add one with the router's %[2]s address, or correct its nodeSelector", mesh, name)
	case len(others) > 0:
		return fmt.Sprintf("%s, and the node is not selected by BGPPeer %s; correct the node's labels or the selector", mesh, firstFew(others))
	}
	return mesh + ", and no BGPPeer exists; add one for the node's router"
}

func otherFamily(peer netip.Addr, v6 bool) bool {
	return peer.IsValid() && !carries(peer.Unmap(), v6)
}

// carries reports whether a session with peer can carry a family. A link-local session carries both (RFC 8950).
func carries(peer netip.Addr, v6 bool) bool {
	return peer.Is6() == v6 || peer.Is6() && peer.IsLinkLocalUnicast()
}

// describeScope returns the name of a BGPPeer with the nodes that it applies to.
func describeScope(r *model.BGPPeer) string {
	if r.NodeSelector != nil && r.Node == "" {
		return fmt.Sprintf("%s (%s)", r.Name, r.NodeSelector)
	}
	return fmt.Sprintf("%s (node %s)", r.Name, r.Node)
}

func firstFew(names []string) string {
	const maxNames = 3
	slices.Sort(names)
	return plural.List(names, maxNames)
}
