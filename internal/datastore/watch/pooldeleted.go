package watch

import (
	"slices"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

func deletionOf(p *v3.IPPool) model.PoolDeletion {
	switch {
	case p.Annotations[model.AnnotationDeletedPool] != "":
		return model.PoolPlaceholder
	case p.DeletionTimestamp != nil:
		return model.PoolTerminating
	}
	return ""
}

// succeeds reports whether next can take over the blocks of the deleted pool old. A terminating pool passes them only to
// a pool of the same range: as in Calico, other overlapping pools wait for it.
func succeeds(next, old *model.Pool) bool {
	switch {
	case next.BlockSize != old.BlockSize, next.Allows(model.UseLoadBalancer) != old.Allows(model.UseLoadBalancer):
		return false
	case old.Deletion == model.PoolTerminating:
		return next.Deletion != model.PoolTerminating && next.CIDR == old.CIDR
	case old.Deletion == model.PoolPlaceholder:
		return next.Deletion == "" && model.Covers(next.CIDR, old.CIDR)
	}
	return false
}

// withoutSucceeded removes each deleted pool that has a successor. pools are sorted by precedence. The successor takes
// the deleted pool's position, so that a third pool cannot displace it.
func withoutSucceeded(pools []Sourced) []Sourced {
	pools = slices.Clone(pools)
	for i := 0; i < len(pools); {
		old := pools[i].value.(model.Pool)
		k := -1
		if old.Deletion != "" {
			k = slices.IndexFunc(pools, func(o Sourced) bool {
				next := o.value.(model.Pool)
				return succeeds(&next, &old)
			})
		}
		if k < 0 {
			i++
			continue
		}
		pools[min(i, k)] = pools[k]
		pools = slices.Delete(pools, max(i, k), max(i, k)+1)
	}
	return pools
}

// placeholdersFirst orders placeholders before other pools. A placeholder is new, but its blocks are in use.
func placeholdersFirst(x, y Sourced) int {
	rank := func(o Sourced) int {
		if o.value.(model.Pool).Deletion == model.PoolPlaceholder {
			return 0
		}
		return 1
	}
	return rank(x) - rank(y)
}

// reportDeleted adds a problem for an active pool whose deletion waits. New pods may get no address of its family.
func (b *builder) reportDeleted(o Sourced) {
	if b.opt.KeepContent { // a check of manifests does not know the blocks
		return
	}
	const waits = "gives no new addresses, and stays until its last address is released; to cancel the deletion,"
	switch p := o.value.(model.Pool); p.Deletion {
	case model.PoolPlaceholder:
		b.problem(o, false, "", "holds the range %s of a deleted pool. It %s revert the commit or apply that pool again", p.CIDR, waits)
	case model.PoolTerminating:
		b.problem(o, false, "", "is being deleted. It %s create a pool with the same spec and another name", waits)
	}
}
