package watch

import (
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// widens reports whether wide can replace narrow. Both must be LoadBalancer pools: unlike a pod, a Service needs nothing
// of the pool that its address came from.
func widens(wide, narrow *model.Pool) bool {
	return wide.Allows(model.UseLoadBalancer) && narrow.Allows(model.UseLoadBalancer) && !wide.Disabled && model.Covers(wide.CIDR, narrow.CIDR)
}

// withoutWidened removes each disabled or terminating pool that another one replaces. Otherwise the older pool would
// take precedence until its last Service is gone, and neither pool would assign addresses.
func (b *builder) withoutWidened(pools []Sourced) []Sourced {
	return slices.DeleteFunc(slices.Clone(pools), func(o Sourced) bool {
		narrow := o.value.(model.Pool)
		if !narrow.Disabled {
			return false
		}
		for _, other := range pools {
			if wide := other.value.(model.Pool); widens(&wide, &narrow) {
				b.problem(o, false, ".spec.cidr", "is %q, and IPPool %s has taken over its addresses; delete this pool", narrow.CIDR, wide.Name)
				return true
			}
		}
		return false
	})
}

// overlapRemedy returns the remedy for a pool that overlaps an active one.
func overlapRemedy(inactive, active *model.Pool) string {
	if widens(inactive, active) {
		return "to widen the range, delete IPPool " + active.Name + "; its Services keep their addresses"
	}
	return "pools must not overlap"
}
