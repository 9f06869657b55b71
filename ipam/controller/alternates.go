package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/ipam"
)

// This file removes the alternate holders on nodes that are not ready: the target of a failed migration, or the source of
// a successful one. Such a pod has no guest, so its node need not be switched off first.

// alternatesKey is the prefix of a queue key with a Node's name.
const alternatesKey = "alternates/"

func notReady(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue
	})
}

// isDown reports whether a Node is deleted or not ready.
func (s *sweeper) isDown(node string) bool {
	n, exists, _ := s.nodes.GetByKey(node) // an informer's store never returns an error
	return !exists || notReady(n.(*corev1.Node))
}

func isAlternate(s ipam.Slot, node string) bool {
	return s.Alternate[ipam.AttrNode] == node && s.Persistent()
}

func (s *sweeper) reconcileAlternates(ctx context.Context, node string) (time.Duration, error) {
	blocks := slices.DeleteFunc(s.blockCache.ofNode(node), func(e *entry) bool {
		return !slices.ContainsFunc(e.block.Slots, func(slot ipam.Slot) bool { return isAlternate(slot, node) })
	})
	if len(blocks) == 0 || s.api == nil || !s.isDown(node) {
		return 0, nil
	}
	c, err := s.claims(ctx, node)
	if err != nil {
		return 0, err
	}
	for _, e := range blocks {
		if err := s.clearAlternates(ctx, e, node, c); err != nil {
			return 0, err
		}
	}
	return recheckHolders, nil
}

// clearAlternates removes the node's alternate holders that have neither a Pod nor the guest.
func (s *sweeper) clearAlternates(ctx context.Context, e *entry, node string, c claims) error {
	var stale []int
	for i, slot := range e.block.Slots {
		if !isAlternate(slot, node) {
			continue
		}
		pod := owner.Pod{Namespace: slot.Alternate[ipam.AttrNamespace], Name: slot.Alternate[ipam.AttrPod], Node: node}
		guest, err := owner.MayHaveGuest(ctx, s.api, pod, ipam.OwnerOf(slot.Alternate))
		switch {
		case err != nil:
			return fmt.Errorf("holder of %s: %w", e.block.Addr(i), err)
		case guest && slot.Attrs[ipam.AttrNode] == "":
			return s.promote(ctx, e, i)
		case !guest && !c.holdsAs(e.block.Addr(i), slot.Alternate):
			stale = append(stale, i)
		}
	}
	return s.removeHolders(ctx, e, node, stale, "is not ready and does not have the guest")
}

// promote makes the only holder of a slot the active one. The guest may have moved to a node that cannot write that.
// The holder then stays until its node is fenced, also after the instance is deleted (I1).
func (s *sweeper) promote(ctx context.Context, e *entry, i int) error {
	next := e.block.Clone()
	next.Slots[i].Attrs = next.Slots[i].Alternate
	next.Slots[i].Alternate = nil
	o, err := s.blocks.update(ctx, e.obj, next)
	if err != nil {
		return err
	}
	s.blockCache.written(o)
	s.log.Info("a guest may have moved to a node that is not ready; its pod is now the active holder", "address", next.Addr(i))
	return nil
}
