package controller

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// assigner assigns addresses to Services of type LoadBalancer. The IPAMBlocks are the source of truth. An address is
// allocated in its block before it appears in the Service's status, and is freed only after it was removed from the
// status.
type assigner struct {
	*controller.Worker
	log        *slog.Logger
	core       kubernetes.Interface
	allocator  allocator
	blockCache *blockCache
	services   cache.Store
	view       func() *view
	mode       func() string
	event      controller.EventFunc
	now        func() time.Time
	counts     *counters

	mu      sync.Mutex
	pending map[string]string // key of each Service that is missing an address → last reported reason
}

func newAssigner(t *term) *assigner {
	a := &assigner{
		log: t.Log, core: t.Clients.Core, allocator: newAllocator(t), blockCache: t.blockCache, services: t.services.GetStore(),
		view: t.view, mode: t.mode, event: t.Event, now: t.Now, counts: t.counts, pending: map[string]string{},
	}
	a.Worker = controller.NewWorker("load balancer addresses", t.Log, a.reconcile)
	return a
}

// start queues every Service that has an address or may need one. A Service that was deleted while no controller ran
// is found only through the blocks.
func (a *assigner) start() {
	a.queueAll()
	for _, s := range a.blockCache.services() {
		a.Add(s.String())
	}
}

// queueAll queues all LoadBalancer Services. It is called when pools or the assignment mode change.
func (a *assigner) queueAll() {
	for _, obj := range a.services.List() {
		if svc := obj.(*corev1.Service); svc.Spec.Type == corev1.ServiceTypeLoadBalancer {
			a.Add(keyOf(svc).String())
		}
	}
}

// serviceChanged is called when a Service is added, updated or deleted.
func (a *assigner) serviceChanged(old, now *corev1.Service) {
	for _, svc := range []*corev1.Service{old, now} {
		if svc != nil && svc.Spec.Type == corev1.ServiceTypeLoadBalancer {
			a.Add(keyOf(svc).String())
			return
		}
	}
}

// blockChanged queues the Services that have or had an address in the block. It also queues pending Services for
// which the change may have freed an address.
func (a *assigner) blockChanged(old, now *entry) {
	loadBalancerBlock := false
	block := now
	for _, e := range []*entry{old, now} {
		if e == nil {
			continue
		}
		block = e
		loadBalancerBlock = loadBalancerBlock || e.block != nil && e.block.Affinity == loadBalancerAffinity
		for _, s := range e.services {
			a.Add(s.String())
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for key := range a.pending {
		if loadBalancerBlock || a.requestsAddrIn(key, block.cidr) {
			a.Add(key)
		}
	}
}

// requestsAddrIn reports whether a Service requests a specific address in block, which may belong to a node.
func (a *assigner) requestsAddrIn(key string, block netip.Prefix) bool {
	obj, exists, _ := a.services.GetByKey(key)
	if !exists {
		return false
	}
	svc := obj.(*corev1.Service)
	w, err := parseRequest(svc.Annotations)
	if err == nil {
		err = w.addLoadBalancerIP(svc, nil)
	}
	return err == nil && slices.ContainsFunc(w.addrs, block.Contains)
}

// held returns the addresses allocated to the Service named key. mine have the given handle. stale have another
// handle, and belong to an earlier Service with the same name.
func (a *assigner) held(key types.NamespacedName, handle string) (mine, stale []holding) {
	for _, e := range a.blockCache.ofService(key) {
		for i, s := range e.block.Slots {
			if !strings.HasPrefix(s.Handle, handlePrefix) || s.Attrs[attrService] != key.Name || s.Attrs[ipam.AttrNamespace] != key.Namespace {
				continue
			}
			h := holding{e.obj.Name, e.block.Addr(i)}
			if s.Handle == handle {
				mine = append(mine, h)
			} else {
				stale = append(stale, h)
			}
		}
	}
	return mine, stale
}

func (a *assigner) reconcile(ctx context.Context, name string) (time.Duration, error) {
	namespace, n, _ := strings.Cut(name, "/")
	key := types.NamespacedName{Namespace: namespace, Name: n}
	obj, exists, _ := a.services.GetByKey(name)
	if !exists {
		a.clearPending(name)
		_, stale := a.held(key, "")
		return 0, a.release(ctx, key, stale)
	}
	svc := obj.(*corev1.Service)
	mine, stale := a.held(key, handleOf(svc))
	if err := a.release(ctx, key, stale); err != nil {
		return 0, err
	}
	ours, explicit := managed(svc, a.mode())
	if !ours {
		a.clearPending(name)
		if len(mine) == 0 {
			return 0, nil
		}
		if svc.Spec.Type == corev1.ServiceTypeLoadBalancer {
			if err := a.writeStatus(ctx, svc, without(svc.Status.LoadBalancer.Ingress, addrs(mine))); err != nil {
				return 0, err
			}
		}
		return 0, a.release(ctx, key, mine)
	}
	v := a.view()
	if !slices.ContainsFunc(v.pools, func(p model.Pool) bool { return p.Allows(model.UseLoadBalancer) }) {
		a.clearPending(name)
		return 0, nil // another LoadBalancer implementation may be in use
	}
	if len(mine) == 0 && !explicit && foreign(svc, v) {
		a.markPending(svc, []string{".status.loadBalancer.ingress has an entry from no Causeway IPPool, so another implementation manages this Service; set .spec.loadBalancerClass to choose one"})
		return 0, nil
	}
	return a.assign(ctx, svc, v, mine)
}

func (a *assigner) assign(ctx context.Context, svc *corev1.Service, v *view, mine []holding) (time.Duration, error) {
	p := decide(svc, v, addrs(mine))
	var again time.Duration
	var excluded []string // why the namespace has no pool of a family
	for _, w := range p.wants {
		w, why := a.forNamespace(ctx, w, svc.Namespace)
		if why != nil {
			again = namespaceRetry
			if !errors.Is(why, errNotSelected) || !optional(svc) {
				p.problems = append(p.problems, why.Error())
			}
			excluded = append(excluded, why.Error())
			continue
		}
		c, why := choose(w, v, a.blockCache.all(), a.now())
		if why != nil {
			p.problems = append(p.problems, why.Error())
			if errors.Is(why, errNoFreeAddress) && v.cooldown() > 0 {
				again = v.cooldown() + time.Second // retry when the current cooldowns have expired
			}
			// Keep the old address until the requested one is available.
			for _, d := range p.drop {
				if family(d) == w.family && !slices.ContainsFunc(p.keep, func(k netip.Addr) bool { return family(k) == w.family }) {
					p.keep = append(p.keep, d)
				}
			}
			continue
		}
		if err := a.allocate(ctx, svc, c); err != nil {
			return 0, err
		}
		p.keep = append(p.keep, c.addr)
	}
	if len(p.keep) == 0 && len(p.problems) == 0 {
		p.problems = excluded
	}
	if len(p.keep) == 0 && len(p.problems) == 0 {
		p.problems = append(p.problems, fmt.Sprintf("no IPPool with allowedUses [LoadBalancer] can assign addresses of the families %v", svc.Spec.IPFamilies))
	}
	if err := a.writeStatus(ctx, svc, ingress(svc, p.keep)); err != nil {
		return 0, err
	}
	drop := slices.DeleteFunc(mine, func(h holding) bool { return slices.Contains(p.keep, h.addr) })
	if err := a.release(ctx, keyOf(svc), drop); err != nil {
		return 0, err
	}
	if len(p.problems) > 0 {
		a.markPending(svc, p.problems)
		return again, nil
	}
	a.clearPending(keyOf(svc).String())
	return 0, nil
}

// allocate records the chosen address as the Service's.
func (a *assigner) allocate(ctx context.Context, svc *corev1.Service, c choice) error {
	attrs := map[string]string{attrService: svc.Name, ipam.AttrNamespace: svc.Namespace, ipam.AttrType: string(corev1.ServiceTypeLoadBalancer)}
	if err := a.allocator.allocate(ctx, c, loadBalancerAffinity, handleOf(svc), attrs); err != nil {
		return err
	}
	a.log.Info("assigned an address to a Service", "service", keyOf(svc).String(), "address", c.addr.String(), "block", c.cidr.String())
	return nil
}

// release frees the given addresses if they are still allocated to the Service.
func (a *assigner) release(ctx context.Context, key types.NamespacedName, in []holding) error {
	freed, err := a.allocator.release(ctx, in, func(s ipam.Slot) bool {
		return strings.HasPrefix(s.Handle, handlePrefix) && s.Attrs[attrService] == key.Name && s.Attrs[ipam.AttrNamespace] == key.Namespace
	})
	for block, released := range freed {
		a.log.Info("released addresses of a Service", "service", key.String(), "addresses", released, "block", block.String())
	}
	return err
}

// writeStatus sets .status.loadBalancer.ingress unless it is already up to date.
func (a *assigner) writeStatus(ctx context.Context, svc *corev1.Service, in []corev1.LoadBalancerIngress) error {
	if sameIngress(svc.Status.LoadBalancer.Ingress, in) {
		return nil
	}
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": svc.ResourceVersion, "uid": svc.UID},
		"status":   map[string]any{"loadBalancer": map[string]any{"ingress": in}},
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	_, err = a.core.CoreV1().Services(svc.Namespace).Patch(ctx, svc.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("write the status of Service %s: %w", keyOf(svc), err)
	}
	return nil
}

// markPending records that a Service is missing an address. It logs and emits an event when the reason changes.
func (a *assigner) markPending(svc *corev1.Service, problems []string) {
	text := strings.Join(problems, "; ")
	key := keyOf(svc).String()
	a.mu.Lock()
	reported := a.pending[key] == text
	a.pending[key] = text
	a.mu.Unlock()
	if reported {
		return
	}
	a.log.Warn("cannot assign an address to a Service", "service", key, "reason", text)
	a.event(corev1.ObjectReference{APIVersion: "v1", Kind: "Service", Namespace: svc.Namespace, Name: svc.Name, UID: svc.UID, ResourceVersion: svc.ResourceVersion},
		corev1.EventTypeWarning, "LoadBalancerAddress", "Assign", text)
}

func (a *assigner) clearPending(key string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.pending, key)
}

// pendingCount returns the number of Services that are missing an address.
func (a *assigner) pendingCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.pending)
}
