package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
	"github.com/causeway-net/causeway/internal/model"
)

// The reasons of a Service's events.
const (
	reasonAddressAssigned = "AddressAssigned"
	reasonAddressChanged  = "AddressChanged"
	reasonAddressAdopted  = "AddressAdopted"
	reasonAddressReleased = "AddressReleased"
	reasonProblem         = "LoadBalancerAddress"
)

// assigner assigns addresses to Services of type LoadBalancer. Clients use the addresses in a Service's status, so the
// IPAMBlocks follow the status (I9). A new address is allocated in its block before it appears in the status, and an
// address is freed only after it has left the status.
type assigner struct {
	*controller.Worker
	log        *slog.Logger
	core       *builtin.Client
	allocator  allocator
	blockCache *blockCache
	services   serviceCache
	view       func() *view
	mode       func() string
	event      func(ctx context.Context, about corev1.ObjectReference, eventType, reason, action, note string)
	now        func() time.Time

	states map[types.NamespacedName]*serviceState // only the worker uses it

	mu      sync.Mutex
	pending map[types.NamespacedName]bool // the Services that are missing an address
}

// serviceState is what one term remembers about a LoadBalancer Service.
type serviceState struct {
	uid types.UID
	// accepted has the digests for addresses that no block records, such as those of another load balancer.
	accepted  map[corev1.IPFamily]string
	reported  string // the last problems
	writes    int    // recent writes of the status without an edit of the request
	lastWrite time.Time
}

func newAssigner(t *term) *assigner {
	a := &assigner{
		log: t.Log, core: t.Clients.Core, allocator: newAllocator(t), blockCache: t.blockCache, services: serviceCache{t.services.GetIndexer()},
		view: t.view, mode: t.mode, event: t.EventNow, now: t.Now,
		states: map[types.NamespacedName]*serviceState{}, pending: map[types.NamespacedName]bool{},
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

// serviceChanged is called when a Service is added, updated or deleted. It also queues the Services that share an
// address with it, and the pending ones if it may have freed an address or allowed sharing.
func (a *assigner) serviceChanged(old, now *corev1.Service) {
	for _, svc := range []*corev1.Service{old, now} {
		if svc == nil || svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
			continue
		}
		a.Add(keyOf(svc).String())
		for _, addr := range published(svc) {
			for _, other := range a.services.sharers(svc, addr) {
				a.Add(keyOf(other).String())
			}
		}
	}
	if old != nil && len(published(old))+len(old.Spec.ExternalIPs) > 0 {
		a.queuePending(func(types.NamespacedName) bool { return true })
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
	a.queuePending(func(key types.NamespacedName) bool { return loadBalancerBlock || a.requestsAddrIn(key, block.cidr) })
}

func (a *assigner) queuePending(affected func(types.NamespacedName) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key := range a.pending {
		if affected(key) {
			a.Add(key.String())
		}
	}
}

// requestsAddrIn reports whether a Service requests a specific address in block, which may belong to a node.
func (a *assigner) requestsAddrIn(key types.NamespacedName, block netip.Prefix) bool {
	svc := a.services.get(key)
	return svc != nil && slices.ContainsFunc(slices.Collect(maps.Values(requestOf(svc).Addrs)), block.Contains)
}

func (a *assigner) reconcile(ctx context.Context, name string) (time.Duration, error) {
	key := parseKey(name)
	svc := a.services.get(key)
	held := a.held(key)
	if differs(svc, held) {
		// The cache may be older than the blocks. Acting on it could free an address that the Service has.
		if current, err := a.isCurrent(ctx, key, svc); err != nil || !current {
			return time.Second, err
		}
	}
	for addr, u := range held {
		if svc != nil && u.handle == handleOf(svc) {
			continue
		}
		if err := a.release(ctx, key, addr); err != nil {
			return 0, err
		}
		delete(held, addr)
	}
	if svc == nil {
		a.forget(key)
		return 0, nil
	}
	v := a.view()
	hasPools := slices.ContainsFunc(v.pools, func(p model.Pool) bool { return p.Allows(model.UseLoadBalancer) })
	if managed(svc, a.mode()) && (hasPools || len(held) > 0) {
		p := &servicePass{assigner: a, request: requestOf(svc), state: a.stateOf(svc), view: v, held: held}
		return p.run(ctx)
	}
	return 0, a.leave(ctx, svc, held)
}

// differs reports whether an address in held is not in the status of svc, which may be nil.
func differs(svc *corev1.Service, held map[netip.Addr]user) bool {
	for addr, u := range held {
		if svc == nil || u.handle != handleOf(svc) || !slices.Contains(published(svc), addr) {
			return true
		}
	}
	return false
}

// isCurrent reports whether the API server has the cached version of a Service. cached is nil for a missing one.
func (a *assigner) isCurrent(ctx context.Context, key types.NamespacedName, cached *corev1.Service) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	byName := fields.OneTermEqualSelector(metav1.ObjectNameField, key.Name).String()
	list, err := a.core.CoreV1().Services(key.Namespace).List(ctx, metav1.ListOptions{FieldSelector: byName})
	if err != nil {
		return false, fmt.Errorf("read Service %s: %w", key, err)
	}
	if len(list.Items) == 0 {
		return cached == nil, nil
	}
	return cached != nil && cached.ResourceVersion == list.Items[0].ResourceVersion, nil
}

// leave handles a Service to which Causeway assigns nothing. It keeps its addresses, unless it is being deleted.
func (a *assigner) leave(ctx context.Context, svc *corev1.Service, held map[netip.Addr]user) error {
	a.forget(keyOf(svc))
	if svc.Spec.Type == corev1.ServiceTypeLoadBalancer {
		a.stateOf(svc) // so that a later edit is recognized
	}
	keep := published(svc)
	if svc.DeletionTimestamp != nil {
		keep = only(keep, func(addr netip.Addr) bool { return held[addr] == user{} })
	}
	if len(keep) < len(published(svc)) {
		if err := a.writeStatus(ctx, svc, keep); err != nil {
			return err
		}
	}
	return a.releaseOthers(ctx, svc, held, keep)
}

// releaseOthers releases the addresses of held that are not in keep.
func (a *assigner) releaseOthers(ctx context.Context, svc *corev1.Service, held map[netip.Addr]user, keep []netip.Addr) error {
	for addr := range held {
		if slices.Contains(keep, addr) {
			continue
		}
		a.notify(ctx, svc, corev1.EventTypeNormal, reasonAddressReleased, fmt.Sprintf("released %s, which the Service no longer has", addr))
		if err := a.release(ctx, keyOf(svc), addr); err != nil {
			return err
		}
	}
	return nil
}

// stateOf returns the Service's state. A new state accepts the current request.
func (a *assigner) stateOf(svc *corev1.Service) *serviceState {
	s := a.states[keyOf(svc)]
	if s != nil && s.uid == svc.UID {
		return s
	}
	s = &serviceState{uid: svc.UID, accepted: map[corev1.IPFamily]string{}}
	for _, f := range bothFamilies {
		s.accepted[f] = requestOf(svc).digest(f)
	}
	a.states[keyOf(svc)] = s
	return s
}

func (a *assigner) forget(key types.NamespacedName) {
	delete(a.states, key)
	a.setPending(key, false)
}

// writeStatus sets the addresses of .status.loadBalancer.ingress. It fails if the Service has changed since it was read.
func (a *assigner) writeStatus(ctx context.Context, svc *corev1.Service, addrs []netip.Addr) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"resourceVersion": svc.ResourceVersion, "uid": svc.UID},
		"status":   map[string]any{"loadBalancer": map[string]any{"ingress": ingress(svc, addrs)}},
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

// notify records an event about a Service.
func (a *assigner) notify(ctx context.Context, svc *corev1.Service, eventType, reason, note string) {
	about := corev1.ObjectReference{APIVersion: "v1", Kind: "Service", Namespace: svc.Namespace, Name: svc.Name, UID: svc.UID, ResourceVersion: svc.ResourceVersion}
	a.event(ctx, about, eventType, reason, "Assign", note)
}

func (a *assigner) setPending(key types.NamespacedName, pending bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if pending {
		a.pending[key] = true
	} else {
		delete(a.pending, key)
	}
}

// pendingCount returns the number of Services that are missing an address.
func (a *assigner) pendingCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.pending)
}

func listAddrs(addrs []netip.Addr) string { return strings.Trim(fmt.Sprint(addrs), "[]") }
