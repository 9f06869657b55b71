package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/ipam"
)

// This file removes the holders of persistent addresses on nodes that are switched off. A missing Pod alone is no
// proof, because a force-deleted pod still runs on a node that is cut off (I1). Its Node must also be deleted, or have
// the taint node.kubernetes.io/out-of-service.

// holdersKey is the prefix of a queue key with a Node's name.
const holdersKey = "holders/"

// recheckHolders is the time between two lists of such a node's pods. Their replacements wait meanwhile.
const recheckHolders = 3 * time.Second

func outOfService(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService })
}

// holdsPersistent reports whether a pod on the node is the active or alternate holder of a persistent address.
func holdsPersistent(s ipam.Slot, node string) bool { return s.HolderOn(node) != nil && s.Persistent() }

func (s *sweeper) reconcileHolders(ctx context.Context, node string) (time.Duration, error) {
	blocks := slices.DeleteFunc(s.blockCache.ofNode(node), func(e *entry) bool {
		return !slices.ContainsFunc(e.block.Slots, func(slot ipam.Slot) bool { return holdsPersistent(slot, node) })
	})
	if len(blocks) == 0 {
		return 0, nil
	}
	since, deleted := s.goneSince(node)
	if wait := since.Add(s.grace).Sub(s.now()); deleted && wait > 0 {
		return wait, nil
	}
	if off, err := s.switchedOff(ctx, node, deleted); err != nil || !off {
		return 0, err
	}
	c, err := s.claims(ctx, node)
	if err != nil {
		return 0, err
	}
	var again time.Duration
	for _, e := range blocks {
		held, err := s.clearHolders(ctx, e, node, c)
		if err != nil {
			return 0, err
		}
		if held {
			again = min(recheckHolders, s.grace)
		}
	}
	s.forget(node)
	return again, nil
}

// switchedOff reads the Node from the API server. A deletion counts only after its grace period.
func (s *sweeper) switchedOff(ctx context.Context, node string, graceExpired bool) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	n, err := s.core.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return graceExpired, nil
	}
	if err != nil {
		return false, fmt.Errorf("read node %s: %w", node, err)
	}
	return outOfService(n), nil
}

// clearHolders removes the node's holders whose Pods are gone, and reports whether any holder remains.
func (s *sweeper) clearHolders(ctx context.Context, e *entry, node string, c claims) (held bool, err error) {
	var stale []int
	for i, slot := range e.block.Slots {
		switch {
		case !holdsPersistent(slot, node):
		case c.holdsAs(e.block.Addr(i), slot.HolderOn(node)):
			held = true
		default:
			stale = append(stale, i)
		}
	}
	return held, s.removeHolders(ctx, e, node, stale, "is deleted or out of service")
}

// removeHolders removes the node's holders from the given slots. state describes the node.
func (s *sweeper) removeHolders(ctx context.Context, e *entry, node string, slots []int, state string) error {
	if len(slots) == 0 {
		return nil
	}
	next := e.block.Clone()
	var cleared []string
	for _, i := range slots {
		next.Slots[i] = next.Slots[i].WithoutHolder(node)
		cleared = append(cleared, next.Addr(i).String())
	}
	o, err := s.blocks.update(ctx, e.obj, next)
	if err != nil {
		return err
	}
	s.blockCache.written(o)
	s.counts.holdersCleared.Add(float64(len(cleared)))
	s.log.Info("removed the holders of persistent addresses on a node that "+state, "node", node, "addresses", cleared)
	s.event(blockReference(o), corev1.EventTypeNormal, "AddressHolderRemoved", "RemoveHolder",
		fmt.Sprintf("Node %s %s, so its pods no longer hold %v", node, state, cleared))
	return nil
}
