package bgp

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

const (
	// GatewayHold is how long a gateway stays a peer after its default route has vanished, as in a DHCP renewal.
	GatewayHold = 30 * time.Second
	// maxGateways limits the sessions for one family. Each router advertisement can add a default route.
	maxGateways = 16

	gatewayField = ".spec.peerDefaultGateway"
)

// Gateway is a next hop of a default route in the main table.
type Gateway struct {
	IPv6     bool       `json:"ipv6"`    // the route's family; an IPv4 route can have an IPv6 next hop
	Addr     netip.Addr `json:"address"` // with Link as its zone if it is an IPv6 link-local address
	Link     string     `json:"link"`
	Metric   uint32     `json:"metric"`
	NodeLink bool       `json:"nodeLink"` // Link has the node's address
	Vanished bool       `json:"-"`        // the kernel no longer has the route, for less than GatewayHold
	Diverted bool       `json:"-"`        // it has vanished, and the kernel routes Addr through another link
}

// GatewaySessions lists gateways by the state of their sessions.
type GatewaySessions struct {
	Working []netip.Addr // established now, or less than GatewayHold ago
	Settled []netip.Addr // established for long enough to have exchanged their routes
}

// PeersWithGateways reports whether a BGPPeer with peerDefaultGateway applies to the node.
func PeersWithGateways(snap *model.Snapshot, n *model.Node) bool {
	return slices.ContainsFunc(snap.Peers, func(p model.BGPPeer) bool { return p.DefaultGateway != "" && p.AppliesTo(n) })
}

// defaultGateways adds the sessions of the BGPPeers with peerDefaultGateway.
func (b *builder) defaultGateways() {
	for i := range b.peers {
		r := &b.peers[i]
		for _, v6 := range []bool{false, true} {
			if r.DefaultGateway.Selects(b.self, v6) && r.AppliesTo(b.self) {
				b.toGateways(r, v6)
			}
		}
	}
}

// toGateways adds the sessions with the gateways of one family, or reports why there are none.
func (b *builder) toGateways(r *model.BGPPeer, v6 bool) {
	gateways, err := b.selectGateways(r, v6)
	if err != nil {
		b.problem(r.Name, gatewayField, "there is no %s session: %v", familyName(v6), err)
		b.await("the " + familyName(v6) + " default route")
		return
	}
	if len(gateways) > maxGateways {
		b.gatewayWarning(r, "the node has more than %d %s default gateways, and peers only with the oldest; remove the other routes", maxGateways, familyName(v6))
		gateways = gateways[:maxGateways]
	}
	for _, g := range gateways {
		switch {
		case b.hasExplicitPeer(g.Addr):
		case b.nodeAt(g.Addr) != nil:
			b.problem(r.Name, gatewayField, "the default gateway %s is a node of the cluster; peer with it by peerIP", g.Addr)
		case !carries(g.Addr, v6):
			b.problem(r.Name, gatewayField, "a session with %s, the gateway of the IPv4 default route, cannot carry IPv4; use the router's link-local address in the route", g.Addr)
		default:
			b.session(r, g.Addr, DefaultPort, r.ASN, nil)
			if g.Vanished {
				b.gatewayWarning(r, "the %s default route via %s has vanished; restore it, or the session is closed after %s", familyName(v6), g.Addr, GatewayHold)
			}
		}
	}
}

// gatewayWarning reports a problem that leaves the BGPPeer applied.
func (b *builder) gatewayWarning(r *model.BGPPeer, format string, args ...any) {
	b.problem(r.Name, gatewayField, format, args...)
	b.problems[len(b.problems)-1].Ignored = true
}

// selectGateways returns the gateways of one family that are peers.
//
// If sessions start from the node's address, only the link with that address counts. That excludes a management
// network, whatever its metric. A loopback address belongs to no uplink, so all links count for it.
func (b *builder) selectGateways(r *model.BGPPeer, v6 bool) ([]Gateway, error) {
	gateways := slices.DeleteFunc(slices.Clone(b.Gateways), func(g Gateway) bool { return g.IPv6 != v6 })
	if len(gateways) == 0 {
		return nil, fmt.Errorf("the node has no %s default route with a gateway in the main table; add one, or exclude the family or the node from this BGPPeer", familyName(v6))
	}
	onUplink := len(b.subnets()) > 0 || slices.ContainsFunc(b.Gateways, func(g Gateway) bool { return g.NodeLink })
	if r.SourceNodeIP && onUplink {
		other := gateways[0]
		gateways = slices.DeleteFunc(gateways, func(g Gateway) bool { return !g.NodeLink })
		if len(gateways) == 0 {
			return nil, fmt.Errorf("the link with the node's address has no default route; add one, or set sourceAddress: None to use other links, such as %s", other.Link)
		}
	}
	return b.withoutStandbys(gateways), nil
}

// withoutStandbys removes the gateways with a higher metric than the kernel's. A standby with a working session stays until
// a better session has settled.
//
// A vanished gateway stays beside the one that the kernel uses in its place, unless it is diverted. A router on both links
// would see its connections as the other session's, because they have the same source address, and close that session.
func (b *builder) withoutStandbys(gateways []Gateway) []Gateway {
	candidates := slices.DeleteFunc(slices.Clone(gateways), func(g Gateway) bool { return g.Vanished })
	if len(candidates) == 0 {
		candidates = slices.Clone(gateways)
	} else {
		gateways = slices.DeleteFunc(gateways, func(g Gateway) bool { return g.Diverted })
	}
	best := slices.MinFunc(candidates, func(x, y Gateway) int { return cmp.Compare(x.Metric, y.Metric) })
	bestWorks := slices.ContainsFunc(candidates, func(g Gateway) bool {
		return g.Metric == best.Metric && slices.Contains(b.GatewaySessions.Settled, g.Addr)
	})
	return slices.DeleteFunc(gateways, func(g Gateway) bool {
		needed := !bestWorks && slices.Contains(b.GatewaySessions.Working, g.Addr)
		return g.Metric > best.Metric && !needed
	})
}

// hasExplicitPeer reports whether a BGPPeer with peerIP or peerInterface has the address. That BGPPeer takes precedence
// even if its password is missing, so that the session never runs without the password.
func (b *builder) hasExplicitPeer(addr netip.Addr) bool {
	cfg := &b.Snapshot.BGP
	lacksPassword := cfg.Unknown || len(cfg.Locked) > 0
	if lacksPassword && slices.Contains(cfg.Routers, addr) {
		return true
	}
	return slices.ContainsFunc(b.peers, func(r model.BGPPeer) bool {
		sameLink := r.PeerInterface != "" && r.PeerInterface == addr.Zone()
		return (r.PeerIP == addr || sameLink) && r.AppliesTo(b.self)
	})
}

// peeringWithGateways returns the names of the nodes that peer with their own default gateways, if router is a default
// gateway of this node. The fabric has these nodes' routes. If this node re-advertised them, router could prefer that
// path, and packets to another rack would loop between the two.
func (b *builder) peeringWithGateways(router netip.Addr) map[string]bool {
	nodes := map[string]bool{}
	for _, g := range b.Gateways {
		if g.Addr != router {
			continue
		}
		for _, s := range b.Snapshot.BGP.Elsewhere {
			if s.Router == model.AnyGateway(g.IPv6) {
				nodes[s.Node] = true
			}
		}
		for i := range b.Snapshot.Nodes {
			n := &b.Snapshot.Nodes[i]
			if slices.ContainsFunc(b.peers, func(r model.BGPPeer) bool { return r.DefaultGateway.Selects(n, g.IPv6) && r.AppliesTo(n) }) {
				nodes[n.Name] = true
			}
		}
	}
	return nodes
}
