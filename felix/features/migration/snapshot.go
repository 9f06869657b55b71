package migration

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// sharedAddresses returns the shared addresses of all blocks that this node reads in full.
func sharedAddresses(snap *model.Snapshot) (out []model.SharedAddress) {
	for i := range snap.Blocks {
		out = append(out, snap.Blocks[i].Shared...)
	}
	return out
}

// sharingOf returns how a pod of the node shares its addresses. The blocks of the two families change one after the
// other, and the first change counts.
func sharingOf(snap *model.Snapshot, shared []model.SharedAddress, node string, ep *model.Endpoint) (out sharing) {
	isLocal := func(h model.Holder) bool { return h.Node == node && h.Pod == ep.Pod }
	for _, s := range shared {
		if !slices.Contains(ep.Addresses, s.Addr) {
			continue
		}
		var peer model.Holder
		switch {
		case isLocal(s.Active):
			peer = s.Alternate
		case isLocal(s.Alternate):
			peer = s.Active
			out.alternate = true
		}
		if !out.hasPeer() {
			out.peer = peer
		}
		out.byBlocks = out.byBlocks || routedByBlocks(snap, s.Addr)
	}
	return out
}

func routedByBlocks(snap *model.Snapshot, addr netip.Addr) bool {
	devices := snap.Felix.WireGuard.Devices
	if addr.Is4() && devices[0].Enabled || addr.Is6() && devices[1].Enabled {
		return true
	}
	return slices.ContainsFunc(snap.Pools, func(p model.Pool) bool {
		return p.CIDR.Contains(addr) && (p.VXLANMode == model.EncapAlways || p.VXLANMode == model.EncapCrossSubnet)
	})
}

// ends are the addresses of the two nodes of a migration.
type ends struct{ local, peer netip.Addr }

// endsOf returns addresses of the first family that both nodes have, or the zero value.
func endsOf(local, peer *model.Node) ends {
	if local == nil || peer == nil {
		return ends{}
	}
	for _, v6 := range []bool{false, true} {
		e := ends{local.Address(v6), peer.Address(v6)}
		if e.local.IsValid() && e.peer.IsValid() {
			return e
		}
	}
	return ends{}
}
