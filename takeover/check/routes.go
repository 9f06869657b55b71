package check

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// This file names the objects that the differences in docs/reference/bgp-differences.md, "Differences from Calico", apply to.
// test/calicodiff/routes requires a finding for each difference that it observes.

// checkRoutes reports where BGP peers will receive other routes than from Calico.
func (c *checker) checkRoutes(snap *model.Snapshot) {
	if c.Calico.NoBGP {
		return
	}
	nodes := sessionsOf(snap)
	for _, n := range nodes {
		for _, s := range n.sessions {
			c.checkSession(n, s)
			c.checkReadvertising(n, s)
		}
	}
	c.checkServiceRoutes(snap, nodes)
	for i := range snap.Filters {
		c.checkFilter(snap, &snap.Filters[i])
	}
}

// bgpNode is a node with its sessions.
type bgpNode struct {
	*model.Node
	asn      uint32
	sessions []session
}

// session stands for the sessions that one BGPPeer, or the mesh, gives a node.
type session struct {
	*model.BGPPeer // empty for the mesh
	// toNodes and toRouter are both false for sessions with pods.
	toNodes, toRouter  bool
	internal, external bool // sessions with several nodes can be both
	reverse            bool // the BGPPeer is that of the other nodes
}

func (s session) String() string {
	if s.Name == "" {
		return "BGPConfiguration default: .spec.nodeToNodeMeshEnabled"
	}
	return "BGPPeer " + s.Name
}

// hasOther reports whether the node has a matching session besides s.
func (n *bgpNode) hasOther(s session, match func(session) bool) bool {
	return slices.ContainsFunc(n.sessions, func(o session) bool { return o != s && match(o) })
}

// sessionsOf returns the nodes with their sessions. Its cost is the number of nodes times that of BGPPeers.
func sessionsOf(snap *model.Snapshot) (nodes []*bgpNode) {
	for i := range snap.Nodes {
		nodes = append(nodes, &bgpNode{Node: &snap.Nodes[i], asn: cmp.Or(snap.Nodes[i].ASN, snap.BGP.ASN)})
	}
	selected := func(match func(*model.Node) bool) []*bgpNode {
		return slices.DeleteFunc(slices.Clone(nodes), func(n *bgpNode) bool { return !match(n.Node) })
	}
	if mesh := selected(func(n *model.Node) bool { return !n.RouteReflectorClusterID.IsValid() }); snap.BGP.Mesh && len(mesh) > 1 {
		connect(session{BGPPeer: &model.BGPPeer{}}, mesh, mesh)
	}
	for i := range snap.Peers {
		p := &snap.Peers[i]
		owners := selected(p.AppliesTo)
		remote := selected(func(n *model.Node) bool {
			return p.PeerSelector != nil && p.PeerSelector.Matches(n.Labels) || p.PeerIP.IsValid() && n.Address(p.PeerIP.Is6()) == p.PeerIP
		})
		if len(remote) > 0 || p.PeerSelector != nil {
			connect(session{BGPPeer: p}, owners, remote)
			if p.ReversePeering {
				connect(session{BGPPeer: p, reverse: true}, remote, owners)
			}
			continue
		}
		for _, n := range owners {
			internal := p.ASN == cmp.Or(p.LocalASN, n.asn)
			n.sessions = append(n.sessions, session{BGPPeer: p, toRouter: p.WorkloadSelector == nil, internal: internal, external: !internal})
		}
	}
	return nodes
}

// connect gives each node of from a session with the nodes of to.
func connect(s session, from, to []*bgpNode) {
	if len(to) == 0 {
		return
	}
	count := map[uint32]int{}
	for _, n := range to {
		count[n.asn]++
	}
	s.toNodes = true
	for _, n := range from {
		s.internal = count[n.asn] > 0
		s.external = count[n.asn] < len(to)
		n.sessions = append(n.sessions, s)
	}
}

// checkSession reports the fields of a BGPPeer that have another effect.
func (c *checker) checkSession(n *bgpNode, s session) {
	if s.LocalASN != 0 && s.LocalASN != n.asn && s.ASN == n.asn && !s.reverse {
		c.faulty[v3.KindBGPPeer] = true
		c.block("Causeway opens no session with a peer in the node's own AS under another localASNumber.", "Remove localASNumber, or give the peer another AS.", s.String())
	} else if s.LocalASN != 0 && s.LocalASN != n.asn {
		c.differ("With localASNumber, nodes also reject routes whose AS path has the node's own AS.", "If the peer sends such routes, set numAllowedLocalASNumbers.", s.String())
	}
	if (s.PeerSelector != nil || s.reverse) && (s.AllowOwnAS > 0 || s.LocalASN != 0) {
		c.differ("Calico ignores numAllowedLocalASNumbers and localASNumber with a peerSelector and in reverse sessions. Causeway applies them.",
			"Remove these fields to keep the present routes.", s.String())
	}
	if s.toNodes && len(s.Filters) > 0 && n.hasOther(s, func(o session) bool { return o.Name == "" }) {
		c.differ("Calico configures two sessions between nodes that have both the mesh and a BGPPeer. Causeway uses the BGPPeer's, with its filters.",
			"Check that the filters pass the pods' routes, or delete the BGPPeer.", s.String())
	}
	if s.Name == "" && s.external {
		c.differ("In a mesh between AS numbers, a node is the next hop of the routes that it re-advertises. Calico keeps a next hop on the same link.",
			"To keep it, replace the mesh by a BGPPeer with nextHopMode: Keep.", s.String())
	}
	if s.toRouter && s.internal && c.Calico.AtLeast(32) {
		c.differ("After the finish, iBGP routers receive the nodes' own routes with LOCAL_PREF 100 instead of 2147483647 minus the route priority.",
			"If other routes would then win, export with a BGPFilter that has the operation setPriority.", s.String())
	}
	if s.toRouter && s.external {
		c.differ("An eBGP router gets no routes of another node that has its own session with it. It gets other iBGP routes with their original next hop "+
			"if that is on its subnet. Its routes with GRACEFUL_SHUTDOWN get the lowest preference.",
			"Make sure that each node's session is up. nextHopMode: Self keeps the present next hops.", s.String())
	}
}

// checkReadvertising reports the differences in the routes that a node passes between its sessions.
func (c *checker) checkReadvertising(n *bgpNode, s session) {
	toNodes := n.hasOther(s, func(o session) bool { return o.toNodes })
	if s.external && (toNodes || n.hasOther(s, func(o session) bool { return o.external && !otherFamily(o.PeerIP, s.PeerIP) }) || s.toNodes) {
		c.differ("Nodes re-advertise no route from one eBGP peer to another, also through other nodes. Calico does so inside pools and Service ranges.",
			"If such a peer has no other path, export with a BGPFilter that accepts the pools with source: RemotePeers.", s.String())
	}
	if s.toRouter && toNodes {
		c.differ("Nodes will re-advertise more than Calico to other nodes: the routes of these routers that cover the nodes' addresses, up to the default route.",
			"To prevent it, reject them in an export rule between the nodes (for the mesh: the annotation causeway-net.github.io/mesh-filters).", s.String())
	}
	reflects := s.internal && n.RouteReflectorClusterID.IsValid()
	if reflects || n.hasOther(s, func(o session) bool { return o.external || s.external }) {
		c.differ("Nodes will re-advertise more than Calico: learned routes inside a node's own block, such as addresses that other nodes have borrowed.",
			"To prevent it, reject the pools' host routes with source: RemotePeers in an export rule. That also rejects the elevated routes of migrated machines.", s.String())
	}
}

func otherFamily(a, b netip.Addr) bool { return a.IsValid() && b.IsValid() && a.Is6() != b.Is6() }

// checkServiceRoutes reports the Service ranges in which other addresses are advertised.
func (c *checker) checkServiceRoutes(snap *model.Snapshot, nodes []*bgpNode) {
	const (
		config  = "BGPConfiguration default: "
		problem = "A node will re-advertise more than Calico: learned routes inside a Service range that it does not advertise itself."
		remedy  = "To prevent it, reject the range with source: RemotePeers in an export rule."
	)
	ranges := &snap.BGP.Services
	for _, r := range ranges.All() {
		c.differ("Causeway advertises each address of a Service by its own range and traffic policy, also by internalTrafficPolicy. Calico advertises all or none.",
			"Make sure that the ranges contain all addresses that routers must reach. `kubectl causeway service` explains each address.", config+r.String())
		if r.IsSingleIP() || ranges.Single && slices.Contains(ranges.LoadBalancerIPs, r) {
			c.differ(problem, remedy, config+r.String())
		}
	}
	for _, n := range nodes {
		if !ranges.Empty() && n.Labels["node.kubernetes.io/exclude-from-external-load-balancers"] == "true" {
			c.differ(problem, remedy, "Node "+n.Name)
		}
	}
}

// checkFilter reports the rules that match or export other routes.
func (c *checker) checkFilter(snap *model.Snapshot, f *model.BGPFilter) {
	for list, rules := range map[string][]model.FilterRule{"importV4": f.ImportV4, "importV6": f.ImportV6, "exportV4": f.ExportV4, "exportV6": f.ExportV6} {
		for i := range rules {
			name := fmt.Sprintf("BGPFilter %s: .spec.%s[%d]", f.Name, list, i)
			if rules[i].Priority != 0 {
				c.differ("Causeway cannot read the priority of routes from iBGP peers. It always matches in a Reject rule, and never in an Accept rule.",
					"Match these routes by a community or a prefix.", name)
			}
			if list == "exportV4" || list == "exportV6" {
				c.checkExportRule(snap, &rules[i], list == "exportV6", name)
			}
		}
	}
}

func (c *checker) checkExportRule(snap *model.Snapshot, r *model.FilterRule, v6 bool, name string) {
	own := !r.Remote // the rule can match the node's own routes
	if own && r.Community != "" && c.hasPrefixAdvertisements() {
		c.differ("Export rules match the communities of prefixAdvertisements on a node's own routes. In Calico they do not, so more or fewer routes may be advertised.",
			"Add source: RemotePeers to keep the present routes.", name)
	}
	if !r.Accept {
		return
	}
	c.differ("These rules export fewer routes: no routes of the host (subnets, static routes, single pods), and none outside the cluster's ranges from other nodes.",
		"If routers need them, use the annotations announce-interfaces and pass-on-routes of the BGPConfiguration.", name)
	if own && c.hasPrefixAdvertisements() {
		c.differ("A node's own routes keep the communities of prefixAdvertisements when these rules accept them. Calico omits them.",
			"Check how the routers treat these communities.", name)
	}
	for i := range snap.Pools {
		p := &snap.Pools[i]
		disjoint := (r.Match == model.FilterIn || r.Match == model.FilterEqual) && !r.CIDR.Overlaps(p.CIDR)
		if p.DisableBGPExport && p.CIDR.Addr().Is6() == v6 && !disjoint {
			c.differ("Calico exports blocks despite disableBGPExport if a rule accepts them. Causeway exports only learned routes and Service routes then.",
				"Remove disableBGPExport, and reject the pool in the filters of the other peers.", name+", IPPool "+p.Name)
		}
	}
}

// hasPrefixAdvertisements also reads the BGPConfigurations of single nodes, which the snapshot lacks.
func (c *checker) hasPrefixAdvertisements() bool {
	return slices.ContainsFunc(c.converted, func(o *unstructured.Unstructured) bool {
		if o.GetKind() != v3.KindBGPConfiguration {
			return false
		}
		list, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "prefixAdvertisements")
		return list != nil
	})
}
