package ipam

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/causeway-net/causeway/internal/model"
)

// ErrNotHolder means that an endpoint is gone, or holds no persistent address. A retry does not help.
var ErrNotHolder = errors.New("the pod holds no persistent address")

// SetStandby records Endpoint.Standby. Like Wired it waits for neither the disk nor the Store.
func (a *Allocator) SetStandby(key model.AttachmentKey, standby bool) error {
	a.mu.Lock()
	at := a.state.endpoints[key]
	if at == nil || at.ep.Owner.Kind == "" {
		a.mu.Unlock()
		return fmt.Errorf("set standby of %s: %w", key, ErrNotHolder)
	}
	ep := at.endpoint()
	ep.Standby = standby
	b := a.record(record{Kind: recSet, Endpoint: &ep, Blocks: at.blocks, At: at.at})
	a.mu.Unlock()
	if err := a.journal.commit(b, false); err != nil {
		a.wake() // Run repairs the journal
		return fmt.Errorf("set standby of %s: %w", key, err)
	}
	return nil
}

// Promote makes a pod the active holder of its addresses, and the previous active holder the alternate. It is
// idempotent. Tunnel routes wait for it, so it writes both families in parallel, and without the writer's token.
func (a *Allocator) Promote(ctx context.Context, key model.AttachmentKey) error {
	a.mu.Lock()
	at := a.state.endpoints[key]
	a.mu.Unlock()
	if at == nil || at.ep.Owner.Kind == "" {
		return fmt.Errorf("promote %s: %w", key, ErrNotHolder)
	}
	exchange := func(s placedSlot) (Slot, error) {
		if !a.heldBy(s.Slot, at.ep) {
			return Slot{}, fmt.Errorf("%w: block %s allocates %s to %s", ErrNotHolder, s.block, s.addr, holder(s.Slot))
		}
		if s.Attrs[AttrNode] != a.cfg.Node {
			s.Attrs, s.Alternate = s.Alternate, s.Attrs
		}
		return s.Slot, nil
	}
	var wg sync.WaitGroup
	errs := make([]error, len(at.blocks))
	for i, cidr := range at.blocks {
		wg.Go(func() { _, errs[i] = a.swapSlot(ctx, cidr, at.ep.Addresses[i], exchange) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("promote %s: %w", key, err)
	}
	return nil
}
