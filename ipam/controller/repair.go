package controller

import (
	"context"
	"slices"

	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/kube"
)

// needsRepair reports whether the block hinders the ADD of a persistent address. ADD waits for the release of a retired
// address, and does not find a handle without its label. The collector's queue is rate-limited, so the sweeper does both.
func (s *sweeper) needsRepair(e *entry) bool {
	for label := range kube.HandleLabels(e.block) {
		if _, ok := e.obj.Labels[label]; !ok && s.storesLabels {
			return true
		}
	}
	return slices.ContainsFunc(e.block.Slots, ipam.Slot.Retired)
}

// repair frees the block's retired addresses. Like every write, it also sets the labels.
func (s *sweeper) repair(ctx context.Context, e *entry) error {
	next := e.block.Clone()
	for i, slot := range e.block.Slots {
		if slot.Retired() {
			free(next, i, s.now(), s.cooldown())
		}
	}
	o, err := s.blocks.update(ctx, e.obj, next)
	if err != nil {
		return err
	}
	s.blockCache.written(o)
	freed := used(e.block) - used(next)
	s.counts.persistentFreed.Add(float64(freed))
	s.log.Info("updated the persistent addresses of a block", "block", e.cidr.String(), "freed", freed)
	return nil
}
