// Package external has the parts of a VXLAN device in external mode that egress addresses and the balancer share. Each
// route of such a device has its outer header, so the device needs no entry for each node.
package external

import (
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
)

// Between returns the outer addresses of the packets from one node to another, and whether they are the addresses of
// WireGuard devices. Those belong to the nodes' blocks, so the packets are encrypted whenever the pods' traffic is. It
// returns the zero Outer if no tunnel is possible, or if required encryption forbids it.
func Between(wg *model.WireGuard, from, to *model.Node, v6 bool) (out rtnl.Outer, encrypted bool) {
	family := model.FamilyIndex(v6)
	inside := rtnl.Outer{Local: from.WireGuard[family].Addr, Remote: to.WireGuard[family].Addr}
	plain := rtnl.Outer{Local: from.Address(v6), Remote: to.Address(v6)}
	switch {
	case wg.Devices[family].Enabled && inside.IsValid():
		return inside, true
	case !wg.Required && plain.IsValid():
		return plain, false
	}
	return rtnl.Outer{}, false
}

// MTU returns the size of the largest inner packet that fits an uplink, in bytes.
func MTU(wg *model.WireGuard, uplink int, v6 bool) int {
	family := model.FamilyIndex(v6)
	if wg.Devices[family].Enabled {
		uplink = wg.MTU(family, uplink)
	}
	return uplink - [2]model.Tunnel{model.TunnelVXLAN4, model.TunnelVXLAN6}[family].Overhead()
}
