package ipam

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// This file reconciles this node's holders of persistent addresses with the journal. Releasing such an address removes
// only the holder. The journal never contains a persistent handle, because an agent of 0.5.0 would free its slot.

// ownerAttributes is the reverse of OwnerOf.
func ownerAttributes(ep model.Endpoint) map[string]string {
	o := ep.Owner
	attrs := map[string]string{AttrStatefulSet: o.Name, AttrStatefulSetUID: o.UID}
	if o.Kind == model.KindVirtualMachine {
		attrs = map[string]string{AttrVMIName: o.Name, AttrVMIUID: o.UID, AttrVMUID: o.MachineUID, AttrMigrationUID: o.MigrationUID}
	}
	attrs[AttrNamespace] = ep.Namespace
	maps.DeleteFunc(attrs, func(_, value string) bool { return value == "" })
	return attrs
}

func (a *Allocator) holderAttributes(ep model.Endpoint) map[string]string {
	attrs := ownerAttributes(ep)
	attrs[AttrNode] = a.cfg.Node
	attrs[AttrPod] = ep.Pod
	attrs[AttrTimestamp] = a.cfg.Now().UTC().Format(timestampLayout)
	attrs[AttrContainer] = ep.Key.ContainerID
	attrs[AttrInterface] = ep.Key.IfName
	return attrs
}

func (s Slot) withHolder(attrs map[string]string, alternate bool) Slot {
	if !alternate {
		s.Attrs = attrs
		return s
	}
	s.Alternate = attrs
	if s.Attrs[AttrNode] == "" {
		s.Attrs = nil // those of a vacant slot
	}
	return s
}

// localView presents this node's holder of a persistent slot as an ordinary allocation, for the recovery of endpoints
// and for orphans. It returns other slots unchanged.
func (a *Allocator) localView(s Slot) Slot {
	w, persistent := s.Workload()
	if !persistent {
		return s
	}
	holder := s.HolderOn(a.cfg.Node)
	if holder[AttrContainer] == "" { // Calico wrote it; no DEL or GC matches this handle
		return Slot{Handle: model.NodeMark(s.Handle), Attrs: holder}
	}
	return Slot{Handle: handleOf(w.Network, holder[AttrContainer]), Attrs: holder}
}

// unlinked reports whether a persistent address that the journal lacks is on no link. a.mu is held.
func (a *Allocator) unlinked(addr netip.Addr) bool {
	return a.links != nil && !a.handedBack && len(a.lost) == 0 && !a.links.routes(addr)
}

// persistentEndpoint returns the endpoint that uses an address, if it has an Owner. a.mu is held.
func (a *Allocator) persistentEndpoint(h *hold) (model.Endpoint, bool) {
	at := a.state.endpoints[h.key]
	if at == nil || at.ep.Owner.Kind == "" {
		return model.Endpoint{}, false
	}
	return at.ep, true
}

// heldBy reports whether a local pod is a holder of the persistent slot.
func (a *Allocator) heldBy(s Slot, ep model.Endpoint) bool {
	holder := s.HolderOn(a.cfg.Node)
	return holder != nil && holder[AttrNamespace] == ep.Namespace && holder[AttrPod] == ep.Pod && s.Persistent()
}

// desiredSlot returns the slot as a running pod needs it, and false if another pod has the address.
func (a *Allocator) desiredSlot(s Slot, ep model.Endpoint) (Slot, bool) {
	held := a.heldBy(s, ep)
	if held && s.HolderOn(a.cfg.Node)[AttrContainer] == ep.Key.ContainerID {
		return s, true
	}
	handle := WorkloadOf(ep).Handle()
	replaced := s.Attrs
	if ep.Standby {
		replaced = s.Alternate
	}
	switch {
	case held: // adopted from Calico
		return s.withHolder(a.holderAttributes(ep), s.Attrs[AttrNode] != a.cfg.Node), true
	case s.Handle == "", s.Handle == a.stashHandle(), s.Handle == handle && s.Vacant():
		return Slot{Handle: handle}.withHolder(a.holderAttributes(ep), ep.Standby), true
	case s.Handle == handle && s.HolderOn(a.cfg.Node) != nil && !a.isRemote(replaced): // a restored block names an earlier pod
		return s.WithoutHolder(a.cfg.Node).withHolder(a.holderAttributes(ep), ep.Standby), true
	}
	return s, false
}

// comparePersistent is compareHolds for one address. It reports whether the address is persistent, and whether the
// block must be written. a.mu is held.
func (a *Allocator) comparePersistent(b *Block, h *hold) (handled, dirty bool) {
	s := b.Slots[b.Ordinal(h.addr)]
	a.recoverOwner(h, s)
	if ep, ok := a.persistentEndpoint(h); ok {
		desired, ours := a.desiredSlot(s, ep)
		if ours {
			h.lost = ""
		} else if h.lost != holder(s) {
			h.lost = holder(s)
			a.log.Error("another pod holds a local pod's persistent address; delete the local pod", "address", h.addr.String(), "key", h.key.String(), "holder", h.lost)
		}
		return true, !desired.equal(s)
	}
	switch {
	case h.state == inUse || h.taken || s.IndexedHandle() == "":
		return false, false
	case h.state == stashed: // the journal is older than the block
		a.record(record{Kind: recFree, Addrs: []netip.Addr{h.addr}, Block: h.block})
		return true, true
	case !s.Persistent(): // a claim is freed with its stash entry
		return false, false
	case a.leaving(b, h):
		return true, true
	}
	a.record(record{Kind: recGone, Addrs: []netip.Addr{h.addr}})
	return true, false
}

// leaving reports whether the release of a persistent address still needs a write. The write of a failed ADD may be
// applied late, so the block's revision must change even if it shows no holder. a.mu is held.
func (a *Allocator) leaving(b *Block, h *hold) bool {
	h.revision = cmp.Or(h.revision, b.Revision)
	return h.revision == b.Revision || b.Slots[b.Ordinal(h.addr)].HolderOn(a.cfg.Node) != nil
}

// staysIn reports whether the node has addresses in a block, apart from persistent ones whose release it is writing.
// The snapshot can lose a borrowed block before that write returns. a.mu is held.
func (a *Allocator) staysIn(block netip.Prefix) bool {
	for _, h := range a.state.byBlock[block] {
		if h.state != freeing || h.revision == "" {
			return true
		}
	}
	return false
}

// settlePersistent is settle for one address. It reports whether the address is persistent, and whether b must be
// written. a.mu is held.
func (a *Allocator) settlePersistent(b *Block, h *hold) (handled, changed bool) {
	i := b.Ordinal(h.addr)
	s := b.Slots[i]
	if ep, ok := a.persistentEndpoint(h); ok {
		desired, _ := a.desiredSlot(s, ep)
		b.set(i, desired.Handle, nil)
		b.Slots[i] = desired
		return true, !desired.equal(s)
	}
	if h.state == freeing && !h.taken && s.Persistent() && a.leaving(b, h) {
		b.Slots[i] = s.WithoutHolder(a.cfg.Node)
		return true, true
	}
	return s.Persistent(), false
}

// recoverOwner restores the Owner of an endpoint whose record an agent of 0.5.0 has rewritten. a.mu is held.
func (a *Allocator) recoverOwner(h *hold, s Slot) {
	at := a.state.endpoints[h.key]
	if at == nil || at.ep.Owner.Kind != "" || !a.heldBy(s, at.ep) {
		return
	}
	ep := at.endpoint()
	ep.Owner = OwnerOf(s.HolderOn(a.cfg.Node))
	ep.Standby = s.Attrs[AttrNode] != a.cfg.Node
	a.record(record{Kind: recSet, Endpoint: &ep, Blocks: at.blocks, At: at.at})
	if a.cfg.OwnerRecovered != nil {
		a.recoveredOwners = append(a.recoveredOwners, h.key)
	}
}

// notifyRecoveredOwners calls Config.OwnerRecovered.
func (a *Allocator) notifyRecoveredOwners() {
	a.mu.Lock()
	keys := a.recoveredOwners
	a.recoveredOwners = nil
	a.mu.Unlock()
	for _, key := range keys {
		if ep, ok := a.Endpoint(key); ok {
			a.cfg.OwnerRecovered(ep)
		}
	}
}

// notifySuperseded calls Config.Superseded. An older holder does not count: it comes from a restored backup of the
// block, and its own agent removes it.
func (a *Allocator) notifySuperseded() {
	if a.cfg.Superseded == nil {
		return
	}
	keys := map[model.AttachmentKey]bool{}
	a.mu.Lock()
	for _, h := range a.state.holds {
		b := a.blocks[h.block]
		if _, persistent := a.persistentEndpoint(h); !persistent || h.lost == "" || b == nil {
			continue
		}
		since, err := time.Parse(timestampLayout, b.Slots[b.Ordinal(h.addr)].Attrs[AttrTimestamp])
		if err == nil && since.After(a.state.endpoints[h.key].at) {
			keys[h.key] = true
		}
	}
	a.mu.Unlock()
	for key := range keys {
		a.cfg.Superseded(key)
	}
}

// revisitHolders schedules a read of the blocks in which the holders of local pods may have changed. That keeps the
// cache current for Promote, and detects a holder that the controller has removed. a.mu is held.
func (a *Allocator) revisitHolders(old, now *model.Snapshot) {
	was := map[netip.Prefix]model.Block{}
	for _, at := range a.state.endpoints {
		for _, cidr := range at.blocks {
			if at.ep.Owner.Kind != "" {
				was[cidr] = model.Block{}
			}
		}
	}
	if old == nil || len(was) == 0 {
		return
	}
	for _, b := range old.Blocks {
		if _, ok := was[b.CIDR]; ok {
			was[b.CIDR] = b
		}
	}
	for _, b := range now.Blocks {
		before, ok := was[b.CIDR]
		if ok && (!slices.Equal(before.Lent, b.Lent) || !slices.Equal(before.Shared, b.Shared)) {
			a.relent[b.CIDR] = struct{}{}
			a.urgent = true
		}
	}
}
