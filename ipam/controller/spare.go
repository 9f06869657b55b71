package controller

import (
	"context"
	"net/netip"

	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// isSpare reports whether a vacant address is to be freed although its machine exists. After a migration, a guest that
// is not bridged runs with ordinary addresses. The machine keeps its persistent ones as well only while there is room.
func (c *collector) isSpare(ctx context.Context, w ipam.Workload, addr netip.Addr) bool {
	pool := c.t.view().poolOf(addr)
	if w.Kind != model.KindVirtualMachine || pool == nil || !c.isTight(pool, w.Namespace) {
		return false
	}
	migrated, err := owner.MigratedAway(ctx, c.t.Clients, w.Namespace, w.Name)
	return migrated && err == nil // the next check repeats a failed read
}

// isTight reports whether more than half of a pool is in use, or the namespace has reached its limit of vacant addresses.
func (c *collector) isTight(pool *model.Pool, namespace string) bool {
	inUse, vacant := 0, 0
	c.t.blockCache.withLock(func(blocks map[string]*entry) {
		for _, e := range blocks {
			if !pool.CIDR.Contains(e.cidr.Addr()) {
				continue
			}
			inUse += e.addressCounts.inUse
			for i := range e.vacant {
				if e.block.Slots[i].VacantIn() == namespace {
					vacant++
				}
			}
		}
	})
	size := 1 << min(pool.CIDR.Addr().BitLen()-pool.CIDR.Bits(), 30)
	return inUse > size/2 || vacant >= pool.VacantLimit()
}
