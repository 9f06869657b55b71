package controlplane

import (
	"net/netip"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// followGateways enables the discovery of default gateways while a BGPPeer needs it.
func (c *ControlPlane) followGateways(snap *model.Snapshot) {
	self := snap.Node(c.cfg.Node)
	switch {
	case self == nil: // a deleted Node changes nothing (I4)
	case bgp.PeersWithGateways(snap, self):
		c.gateways.Enable(self)
	default:
		c.gateways.Disable()
	}
}

func (p planParts) defaultGateways() []bgp.Gateway { return p.gateways.Gateways() }

// guardGateways keeps learned routes from diverting the gateways' addresses. The dataplane finds the other peers'
// addresses in the snapshot.
func (c *ControlPlane) guardGateways() {
	var addrs []netip.Addr
	for _, g := range c.gateways.Gateways() {
		addrs = append(addrs, g.Addr)
	}
	c.cfg.FIB.GuardGateways(addrs)
}
