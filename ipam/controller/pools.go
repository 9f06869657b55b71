package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// poolReporter maintains the status conditions and the finalizer of IPPools.
type poolReporter struct {
	*controller.Worker
	log        *slog.Logger
	res        kubeapi.Resource[*v3.IPPool, *v3.IPPoolList]
	pools      cache.Store
	view       func() *view
	blockCache *blockCache
	interval   time.Duration // minimum time between two status writes for one pool
	now        func() time.Time

	mu      sync.Mutex
	usages  map[string]*usage // by pool name; only pools with a valid CIDR
	cidrs   map[string]netip.Prefix
	reports map[string]report
}

func newPoolReporter(t *term) *poolReporter {
	r := &poolReporter{
		log: t.Log, res: kubeapi.NewResource[v3.IPPool, v3.IPPoolList](t.Clients.V3, "ippools", ""), pools: t.pools.GetStore(), view: t.view, blockCache: t.blockCache,
		interval: t.cfg.StatusInterval, now: t.Now, usages: map[string]*usage{}, cidrs: map[string]netip.Prefix{}, reports: map[string]report{},
	}
	r.Worker = controller.NewWorker("pools", t.Log, r.reconcile)
	return r
}

// poolChanged queues an added or updated pool. It recounts the pool's usage if the CIDR is new.
func (r *poolReporter) poolChanged(p *v3.IPPool) {
	defer r.Add(p.Name)
	cidr, ok := prefix(p.Spec.CIDR)
	if !ok {
		return
	}
	r.mu.Lock()
	known := r.cidrs[p.Name] == cidr
	r.mu.Unlock()
	if known {
		return
	}
	size := p.Spec.BlockSize
	if size == 0 {
		size = 122
		if cidr.Addr().Is4() {
			size = 26
		}
	}
	width := cidr.Addr().BitLen()
	u := &usage{bits: width - cidr.Bits(), blockBits: max(0, width-size)}
	r.blockCache.withLock(func(blocks map[string]*entry) {
		for _, e := range blocks {
			if inside(cidr, e.cidr) {
				u.blocks++
				u.add(e.addressCounts, 1)
			}
		}
		r.mu.Lock()
		r.usages[p.Name], r.cidrs[p.Name] = u, cidr
		r.mu.Unlock()
	})
}

// poolGone drops the state of a deleted pool.
func (r *poolReporter) poolGone(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.usages, name)
	delete(r.cidrs, name)
	delete(r.reports, name)
}

func inside(pool, block netip.Prefix) bool {
	return block.IsValid() && pool.Bits() <= block.Bits() && pool.Contains(block.Addr())
}

// blockChanged updates the usage of the pools that contain the block, and queues them.
func (r *poolReporter) blockChanged(old, now *entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, cidr := range r.cidrs {
		u, touched := r.usages[name], false
		if old != nil && inside(cidr, old.cidr) {
			u.blocks--
			u.add(old.addressCounts, -1)
			touched = true
		}
		if now != nil && inside(cidr, now.cidr) {
			u.blocks++
			u.add(now.addressCounts, 1)
			touched = true
		}
		if touched {
			r.Add(name)
		}
	}
}

// usageOf returns a pool's usage and last report, and whether the usage is known.
func (r *poolReporter) usageOf(name string) (usage, report, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u, ok := r.usages[name]
	if !ok {
		return usage{}, r.reports[name], false
	}
	return *u, r.reports[name], true
}

// all returns the usage of all pools, by name.
func (r *poolReporter) all() map[string]usage {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make(map[string]usage, len(r.usages))
	for name, u := range r.usages {
		out[name] = *u
	}
	return out
}

func (r *poolReporter) reconcile(ctx context.Context, name string) (time.Duration, error) {
	obj, exists, _ := r.pools.GetByKey(name)
	if !exists {
		return 0, nil
	}
	p := obj.(*v3.IPPool)
	s, ok := r.view().poolState[name]
	if !ok {
		return 0, nil // the view is stale; its refresh queues the pool again
	}
	u, rep, counted := r.usageOf(name)
	if !counted && s.reason != reasonInvalid {
		return 0, nil // poolChanged counts its blocks, and queues it again
	}
	if isDeleted(p) {
		if wait, done, err := r.advanceDeletion(ctx, p, s, u.blocks); done {
			return wait, err
		}
	}
	if fin, changed := finalizers(p, s, u.blocks); changed {
		if err := r.patchFinalizers(ctx, p, fin); err != nil {
			return 0, err
		}
		return 0, nil // the watch event for this patch queues the pool again
	}
	var have []metav1.Condition
	if p.Status != nil {
		have = p.Status.Conditions
	}
	now := r.now()
	out, urgent, numbers := controller.MergeConditions(have, conditions(s, u, p.Generation), now, conditionExhausted)
	wait, ok := rep.due(u, urgent, numbers, now, r.interval)
	switch {
	case !ok:
		return 0, nil
	case wait > 0:
		return wait, nil
	}
	if err := r.patchStatus(ctx, p, out); err != nil {
		return 0, err
	}
	r.mu.Lock()
	if _, ok := r.usages[name]; ok {
		r.reports[name] = report{at: now, usage: u, known: true}
	}
	r.mu.Unlock()
	return 0, nil
}

func (r *poolReporter) patchStatus(ctx context.Context, p *v3.IPPool, conditions []metav1.Condition) error {
	return r.patch(ctx, p, map[string]any{
		"metadata": map[string]any{"resourceVersion": p.ResourceVersion, "uid": p.UID},
		"status":   map[string]any{"conditions": conditions},
	}, "status")
}

func (r *poolReporter) patchFinalizers(ctx context.Context, p *v3.IPPool, finalizers []string) error {
	err := r.patch(ctx, p, map[string]any{
		"metadata": map[string]any{"resourceVersion": p.ResourceVersion, "uid": p.UID, "finalizers": finalizers},
	})
	if err == nil && p.DeletionTimestamp != nil {
		r.log.Info("removed the finalizer of a deleted pool that no block needs", "pool", p.Name)
	}
	return err
}

func (r *poolReporter) patch(ctx context.Context, p *v3.IPPool, patch map[string]any, sub ...string) error {
	data, err := json.Marshal(patch)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	if _, err := r.res.MergePatch(ctx, p.Name, data, sub...); err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("write IPPool %s: %w", p.Name, err)
	}
	return nil
}
