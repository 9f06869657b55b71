package dataplane

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Underlay returns this node's address in the tunnel's family, and the VNI and UDP port of VXLAN.
func (o *Overlay) Underlay(t model.Tunnel) (local netip.Addr, vni, port int) {
	return o.own[familyOf(t)].Addr(), o.vni, o.port
}

// IsNode reports whether a is the address of another node.
func (o *Overlay) IsNode(a netip.Addr) bool {
	_, ok := o.byAddr[a]
	return ok
}

// Remotes returns the other nodes that have an address in the tunnel's family. Addr is valid
// only if the tunnel is wanted. MAC is not set.
func (o *Overlay) Remotes(t model.Tunnel) []model.TunnelPeer {
	var out []model.TunnelPeer
	for i := range o.nodes {
		if n := &o.nodes[i]; n.addr[familyOf(t)].IsValid() {
			out = append(out, model.TunnelPeer{Node: n.name, Underlay: n.addr[familyOf(t)], Addr: n.hop[t]})
		}
	}
	return out
}

// PreviousOverlay reconstructs the overlay before a change of encapsulation, for an agent that started during the
// change. leftover marks the devices that exist but that no pool needs. It assumes that an encapsulated pool used the
// leftover device of its family, or no encapsulation if there is no such device.
func PreviousOverlay(snap *model.Snapshot, node string, leftover [model.Tunnels]bool) *Overlay {
	old := *snap
	old.Pools = slices.Clone(snap.Pools)
	old.Felix.IPIPOff, old.Felix.VXLANOff = false, false
	for i := range old.Pools {
		p := &old.Pools[i]
		t, mode := encapsulation(p, &snap.Felix)
		p.IPIPMode, p.VXLANMode = model.EncapNever, model.EncapNever
		switch {
		case t == model.TunnelVXLAN4 && leftover[model.TunnelIPIP]:
			p.IPIPMode = mode
		case t == model.TunnelIPIP && leftover[model.TunnelVXLAN4]:
			p.VXLANMode = mode
		}
	}
	return NewOverlay(&old, node)
}
