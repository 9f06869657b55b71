package watch

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// blockPools maps each block to the pool that it belonged to when its pods got their addresses.
type blockPools map[netip.Prefix]model.Pool

// keepPools handles blocks in use whose pool was deleted or replaced. Running pods still depend on that pool's
// natOutgoing and encapsulation. In Kubernetes a finalizer keeps the pool until its blocks are released, as in Calico,
// but a directory datastore has no finalizers.
//
// A block without a pool therefore becomes a disabled pool of its own, with the former pool's settings, until IPAM
// releases it. If another pool now covers the block, that pool's settings apply, and lost settings are reported.
// keepPools returns the blockPools for the next build.
func (b *builder) keepPools() blockPools {
	if b.homes == nil || b.opt.OwnBlocks {
		return b.homes
	}
	used := map[netip.Prefix]bool{}
	for _, o := range b.blockObjects {
		if v := o.value.(block); v.used {
			used[v.CIDR] = true
		}
	}
	next := make(blockPools, len(b.s.Blocks))
	gone := map[string][]string{} // orphaned blocks, by the name of their former pool
	var kept []model.Pool
	for _, block := range b.s.Blocks {
		if !used[block.CIDR] {
			continue
		}
		home, known := b.homes[block.CIDR]
		i := slices.IndexFunc(b.s.Pools, func(p model.Pool) bool { return p.CIDR.Overlaps(block.CIDR) })
		switch {
		case i >= 0 && (!known || b.s.Pools[i].Name == home.Name || !b.reportLostSetting(home, &b.s.Pools[i], block.CIDR)):
			next[block.CIDR] = b.s.Pools[i]
		case i >= 0:
			next[block.CIDR] = home
		case known:
			next[block.CIDR] = home
			gone[home.Name] = append(gone[home.Name], block.CIDR.String())
			home.Name, home.CIDR, home.Disabled = home.Name+"@"+block.CIDR.String(), block.CIDR, true
			// Tunnel addresses are never released by themselves, so they would keep the block forever.
			home.AllowedUses = slices.DeleteFunc(slices.Clone(home.AllowedUses), func(u model.Use) bool { return u == model.UseTunnel })
			kept = append(kept, home)
		default:
			b.s.Problems = append(b.s.Problems, model.Problem{
				Object: model.Object{Kind: v3.KindIPAMBlock, Name: v3.BlockName(block.CIDR)}, Ignored: true,
				Message: "lies in no IPPool, so its pods get neither NAT nor encapsulation; restore their pool (with disabled: true to phase it out) or restart the pods",
			})
		}
	}
	b.s.Pools = append(b.s.Pools, kept...)
	for name, blocks := range gone {
		b.s.Problems = append(b.s.Problems, model.Problem{
			Object:  model.Object{Kind: v3.KindIPPool, Name: name},
			Ignored: slices.ContainsFunc(b.s.Pools, func(p model.Pool) bool { return p.Name == name }), // the pool exists, with another CIDR
			Message: fmt.Sprintf("no longer holds blocks that are in use (%s): their pods keep its natOutgoing and encapsulation while this agent runs; restore the pool (with disabled: true to phase it out) or restart the pods", strings.Join(blocks, ", ")),
		})
	}
	return next
}

// reportLostSetting reports whether the block's pods lose NAT or encapsulation by moving from the pool home to p. If
// so, it adds a problem.
func (b *builder) reportLostSetting(home model.Pool, p *model.Pool, block netip.Prefix) bool {
	field := ""
	switch {
	case home.NATOutgoing && !p.NATOutgoing:
		field = ".spec.natOutgoing"
	case home.IPIPMode != model.EncapNever && p.IPIPMode == model.EncapNever && p.VXLANMode == model.EncapNever:
		field = ".spec.ipipMode"
	case home.VXLANMode != model.EncapNever && p.IPIPMode == model.EncapNever && p.VXLANMode == model.EncapNever:
		field = ".spec.vxlanMode"
	default:
		return false
	}
	o := b.poolObjects[slices.IndexFunc(b.poolObjects, func(o Sourced) bool { return o.Key.Name == p.Name })]
	b.problem(o, true, field, "is off, but the pods in %s got their addresses from IPPool %s, where it was on; set it here too, or restart the pods", block, home.Name)
	return true
}
