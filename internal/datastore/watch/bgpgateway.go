package watch

import (
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// defaultGateway checks a BGPPeer with peerDefaultGateway.
func (c *checker) defaultGateway(s *v3.BGPPeerSpec, out *model.BGPPeer) {
	const field = ".spec.peerDefaultGateway"
	if s.PeerIP != "" || s.PeerInterface != "" || s.PeerSelector != "" || s.LocalWorkloadSelector != "" {
		c.bad(field, "is set together with peerIP, peerInterface, peerSelector or localWorkloadSelector; set only one of them")
	}
	if s.ReachableBy != "" {
		c.bad(".spec.reachableBy", "is set together with peerDefaultGateway, which implies a directly connected peer; remove it")
	}
	families := enum(c, field, s.PeerDefaultGateway, v3.GatewayFamiliesIPv4, v3.GatewayFamiliesIPv6, v3.GatewayFamiliesDualStack)
	out.DefaultGateway = model.GatewayFamilies(families)
}

// leaveOutGateways records the other nodes that peer with their default gateways by a BGPPeer that the snapshot omits.
func (b *builder) leaveOutGateways(p bgpPeer) {
	for i := range b.s.Nodes {
		n := &b.s.Nodes[i]
		if n.Name == b.opt.Node || !p.AppliesTo(n) {
			continue
		}
		for _, v6 := range []bool{false, true} {
			if p.DefaultGateway.Selects(n, v6) {
				b.s.BGP.Elsewhere = append(b.s.BGP.Elsewhere, model.RouterSession{Node: n.Name, Router: model.AnyGateway(v6)})
			}
		}
	}
}
