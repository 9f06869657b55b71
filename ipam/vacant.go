package ipam

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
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
	return fmt.Errorf("%w; virtual machines or StatefulSet replicas without a pod keep %d of its addresses, such as %v (kubectl causeway ipam show lists them, and ipam release ADDRESS frees one)",
		err, len(addrs), addrs[:min(len(addrs), maxVacantNamed)])
}

// VacantIn returns the namespace that keeps a vacant address, or "". Query.VacantIn selects by it.
func (s Slot) VacantIn() string {
	if !s.Vacant() {
		return ""
	}
	w, _ := s.Workload()
	return w.Namespace
}

// checkVacancies returns an error if a namespace has reached its limit of vacant addresses in a pool. No address is taken
// away (I9), so the namespace can exceed the limit by the number of pods that it runs at one time.
func (a *Allocator) checkVacancies(ctx context.Context, w Workload, p *model.Pool) error {
	namespace := w.Namespace
	vacant := 0
	for b, err := range a.cfg.Store.List(ctx, Query{VacantIn: namespace}) {
		if err != nil {
			return err
		}
		for _, s := range b.Slots {
			if s.VacantIn() == namespace && s.Handle != w.Handle() && p.CIDR.Contains(b.CIDR.Addr()) {
				vacant++
			}
		}
	}
	if vacant < p.VacantLimit() {
		return nil
	}
	return notPersistent("namespace %s keeps %d addresses of pool %s for workloads without a pod, and the limit is %d; "+
		"delete such workloads, or have an administrator raise the IPPool's annotation %s", namespace, vacant, p.Name, p.VacantLimit(), model.AnnotationMaxVacant)
}
