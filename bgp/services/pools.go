package services

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// pool is an IPPool that selects nodes or sets weights for the Service addresses within it.
type pool struct {
	name string
	cidr netip.Prefix
	model.Steering
	nodes *nodeSelector
}

// setPools stores the pools that have such annotations, and reports whether they changed. mu is held.
func (a *Announcer) setPools(all []model.Pool) bool {
	var pools []pool
	for i := range all {
		if p := &all[i]; p.Steering != (model.Steering{}) {
			pools = append(pools, pool{name: p.Name, cidr: p.CIDR, Steering: p.Steering})
		}
	}
	same := func(x, y pool) bool { return x.name == y.name && x.cidr == y.cidr && x.Steering == y.Steering }
	if slices.EqualFunc(pools, a.pools, same) {
		return false
	}
	for i, p := range pools {
		pools[i].nodes = newNodeSelector(model.Object{Kind: "IPPool", Name: p.name}, p.AdvertiseFrom)
	}
	a.pools = pools
	return true
}

// poolOf returns the most specific pool that contains all of p, or the zero pool. mu is held.
func (a *Announcer) poolOf(p netip.Prefix) (out pool) {
	for _, x := range a.pools {
		if x.cidr.Contains(p.Addr()) && x.cidr.Bits() <= p.Bits() && x.cidr.Bits() > out.cidr.Bits() {
			out = x
		}
	}
	return out
}
