package ipam

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
)

// maxVacantNamed limits the addresses in the error of a full pool.
const maxVacantNamed = 5

// vacancies is a set of persistent addresses without a pod.
type vacancies map[netip.Addr]bool

// add adds those of a block, if it is in the pool.
func (v vacancies) add(pool netip.Prefix, b *Block) {
	if !pool.Contains(b.CIDR.Addr()) {
		return
	}
	for i, s := range b.Slots {
		if s.Vacant() {
			v[b.Addr(i)] = true
		}
	}
}

// explain adds the addresses to the error of a full pool. It omits the workloads, because any tenant can read the error.
func (v vacancies) explain(err error) error {
	if len(v) == 0 {
		return err
	}
	addrs := slices.SortedFunc(maps.Keys(v), netip.Addr.Compare)
	return fmt.Errorf("%w; stopped virtual machines or StatefulSet replicas keep %d of its addresses, such as %v (kubectl causeway ipam show lists them, and ipam release ADDRESS frees one)",
		err, len(addrs), addrs[:min(len(addrs), maxVacantNamed)])
}
