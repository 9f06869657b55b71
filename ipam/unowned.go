package ipam

import (
	"context"
	"fmt"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// A block with a persistent address cannot be deleted. It therefore loses its owner when its node is deleted or no
// longer needs it. A node that finds no block to claim adopts such a block, also with strictAffinity.

// adoptBlock makes this node the owner of b. It returns false if b has another owner.
func (a *Allocator) adoptBlock(b *Block) bool {
	if b.Affinity == "" {
		b.Affinity = hostAffinity + a.cfg.Node
		b.ClaimTime = a.cfg.Now().UTC().Truncate(time.Second)
	}
	return b.Node() == a.cfg.Node
}

// disown gives up an own block. The writer's token is held.
func (a *Allocator) disown(ctx context.Context, b *Block) error {
	next := b.Clone()
	next.Affinity = ""
	next.ClaimTime = time.Time{}
	err := a.cfg.Store.Update(ctx, next)
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil {
		a.stale[b.CIDR] = struct{}{}
		a.touch(b.CIDR)
		return fmt.Errorf("give up block %s: %w", b.CIDR, err)
	}
	a.absorb(next)
	delete(a.empty, b.CIDR)
	a.stopRefills(b.CIDR)
	a.log.Info("block given up; it has only persistent addresses without a pod on this node", "block", b.CIDR.String())
	return nil
}

// countAway counts the persistent addresses of a block that do not need its owner.
func (a *Allocator) countAway(snap *model.Snapshot, b *Block) (n int) {
	if b.Node() == "" {
		return 0
	}
	for i, s := range b.Slots {
		needsOwner := func(holder map[string]string) bool {
			node := holder[AttrNode]
			return node == b.Node() || node != "" && a.cfg.HostRouted != nil && !a.cfg.HostRouted(snap, node, b.Addr(i), false)
		}
		if s.Persistent() && !needsOwner(s.Attrs) && !needsOwner(s.Alternate) {
			n++
		}
	}
	return n
}
