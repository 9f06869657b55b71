package ipam

import (
	"net/netip"
	"time"
)

// absorb reconciles the local state with a block that was just read or written. It completes pending writes and
// releases, adopts this node's stash entries whose write response was lost, and logs conflicts. The caller holds a.mu
// and the writer token.
func (a *Allocator) absorb(b *Block) {
	lost := a.compareHolds(b)
	found := a.adoptMarks(b)

	a.claimed.add(b.CIDR)
	delete(a.stale, b.CIDR)
	if lost || found || a.hasStaleMark(b) {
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

// compareHolds compares the addresses that this node holds in b with the slots of b. It reports whether the block
// must be written.
func (a *Allocator) compareHolds(b *Block) (dirty bool) {
	var gone []netip.Addr
	for addr, h := range a.state.byBlock[b.CIDR] {
		s := b.Slots[b.Ordinal(addr)]
		stash := s.Handle == a.stashHandle()
		persistent, write := a.comparePersistent(b, h)
		switch {
		case persistent:
			dirty = dirty || write
		case h.state == freeing && (stash || s.Handle == h.handle && h.handle != ""):
			dirty = dirty || !h.taken
		case h.state == freeing && !h.taken:
			gone = append(gone, addr)
		case h.state == freeing:
		case h.state == inUse && s.Handle == h.handle && s.Attrs[AttrInterface] == h.key.IfName:
			h.written, h.lost = true, ""
		case h.state == inUse && (stash || s.Handle == h.handle || a.superseded(addr, s)):
			h.written, dirty = false, true
		case h.state == inUse && s.Handle == "":
			if h.written {
				a.log.Error("an address in use is missing from its block; allocating it again", "block", b.CIDR.String(), "address", addr.String(), "key", h.owner())
			}
			h.written, h.lost, dirty = false, "", true
		case h.ofTunnel():
			if h.lost == "" {
				a.log.Warn("the block allocates this node's tunnel address to another owner; choosing a new address",
					"block", b.CIDR.String(), "address", addr.String(), "device", h.tunnel.Device(), "holder", s.Handle, "node", s.Attrs[AttrNode])
			}
			h.written, h.lost = false, holder(s)
		case h.state == inUse:
			if h.lost == "" {
				a.log.Error("the block allocates a local pod's address to another owner; delete one of the two pods",
					"block", b.CIDR.String(), "address", addr.String(), "key", h.key.String(), "holder", s.Handle, "node", s.Attrs[AttrNode])
			}
			h.written, h.lost = false, holder(s)
		case stash || h.taken:
			// The address is still stashed, or an Assign has taken it and will write it again.
		case s.Handle != "" && s.Attrs[AttrNode] == a.cfg.Node:
			// The block allocates it to an endpoint whose ADD did not complete.
			a.record(record{Kind: recFree, Addrs: []netip.Addr{addr}, Block: b.CIDR, Handle: s.Handle, At: a.cfg.Now()})
			dirty = true
		default:
			a.log.Warn("an address preallocated by this node is missing from its block", "block", b.CIDR.String(), "address", addr.String(), "holder", s.Handle)
			gone = append(gone, addr)
		}
	}
	if len(gone) > 0 {
		a.record(record{Kind: recGone, Addrs: gone})
	}
	return dirty
}

// adoptMarks takes over the slots of b that are allocated to this node but missing from the journal. It reports
// whether the block must be written.
func (a *Allocator) adoptMarks(b *Block) (dirty bool) {
	var found, used []netip.Addr
	for i, s := range b.Slots {
		if s.Handle == "" {
			continue
		}
		addr := b.Addr(i)
		persistent := s.Persistent()
		s = a.localView(s)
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
		case s.Handle == a.stashHandle() && a.adopt && s.Attrs[AttrClaim] == "":
			found = append(found, addr)
		case s.Handle == a.stashHandle():
			used = append(used, addr)
		case s.Attrs[AttrNode] == a.cfg.Node && (persistent && a.unlinked(addr) || a.abandoned(addr, s)):
			a.log.Info("address released: the pod's link is gone", "address", addr.String(), "handle", s.Handle)
			a.record(record{Kind: recFree, Addrs: []netip.Addr{addr}, Block: b.CIDR, Handle: s.Handle, At: a.cfg.Now()})
			dirty = true
		case s.Attrs[AttrNode] == a.cfg.Node && (s.Attrs[AttrPod] != "" || s.Attrs[AttrInterface] != ""):
			o, ok := a.orphans[addr]
			if !ok {
				a.log.Warn("the block allocates an address to a local container that is not in the journal; it is kept until DEL or GC releases it, or its pod no longer exists",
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
		if o.block == b.CIDR && a.localView(b.Slots[b.Ordinal(addr)]).Handle != o.handle {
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
		// The journal was lost, so pods may have used these addresses recently. Release them with a cooldown.
		a.record(record{Kind: recFree, Addrs: used, Block: b.CIDR, At: a.cfg.Now()})
		dirty = true
	}
	return dirty
}
