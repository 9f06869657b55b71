package ipam

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// This file lets a node obtain addresses that other nodes hold in their stash (preallocated addresses). The nodes
// coordinate only through the datastore.
//
// A node that finds no free address adds its mark to Block.Waiting of one block with stashed addresses, unless an
// existing node already has. Many waiting nodes therefore cost one write per block. The other nodes see the mark in
// the watch of their blocks and release their stash in that pool. They do not refill it for stashCalm, or while the
// pool has no unclaimed block. With strictAffinity, which forbids borrowing, they release the whole block if no pod
// uses it.
//
// Agents of older releases ignore the mark and preserve it. They keep their stash until their pods use it.

const (
	waitDuration    = 30 * time.Second       // how long the mark stays after an ADD, because the runtime retries
	firstRetryDelay = 100 * time.Millisecond // doubles up to maxRetryDelay
	maxRetryDelay   = time.Second
	maxMarkRetries  = 3 // retries of the mark's write after a conflict
)

// releasePendingError wraps an allocation failure that may succeed on retry, because other nodes are about to release
// addresses.
type releasePendingError struct{ error }

func (g releasePendingError) Unwrap() error { return g.error }

// retryWhilePending calls get until it returns anything but a releasePendingError, for at most Config.Patience.
func (a *Allocator) retryWhilePending(ctx context.Context, get func() (*hold, error)) (*hold, error) {
	began := time.Now()
	for wait := min(firstRetryDelay, a.cfg.Patience); ; wait = min(2*wait, maxRetryDelay) {
		h, err := get()
		if err == nil || !errors.As(err, new(releasePendingError)) || time.Since(began)+wait > a.cfg.Patience {
			return h, err
		}
		timer := time.NewTimer(wait/2 + rand.N(wait)) // jitter keeps waiting nodes from retrying together
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return nil, err
		}
	}
}

// lends reports whether this node could get an address if other nodes released their stash in b, or, with
// strictAffinity, b itself.
func (s *search) lends(b *Block) bool {
	if !fits(s.pool, b.CIDR) || b.Affinity != "" && b.Node() == "" {
		return false
	}
	if s.strict {
		usable := b.Free()
		for _, slot := range b.Slots {
			if slot.Handle == StashPrefix+b.Node() {
				usable++
			}
		}
		idle := usable > 0 && usable+s.a.countAway(s.snap, b) == len(b.Slots)
		return s.claims && b.Node() != "" && b.Node() != s.a.cfg.Node && idle
	}
	return slices.ContainsFunc(b.Slots, s.a.stashedByOther)
}

// stashedByOther reports whether a slot is in another node's stash.
func (a *Allocator) stashedByOther(s Slot) bool {
	return strings.HasPrefix(s.Handle, StashPrefix) && s.Handle != a.stashHandle()
}

// consider offers b as the block to wait in. It picks uniformly among all blocks that lend (reservoir sampling), so
// that concurrent searches spread over them.
func (s *search) consider(b *Block) {
	if !s.lends(b) {
		return
	}
	if s.offers++; rand.IntN(s.offers) == 0 {
		s.offer = b
	}
}

// retryWaitedBlocks tries to allocate from the blocks that this node waits in, and reports whether it must keep
// waiting. If a block has lost its mark, whichever node had set it, the block becomes s.offer and is marked again.
func (s *search) retryWaitedBlocks(ctx context.Context) (waits bool, err error) {
	s.a.mu.Lock()
	var in []netip.Prefix
	for cidr, until := range s.a.waits {
		if s.pool.CIDR.Contains(cidr.Addr()) && s.a.cfg.Now().Before(until) {
			in = append(in, cidr)
		}
	}
	s.a.mu.Unlock()
	for _, cidr := range in {
		b, err := s.a.readBlock(ctx, cidr)
		if errors.Is(err, ErrNotFound) {
			waits = true // the block can be claimed now
			continue
		}
		if err != nil {
			return false, err
		}
		if !s.strict || b.Affinity == "" {
			s.try(ctx, []*Block{b})
		}
		if s.got >= s.marks.n {
			return false, nil
		}
		if s.lends(b) {
			waits = true
			if !s.a.hasWaiter(b) {
				s.offer = b
			}
			continue
		}
		s.a.mu.Lock()
		s.a.waits[cidr] = time.Time{} // the owner's pods used the addresses first
		s.a.mu.Unlock()
	}
	return waits, s.errs.orNil()
}

// requestRelease adds this node's mark to b unless a node already waits there. It returns the allocation error why,
// wrapped in a releasePendingError if addresses are about to be released or just were. The caller holds the writer
// token.
func (a *Allocator) requestRelease(ctx context.Context, b *Block, lends func(*Block) bool, why error) error {
	for try := 0; b != nil && lends(b); try++ {
		a.mu.Lock()
		a.waits[b.CIDR] = a.cfg.Now().Add(waitDuration)
		a.mu.Unlock()
		if a.hasWaiter(b) {
			return releasePendingError{why}
		}
		c := b.Clone()
		c.Waiting = []string{model.NodeMark(a.cfg.Node)}
		err := a.cfg.Store.Update(ctx, c)
		if err == nil {
			a.mu.Lock()
			a.absorb(c)
			a.mu.Unlock()
			return releasePendingError{why}
		}
		if errors.Is(err, ErrNotFound) { // the block was already released
			return releasePendingError{why}
		}
		if !errors.Is(err, ErrConflict) || try == maxMarkRetries {
			return fmt.Errorf("%w; cannot request the addresses that other nodes have preallocated: %w", why, err)
		}
		b, err = a.cfg.Store.Get(ctx, b.CIDR)
		switch {
		case errors.Is(err, ErrNotFound), err == nil && b.Free() > 0:
			return releasePendingError{why}
		case err != nil:
			return why
		}
	}
	return why
}

// hasWaiter reports whether b has the mark of an existing node. Marks of deleted nodes can remain for a long time,
// and all agents ignore them.
func (a *Allocator) hasWaiter(b *Block) bool {
	if len(b.Waiting) == 0 {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	nodeByMark := marksOf(a.snap)
	return slices.ContainsFunc(b.Waiting, func(mark string) bool { return nodeByMark[mark] != "" })
}

// marksOf maps the mark of each node in s to its name.
func marksOf(s *model.Snapshot) map[string]string {
	out := make(map[string]string, len(s.Nodes))
	for i := range s.Nodes {
		out[model.NodeMark(s.Nodes[i].Name)] = s.Nodes[i].Name
	}
	return out
}

// requestAddress is requestRelease for one specific address, if that is in another node's stash.
func (a *Allocator) requestAddress(ctx context.Context, addr netip.Addr, block netip.Prefix, why error) error {
	b, err := a.cfg.Store.Get(ctx, block)
	switch {
	case err != nil:
		return why
	case b.Slots[b.Ordinal(addr)].Handle == "":
		return releasePendingError{why}
	}
	return a.requestRelease(ctx, b, func(b *Block) bool { return a.stashedByOther(b.Slots[b.Ordinal(addr)]) }, why)
}

// endWaits removes expired waits and marks their blocks dirty, so that the next write removes the marks. a.mu is
// held.
func (a *Allocator) endWaits() {
	for cidr, until := range a.waits {
		if !a.cfg.Now().Before(until) {
			delete(a.waits, cidr)
			a.dirty[cidr], a.stale[cidr] = struct{}{}, struct{}{}
		}
	}
}

// hasStaleMark reports whether b has this node's mark although the wait has ended. a.mu is held.
func (a *Allocator) hasStaleMark(b *Block) bool {
	if len(b.Waiting) == 0 || !slices.Contains(b.Waiting, model.NodeMark(a.cfg.Node)) {
		return false
	}
	return !a.cfg.Now().Before(a.waits[b.CIDR])
}

// unmark removes this node's stale mark from b, and reports whether there was one. a.mu is held.
func (a *Allocator) unmark(b *Block) bool {
	if !a.hasStaleMark(b) {
		return false
	}
	b.Waiting = slices.DeleteFunc(b.Waiting, func(mark string) bool { return mark == model.NodeMark(a.cfg.Node) })
	return true
}

// noteWaiting sets a.wanted to the blocks in which other existing nodes wait. a.mu is held.
func (a *Allocator) noteWaiting(s *model.Snapshot) {
	was := a.wanted
	a.wanted = nil
	var nodeByMark map[string]string
	for _, b := range s.Blocks {
		if len(b.Waiting) == 0 {
			continue
		}
		if nodeByMark == nil {
			nodeByMark = marksOf(s)
		}
		if slices.ContainsFunc(b.Waiting, func(mark string) bool { return nodeByMark[mark] != "" && nodeByMark[mark] != a.cfg.Node }) {
			a.wanted = append(a.wanted, b.CIDR)
			a.unread = a.unread || !slices.Contains(was, b.CIDR)
		}
	}
}

// refreshFullPools checks which pools have no unclaimed block left, after a new waiter has appeared. This node keeps
// no stash in such a pool, so other nodes need not request it again. The caller holds the writer token.
func (a *Allocator) refreshFullPools(ctx context.Context) error {
	a.mu.Lock()
	unread := a.unread
	a.mu.Unlock()
	if !unread {
		return nil
	}
	if err := a.readNames(ctx, false); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unread = false
	for name, p := range a.pools {
		p.full = a.noneLeft(a.poolNamed(name))
	}
	return nil
}

// scarce reports whether this node should keep no stash in a pool. That is the case if another node waits for its
// addresses or did within stashCalm, or if a pool shared with other nodes has no unclaimed block. a.mu is held.
func (a *Allocator) scarce(mp *model.Pool, p *pool) bool {
	switch {
	case a.cfg.Private:
		return false
	case a.cfg.Now().Sub(p.wanted) < stashCalm || a.isWanted(mp):
		return true
	}
	node, err := a.node()
	return p.full && (err != nil || !pinned(mp, node))
}

// isWanted reports whether another node waits in a block of the pool that this node owns or has addresses in. a.mu is
// held.
func (a *Allocator) isWanted(mp *model.Pool) bool {
	return slices.ContainsFunc(a.wanted, func(cidr netip.Prefix) bool {
		return mp.CIDR.Contains(cidr.Addr()) && (len(a.state.byBlock[cidr]) > 0 || a.blocks[cidr] != nil)
	})
}
