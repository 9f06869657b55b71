package controller

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/ipam"
)

// allocator records and frees the addresses that belong to no node: those of Services and of EgressGateways.
type allocator struct {
	blocks     blockClient
	blockCache *blockCache
	cooldown   func() time.Duration
	now        func() time.Time
}

func newAllocator(t *term) allocator {
	return allocator{blocks: t.blockClient, blockCache: t.blockCache, cooldown: t.cooldown, now: t.Now}
}

// holding is one allocated address.
type holding struct {
	block string // name of the IPAMBlock
	addr  netip.Addr
}

func addrs(in []holding) []netip.Addr {
	var out []netip.Addr
	for _, h := range in {
		out = append(out, h.addr)
	}
	return out
}

// allocate records the chosen address in its block, and claims the block with the affinity if it is new. It adds a
// timestamp to attrs.
func (a allocator) allocate(ctx context.Context, c choice, affinity, handle string, attrs map[string]string) error {
	attrs[ipam.AttrTimestamp] = a.now().UTC().Format("2006-01-02 15:04:05.999999999 -0700 MST")
	var o *v3.IPAMBlock
	var err error
	if c.entry == nil {
		b := ipam.NewBlock(c.cidr, "", a.now())
		b.Affinity = affinity
		take(b, b.Ordinal(c.addr), handle, attrs)
		o, err = a.blocks.create(ctx, b)
	} else {
		b := c.entry.block.Clone()
		take(b, b.Ordinal(c.addr), handle, attrs)
		o, err = a.blocks.update(ctx, c.entry.obj, b)
		if apierrors.IsNotFound(err) { // the sweeper has deleted the empty block; a conflict is retried without a log line
			return apierrors.NewConflict(v3.SchemeGroupVersion.WithResource("ipamblocks").GroupResource(), c.entry.obj.Name, err)
		}
	}
	if err != nil {
		return err
	}
	a.blockCache.written(o)
	return nil
}

// release frees those of the addresses whose slots still satisfy owned. It returns them by block, also after an error.
func (a allocator) release(ctx context.Context, in []holding, owned func(ipam.Slot) bool) (map[netip.Prefix][]netip.Addr, error) {
	byBlock := map[string][]netip.Addr{}
	for _, h := range in {
		byBlock[h.block] = append(byBlock[h.block], h.addr)
	}
	freed := map[netip.Prefix][]netip.Addr{}
	for _, name := range slices.Sorted(maps.Keys(byBlock)) {
		e := a.blockCache.get(name)
		if e == nil || e.block == nil {
			continue
		}
		b := e.block.Clone()
		mine := slices.DeleteFunc(byBlock[name], func(addr netip.Addr) bool { return !owned(b.Slots[b.Ordinal(addr)]) })
		for _, addr := range mine {
			free(b, b.Ordinal(addr), a.now(), a.cooldown())
		}
		o, err := a.blocks.update(ctx, e.obj, b)
		if apierrors.IsNotFound(err) {
			a.blockCache.drop(e.obj)
			continue
		} else if err != nil {
			return freed, err
		}
		a.blockCache.written(o)
		freed[e.cidr] = mine
	}
	return freed, nil
}
