package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	api "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/egress"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/ipam"
)

// How IPAMBlocks record egress addresses. The handle ends with the gateway's UID.
const (
	egressAffinity     = "virtual:egress"
	egressHandlePrefix = "egress-"
	attrGateway        = "egressGateway"
)

// retryEgress is the interval of passes while an address is missing. Cooldowns and ServiceCIDRs cause no events.
const retryEgress = 30 * time.Second

// isEgress reports whether a slot is an EgressGateway's. An agent can write only slots that name its node, so it cannot
// forge one.
func isEgress(s ipam.Slot) bool {
	return strings.HasPrefix(s.Handle, egressHandlePrefix) && s.Attrs[attrGateway] != "" && s.Attrs[ipam.AttrNode] == ""
}

func gatewayOf(s ipam.Slot) types.NamespacedName {
	return types.NamespacedName{Namespace: s.Attrs[ipam.AttrNamespace], Name: s.Attrs[attrGateway]}
}

// gatewayID identifies one EgressGateway. A gateway that is created again with the same name has another handle.
type gatewayID struct {
	types.NamespacedName
	handle string
}

func idOf(g *api.EgressGateway) gatewayID {
	return gatewayID{types.NamespacedName{Namespace: g.Namespace, Name: g.Name}, egressHandlePrefix + string(g.UID)}
}

// egressAssigner assigns addresses and nodes to EgressGateways. As for Services, the IPAMBlocks are the source of truth:
// an address is allocated before it appears in a status, and is freed only after it has left the status.
//
// Each pass handles all gateways, because they compete for addresses and nodes.
type egressAssigner struct {
	worker    *controller.Worker
	log       *slog.Logger
	clients   *kubeapi.Clients
	allocator allocator
	services  serviceCache
	view      func() *view
	event     controller.EventFunc
	// gateways is not shared: the term must not wait for a CRD or a right that an upgrade has not installed yet.
	gateways cache.SharedIndexInformer

	counted chan struct{}                  // a gateway was created or deleted
	inputs  atomic.Pointer[egressInputs]   // nil while there is no gateway, and until they have synced
	pools   atomic.Pointer[[]netip.Prefix] // the CIDRs of the pools that gateways name
}

func newEgressAssigner(t *term) *egressAssigner {
	a := &egressAssigner{
		log: t.Log, clients: t.Clients, allocator: newAllocator(t), services: serviceCache{t.services.GetIndexer()},
		view: t.view, event: t.Event, counted: make(chan struct{}, 1),
		gateways: controller.NewInformer(&api.EgressGateway{}, controller.DropManagedFields, t.Clients.EgressGateways(metav1.NamespaceAll).Source(nil)),
	}
	a.pools.Store(new([]netip.Prefix))
	a.worker = controller.NewWorker("egress addresses", t.Log, a.reconcile)
	return a
}

func (a *egressAssigner) String() string { return a.worker.String() }

func (a *egressAssigner) queue() { a.worker.Add("all") }

func (a *egressAssigner) addHandlers() error {
	var logged string // the last error, so that a persistent one is logged once
	return errors.Join(
		a.gateways.SetWatchErrorHandlerWithContext(func(ctx context.Context, r *cache.Reflector, err error) {
			if !apierrors.IsNotFound(err) && !apierrors.IsForbidden(err) {
				cache.DefaultWatchErrorHandler(ctx, r, err)
			} else if err.Error() != logged {
				logged = err.Error()
				a.log.Info("EgressGateways get no addresses until this release's CRDs and RBAC rules are applied", "cause", err)
			}
		}),
		controller.OnChange(a.gateways, func(old, now *api.EgressGateway) {
			a.queue()
			if old == nil || now == nil {
				select {
				case a.counted <- struct{}{}:
				default:
				}
			}
		}))
}

// blockChanged starts a pass if the block has egress addresses or is in a pool of a gateway.
func (a *egressAssigner) blockChanged(old, now *entry) {
	for _, e := range []*entry{old, now} {
		if e != nil && (e.egress || slices.ContainsFunc(*a.pools.Load(), e.cidr.Overlaps)) {
			a.queue()
		}
	}
}

// Run implements task.Task. The shared informers must have synced.
func (a *egressAssigner) Run(ctx context.Context) error {
	return task.Run(ctx, a.log, a.worker, informerTask("egressgateways", a.gateways), task.Func("egress inputs", a.watchInputs))
}

func (a *egressAssigner) reconcile(ctx context.Context, _ string) (time.Duration, error) {
	if !a.gateways.HasSynced() {
		return 0, nil // watchInputs starts a pass after the sync
	}
	gateways, v := controller.Objects[*api.EgressGateway](a.gateways), a.view()
	// A gateway with addresses precedes one that may request them. Among requests, the oldest wins.
	slices.SortFunc(gateways, func(x, y *api.EgressGateway) int {
		return cmp.Or(cmp.Compare(min(len(y.Status.Addresses), 1), min(len(x.Status.Addresses), 1)),
			x.CreationTimestamp.Compare(y.CreationTimestamp.Time), cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.Name, y.Name))
	})
	var cidrs []netip.Prefix
	exists := map[gatewayID]bool{}
	for _, g := range gateways {
		exists[idOf(g)] = true
		pools, _ := namedPools(g, v)
		for _, pool := range pools {
			cidrs = append(cidrs, pool.CIDR)
		}
	}
	a.pools.Store(&cidrs) // before the blocks are read, so that no change is missed

	var errs []error
	held := a.held()
	for id, holdings := range held {
		if !exists[id] {
			errs = append(errs, a.release(ctx, id, holdings))
		}
	}
	inputs := a.inputs.Load()
	if inputs == nil || len(gateways) == 0 {
		return 0, errors.Join(errs...)
	}
	p := newEgressPass(a, v, inputs.read(), gateways)
	for _, g := range gateways {
		if err := p.reconcile(ctx, g, held[idOf(g)]); err != nil {
			errs = append(errs, fmt.Errorf("EgressGateway %s: %w", idOf(g), err))
		}
	}
	if p.missing {
		return retryEgress, errors.Join(errs...)
	}
	return 0, errors.Join(errs...)
}

// held returns the addresses that the blocks allocate to gateways.
func (a *egressAssigner) held() map[gatewayID][]holding {
	out := map[gatewayID][]holding{}
	a.allocator.blockCache.withLock(func(blocks map[string]*entry) {
		for name, e := range blocks {
			if !e.egress {
				continue
			}
			for i, s := range e.block.Slots {
				if isEgress(s) {
					id := gatewayID{gatewayOf(s), s.Handle}
					out[id] = append(out[id], holding{name, e.block.Addr(i)})
				}
			}
		}
	})
	return out
}

// release frees addresses of a gateway. It first reads the gateway from the API server, because the cache may be stale,
// and keeps the addresses that are still in its status.
func (a *egressAssigner) release(ctx context.Context, id gatewayID, in []holding) error {
	if len(in) == 0 {
		return nil
	}
	request, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	list, err := a.clients.EgressGateways(id.Namespace).List(request, metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector(metav1.ObjectNameField, id.Name).String()})
	switch {
	case apierrors.IsNotFound(err): // the CRD was deleted
	case err != nil:
		return fmt.Errorf("read EgressGateway %s: %w", id, err)
	case len(list.Items) > 0 && idOf(&list.Items[0]) == id:
		published := statusAddrs(&list.Items[0])
		in = slices.DeleteFunc(in, func(h holding) bool { return slices.Contains(published, h.addr) })
	}
	freed, err := a.allocator.release(ctx, in, func(s ipam.Slot) bool { return s.Handle == id.handle })
	for block, released := range freed {
		a.log.Info("released egress addresses", "gateway", id.String(), "addresses", released, "block", block.String())
	}
	return err
}

// statusAddrs returns the addresses in the status of a gateway.
func statusAddrs(g *api.EgressGateway) []netip.Addr {
	var out []netip.Addr
	for _, s := range g.Status.Addresses {
		if a, err := netip.ParseAddr(s.Address); err == nil && a.Zone() == "" {
			out = append(out, a)
		}
	}
	return out
}

// claimedAddrs returns the addresses that a gateway has or requests.
func claimedAddrs(g *api.EgressGateway) []netip.Addr {
	return append(statusAddrs(g), egress.Fixed(g)...)
}
