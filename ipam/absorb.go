package ipam

import (
	"net/netip"
	"time"
)

// absorb takes note of what a block says, as it was read or written last: it settles what
// we waited for, adopts stash marks of ours that we did not know (their write's answer
// was lost) and reports what contradicts the state. a.mu and the writer's token are held.
func (a *Allocator) absorb(b *Block) {
	lost := a.compareHolds(b)
	found := a.adoptMarks(b)

	a.claimed.add(b.CIDR)
	delete(a.stale, b.CIDR)
	if lost || found || a.needless(b) {
		a.dirty[b.CIDR] = struct{}{}
	} else {
		delete(a.dirty, b.CIDR)
	}
	if b.Node() == a.cfg.Node || len(a.state.byBlock[b.CIDR]) > 0 {
		a.blocks[b.CIDR] = b
	} else {
		delete(a.blocks, b.CIDR)
	}
}

// compareHolds compares what this node holds in a block with what the block says of it, and reports
// whether the block has to be written.
func (a *Allocator) compareHolds(b *Block) (dirty bool) {
	var gone []netip.Addr
	for addr, h := range a.state.byBlock[b.CIDR] {
		s := b.Slots[b.Ordinal(addr)]
		stash := s.Handle == a.stashHandle()
		switch {
		case h.state == freeing && (stash || s.Handle == h.handle && h.handle != ""):
			dirty = dirty || !h.taken
		case h.state == freeing && !h.taken:
			gone = append(gone, addr)
		case h.state == freeing:
		case h.state == inUse && s.Handle == h.handle && s.Attrs[AttrInterface] == h.key.IfName:
			h.written, h.lost = true, ""
		case h.state == inUse && (stash || s.Handle == h.handle):
			h.written, dirty = false, true
		case h.state == inUse && s.Handle == "":
			if h.written {
				a.log.Error("block lost an address that is in use; marking it again", "block", b.CIDR.String(), "address", addr.String(), "key", h.owner())
			}
			h.written, h.lost, dirty = false, "", true
		case h.ofTunnel():
			if h.lost == "" {
				a.log.Warn("address of a tunnel of this node is given to another holder in its block; taking another",
					"block", b.CIDR.String(), "address", addr.String(), "device", h.tunnel.Device(), "holder", s.Handle, "node", s.Attrs[AttrNode])
			}
			h.written, h.lost = false, holder(s)
		case h.state == inUse:
			if h.lost == "" {
				a.log.Error("address of a pod of this node is given to another holder in its block; delete one of the two pods",
					"block", b.CIDR.String(), "address", addr.String(), "key", h.key.String(), "holder", s.Handle, "node", s.Attrs[AttrNode])
			}
			h.written, h.lost = false, holder(s)
		case stash || h.taken:
			// Stashed, as it should be; or an Assign has it and will mark it again.
		case s.Handle != "" && s.Attrs[AttrNode] == a.cfg.Node:
			// It was written as an endpoint's that then did not come to be.
			a.record(record{Kind: recFree, Addrs: []netip.Addr{addr}, Block: b.CIDR, Handle: s.Handle, At: a.cfg.Now()})
			dirty = true
		default:
			a.log.Warn("block lost a stash mark of this node", "block", b.CIDR.String(), "address", addr.String(), "holder", s.Handle)
			gone = append(gone, addr)
		}
	}
	if len(gone) > 0 {
		a.record(record{Kind: recGone, Addrs: gone})
	}
	return dirty
}

// adoptMarks takes over the marks of this node in a block that the journal does not know, and reports
// whether the block has to be written.
func (a *Allocator) adoptMarks(b *Block) (dirty bool) {
	var found, used []netip.Addr
	for i, s := range b.Slots {
		if s.Handle == "" {
			continue
		}
		addr := b.Addr(i)
		switch {
		case a.state.holds[addr] != nil:
			delete(a.orphans, addr)
			continue
		case a.isTunnel(s.Handle):
			if a.adoptTunnel(addr, b.CIDR, s.Handle) {
				dirty = true
			}
		case s.Handle == a.stashHandle() && s.ReleasedAt.Add(a.cooldown()).After(a.cfg.Now()):
			a.record(record{Kind: recFree, Addrs: []netip.Addr{addr}, Block: b.CIDR, At: s.ReleasedAt})
			dirty = true
		case s.Handle == a.stashHandle() && a.adopt:
			found = append(found, addr)
		case s.Handle == a.stashHandle():
			used = append(used, addr)
		case s.Attrs[AttrNode] == a.cfg.Node && a.abandoned(addr, s):
			a.log.Info("address released: the pod's link is gone", "address", addr.String(), "handle", s.Handle)
			a.record(record{Kind: recFree, Addrs: []netip.Addr{addr}, Block: b.CIDR, Handle: s.Handle, At: a.cfg.Now()})
			dirty = true
		case s.Attrs[AttrNode] == a.cfg.Node && (s.Attrs[AttrPod] != "" || s.Attrs[AttrInterface] != ""):
			o, ok := a.orphans[addr]
			if !ok {
				a.log.Warn("block gives an address to a container of this node that the journal does not know; it stays so until DEL or GC names it, or nobody knows its pod any more",
					"block", b.CIDR.String(), "address", addr.String(), "handle", s.Handle)
			}
			if o.handle != s.Handle {
				o.unknown = time.Time{}
			}
			a.orphans[addr] = orphan{b.CIDR, s.Handle, s.Attrs[AttrInterface], s.Attrs[AttrNamespace], s.Attrs[AttrPod], o.unknown}
			continue
		}
		delete(a.orphans, addr)
	}
	for addr, o := range a.orphans {
		if o.block == b.CIDR && b.Slots[b.Ordinal(addr)].Handle != o.handle {
			delete(a.orphans, addr)
		}
	}
	if len(found) > 0 {
		a.record(record{Kind: recStash, Addrs: found, Block: b.CIDR})
		for _, addr := range found {
			a.putBy(a.state.holds[addr])
		}
	}
	if len(used) > 0 {
		// The journal was lost, and with it whether these were given to a pod: let them
		// rest as if they had.
		a.record(record{Kind: recFree, Addrs: used, Block: b.CIDR, At: a.cfg.Now()})
		dirty = true
	}
	return dirty
}
