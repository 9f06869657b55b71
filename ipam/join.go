package ipam

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// join is one attempt to make a pod the holder of its workload's addresses.
//
// Each address is journaled as being released before its block is written, and the endpoint's record replaces that at
// the end. After an error or a crash the ordinary release therefore undoes all writes.
//
// Two nodes may create a handle in different blocks, where no compare-and-swap decides between them. So each node first
// writes a claim on a slot of its stash, and then lists the handle again. At least one sees the other, and withdraws.
type join struct {
	a        *Allocator
	ep       model.Endpoint
	workload Workload
	holds    []*hold // taken
}

func (j *join) run(ctx context.Context, req model.AddressRequest) error {
	a := j.a
	if err := a.read(ctx); err != nil {
		return err
	}
	slots, err := a.find(ctx, j.workload.Handle())
	if err != nil {
		return err
	}
	p, err := a.planFor(req, slots)
	if err != nil {
		return err
	}
	j.ep.Standby = p.standby
	for _, w := range p.create {
		h, err := a.acquire(ctx, w)
		if err != nil {
			return err
		}
		j.holds = append(j.holds, h)
		if err := a.checkNewAddress(ctx, j.workload, h.addr); err != nil {
			return err
		}
	}
	if len(p.retire) > 0 { // only now, when the requested addresses are known to be available
		return j.retire(ctx, p.retire)
	}
	if err := j.reserve(p.reuse); err != nil {
		return err
	}
	if err := a.journal.commit(a.journal.last(), true); err != nil {
		return err
	}
	if err := j.claim(ctx, j.holds[:len(p.create)], slots); err != nil {
		return err
	}
	// With a fixed order the first block decides between two pods.
	slices.SortFunc(j.holds, func(x, y *hold) int { return x.addr.Compare(y.addr) })
	for _, h := range j.holds {
		if err := a.editSlot(ctx, h.block, h.addr, j.addHolder); err != nil {
			return err
		}
	}
	return j.commit()
}

// reserve appends the slots to j.holds, and journals all of j.holds as being released.
func (j *join) reserve(slots []placedSlot) error {
	a := j.a
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range slots {
		if err := j.checkLocal(s); err != nil {
			return err
		}
		if err := a.checkHolders(s, j.ep.Owner, j.ep.Standby); err != nil {
			return err
		}
	}
	for _, s := range slots {
		h := a.state.holds[s.addr]
		if h == nil {
			h = &hold{addr: s.addr, block: s.block}
		}
		j.holds = append(j.holds, h)
	}
	for i, h := range j.holds {
		a.record(record{Kind: recFree, Addrs: []netip.Addr{h.addr}, Block: h.block, Handle: h.handle, At: h.at})
		delete(a.orphans, h.addr)
		j.holds[i] = a.state.holds[h.addr]
		j.holds[i].taken = true
	}
	return nil
}

// checkLocal returns an error if another pod on this node may have the address. a.mu is held.
func (j *join) checkLocal(s placedSlot) error {
	a := j.a
	h, holder := a.state.holds[s.addr], s.HolderOn(a.cfg.Node)
	switch {
	case h == nil && holder != nil && holder[AttrPod] != j.ep.Pod: // an ADD replaces the link of a pod with its name
		a.relent[s.block] = struct{}{}
		a.touch(s.block)
		a.urgent = true
		return errHeld(s.addr, holder)
	case h == nil:
		return nil
	case h.state == inUse && holder[AttrPod] == j.ep.Pod:
		return errPending("the sandbox %s of an earlier pod with this name still holds %s; wait until the kubelet of node %s has stopped it",
			h.key.ContainerID, s.addr, a.cfg.Node)
	case h.state == inUse:
		return errPending("Pod %s/%s on this node (%s) still holds %s; delete that pod, so that the kubelet stops its sandbox %s",
			j.ep.Namespace, holder[AttrPod], a.cfg.Node, s.addr, h.key.ContainerID)
	case h.taken:
		return errPending("another request on this node is allocating %s", s.addr)
	}
	return nil
}

// claim writes a claim on each fresh address. It fails if the handle then has a slot that is neither fresh nor known.
// That includes the other family, because two pods without a common address would both become holders.
func (j *join) claim(ctx context.Context, fresh []*hold, known []placedSlot) error {
	if len(fresh) == 0 {
		return nil
	}
	expected := map[netip.Addr]bool{}
	for _, s := range known {
		expected[s.addr] = true
	}
	for _, h := range fresh {
		expected[h.addr] = true
		if err := j.a.editSlot(ctx, h.block, h.addr, j.addClaim); err != nil {
			return err
		}
	}
	slots, err := j.a.find(ctx, j.workload.Handle())
	if err != nil {
		return err
	}
	for _, s := range slots {
		if !expected[s.addr] {
			return errPending("another of its pods is allocating %s", s.addr)
		}
	}
	return nil
}

func (j *join) addClaim(s placedSlot) (Slot, error) {
	if s.Handle != j.a.stashHandle() {
		return Slot{}, errPending("%s is no longer preallocated by this node", s.addr)
	}
	s.Attrs = map[string]string{AttrNode: j.a.cfg.Node, AttrType: "stash", AttrClaim: j.workload.Handle()}
	return s.Slot, nil
}

func (j *join) addHolder(s placedSlot) (Slot, error) {
	a, handle := j.a, j.workload.Handle()
	if s.IndexedHandle() != handle {
		return Slot{}, errPending("%s was freed during the request", s.addr)
	}
	if s.Handle == a.stashHandle() {
		s.Slot = Slot{Handle: handle}
	}
	if err := a.checkHolders(s, j.ep.Owner, j.ep.Standby); err != nil {
		return Slot{}, err
	}
	return s.WithoutHolder(a.cfg.Node).withHolder(a.holderAttributes(j.ep), j.ep.Standby), nil
}

// retire marks vacant slots for the controller to free, and returns the error with which the ADD waits for that.
func (j *join) retire(ctx context.Context, slots []placedSlot) error {
	attrs := ownerAttributes(j.ep)
	attrs[attrRetired] = "true"
	for _, s := range slots {
		if s.Retired() {
			continue
		}
		err := j.a.editSlot(ctx, s.block, s.addr, func(now placedSlot) (Slot, error) {
			if now.Handle != s.Handle || !now.Vacant() {
				return Slot{}, errPending("its previous address %s has changed during the request", s.addr)
			}
			return Slot{Handle: s.Handle, Attrs: attrs}, nil
		})
		if err != nil {
			return err
		}
	}
	return errPending("the pod requests another address, and %s is not freed yet; check that the controller runs", slots[0].addr)
}

// commit journals the endpoint.
func (j *join) commit() error {
	a := j.a
	var blocks []netip.Prefix
	for _, h := range j.holds {
		j.ep.Addresses = append(j.ep.Addresses, h.addr)
		blocks = append(blocks, h.block)
	}
	j.holds = nil
	a.mu.Lock()
	b := a.recordEndpoint(j.ep, blocks)
	a.mu.Unlock()
	err := a.journal.commit(b, true)
	if err != nil {
		a.mu.Lock()
		a.deleteEndpoint(j.ep.Key)
		a.mu.Unlock()
	}
	return err
}

// finish releases the addresses of a failed attempt.
func (j *join) finish() {
	a := j.a
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, h := range j.holds {
		a.putBack(h)
		a.urgent = true
	}
	a.wake()
}

// editSlot changes one slot by compare-and-swap, and updates the cached block.
func (a *Allocator) editSlot(ctx context.Context, cidr netip.Prefix, addr netip.Addr, edit func(placedSlot) (Slot, error)) error {
	if err := a.lockForAdd(ctx); err != nil {
		return err
	}
	defer a.unlockWriter()
	b, err := a.swapSlot(ctx, cidr, addr, edit)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		a.stale[cidr] = struct{}{}
		return err
	}
	a.absorb(b)
	return nil
}

// swapSlot changes one slot by compare-and-swap, and returns the block. It tries the cached block first. Only a
// successful write proves that this was current, so any other outcome is repeated after a read.
func (a *Allocator) swapSlot(ctx context.Context, cidr netip.Prefix, addr netip.Addr, edit func(placedSlot) (Slot, error)) (*Block, error) {
	try := func(b *Block) (written bool, err error) {
		i := b.Ordinal(addr)
		s, err := edit(placedSlot{b.Slots[i], addr, cidr, b.Node()})
		if err != nil || s.equal(b.Slots[i]) {
			return false, err
		}
		b.Slots[i] = s
		return true, a.cfg.Store.Update(ctx, b)
	}
	a.mu.Lock()
	cached := a.blocks[cidr]
	a.mu.Unlock()
	if cached != nil {
		b := cached.Clone()
		if written, err := try(b); written && !errors.Is(err, ErrConflict) {
			return b, err
		}
	}
	for range conflictTries {
		b, err := a.cfg.Store.Get(ctx, cidr)
		if err != nil {
			return nil, err
		}
		if _, err := try(b); !errors.Is(err, ErrConflict) {
			return b, err
		}
	}
	return nil, releasePendingError{fmt.Errorf("write block %s: %w, %d times in a row", cidr, ErrConflict, conflictTries)}
}
