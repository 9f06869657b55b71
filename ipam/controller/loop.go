// Package controller is the IPAM loop of the cluster-wide controller (internal/controller). It releases the addresses
// and blocks of deleted nodes and workloads, creates the default pools, maintains the status of pools, and assigns addresses to
// LoadBalancer Services and EgressGateways. All block writes are compare-and-swap, so even two concurrent leaders
// cannot corrupt a block.
package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/serviceaddr"
)

// Config configures the IPAM loop. All fields are optional.
type Config struct {
	Defaults Defaults // the pools of a new cluster

	// NodeGrace is how long a Node must be deleted before its addresses and blocks are released; default 5 min.
	NodeGrace time.Duration
	// PersistentGrace is how long a workload must be deleted before its persistent addresses are released. The default
	// is leakGracePeriod, but at least 5 min.
	PersistentGrace time.Duration
	// StatusInterval is the minimum time between two writes of one pool's status; default 10 s.
	StatusInterval time.Duration
}

// Loop implements controller.Loop and prometheus.Collector.
type Loop struct {
	cfg    Config
	counts *counters
}

// New returns the IPAM loop, or an error if the settings of the default pools are invalid.
func New(cfg Config) (*Loop, error) {
	if err := cfg.Defaults.check(); err != nil {
		return nil, fmt.Errorf("default pools: %w", err)
	}
	cfg.NodeGrace = cmp.Or(cfg.NodeGrace, 5*time.Minute)
	cfg.StatusInterval = cmp.Or(cfg.StatusInterval, 10*time.Second)
	return &Loop{cfg: cfg, counts: newCounters()}, nil
}

// term holds the loop's caches and reconcilers for one leadership term.
type term struct {
	*controller.Term
	cfg    Config
	counts *counters

	blockClient blockClient
	blockCache  *blockCache

	nodes, blocks, pools, services cache.SharedIndexInformer
	configs, reservations, kcc     cache.SharedIndexInformer

	sweeper     *sweeper
	collector   *collector
	reporter    *poolReporter
	assigner    *assigner
	poolCreator *poolCreator
	egress      *egressAssigner

	mu     sync.Mutex
	v      *view
	synced bool
}

// Setup implements controller.Loop.
func (l *Loop) Setup(shared *controller.Term) error {
	c := shared.Clients
	t := &term{Term: shared, cfg: l.cfg, counts: l.counts, blockClient: newBlockClient(c), v: newView(nil, nil, nil)}
	t.nodes, t.kcc = t.Nodes(), t.KubeControllers()
	t.services = t.Informer("services", &corev1.Service{}, trimService, kubeapi.NewListWatch(
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return c.Core.CoreV1().Services(metav1.NamespaceAll).List(ctx, o)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			return c.Core.CoreV1().Services(metav1.NamespaceAll).Watch(ctx, o)
		}))
	t.blocks = t.Informer("ipamblocks", &v3.IPAMBlock{}, controller.DropManagedFields, t.blockClient.res.Source(nil))
	t.pools = t.Informer("ippools", &v3.IPPool{}, nil, // isSynced reads the field managers
		kubeapi.NewResource[v3.IPPool, v3.IPPoolList](c.V3, "ippools", "").Source(nil))
	t.configs = t.Informer("ipamconfigurations", &v3.IPAMConfiguration{}, controller.DropManagedFields,
		kubeapi.NewResource[v3.IPAMConfiguration, v3.IPAMConfigurationList](c.V3, "ipamconfigurations", "").Source(nil))
	t.reservations = t.Informer("ipreservations", &v3.IPReservation{}, controller.DropManagedFields,
		kubeapi.NewResource[v3.IPReservation, v3.IPReservationList](c.V3, "ipreservations", "").Source(nil))

	t.blockCache = newBlockCache(t.Log, t.Now, func(old, now *entry) {
		t.sweeper.blockChanged(old, now)
		t.collector.blockChanged(old, now)
		t.reporter.blockChanged(old, now)
		t.assigner.blockChanged(old, now)
		t.egress.blockChanged(old, now)
	})
	t.sweeper, t.reporter, t.assigner, t.poolCreator = newSweeper(t), newPoolReporter(t), newAssigner(t), newPoolCreator(t)
	t.egress = newEgressAssigner(t)
	t.collector = newCollector(t)

	t.AddReadyCheck(t.poolCreator.problem)
	t.AddMetrics(t.collect)
	t.GoAfterSync(task.Func("ipam", t.run))
	return t.addHandlers()
}

// addHandlers connects the informers to the reconcilers.
func (t *term) addHandlers() error {
	changed := func() { t.refresh(); t.assigner.queueAll(); t.egress.queue() }
	return errors.Join(
		t.services.AddIndexers(cache.Indexers{claimIndex: claimKeys}),
		t.egress.addHandlers(),
		t.addSweeperHandlers(),
		controller.OnChange(t.pools, func(old, now *v3.IPPool) {
			if now == nil {
				t.reporter.poolGone(old.Name)
			} else {
				t.reporter.poolChanged(now)
			}
			if old == nil || now == nil || poolEdited(old, now) {
				changed()
			}
			t.poolCreator.Poke()
		}),
		controller.OnChange(t.configs, func(_, _ *v3.IPAMConfiguration) { changed() }),
		controller.OnChange(t.reservations, func(_, _ *v3.IPReservation) { changed() }),
		controller.OnChange(t.kcc, func(_, _ *v3.KubeControllersConfiguration) { t.assigner.queueAll() }),
		controller.OnChange(t.services, func(old, now *corev1.Service) { t.assigner.serviceChanged(old, now) }),
	)
}

// poolEdited reports whether an update of a pool changes the view.
func poolEdited(old, now *v3.IPPool) bool {
	return old.UID != now.UID || old.Generation != now.Generation ||
		old.DeletionTimestamp.IsZero() != now.DeletionTimestamp.IsZero() || isPlaceholder(old) != isPlaceholder(now) ||
		old.Annotations[serviceaddr.AnnotationPoolGroup] != now.Annotations[serviceaddr.AnnotationPoolGroup]
}

// addSweeperHandlers connects the informers of Nodes and blocks.
func (t *term) addSweeperHandlers() error {
	return errors.Join(
		controller.OnChange(t.nodes, func(old, now *corev1.Node) {
			switch {
			case now == nil:
				t.sweeper.nodeChanged(old.Name, false)
			case old == nil || old.UID != now.UID:
				t.sweeper.nodeChanged(now.Name, true)
			}
			if now != nil && outOfService(now) {
				t.sweeper.Add(holdersKey + now.Name)
			}
			if now != nil && notReady(now) {
				t.sweeper.Add(alternatesKey + now.Name)
			}
		}),
		controller.OnChange(t.blocks, func(old, now *v3.IPAMBlock) {
			if now == nil {
				t.blockCache.drop(old)
				return
			}
			t.blockCache.put(now)
		}),
	)
}

// refresh rebuilds the view and queues the pools whose state changed.
func (t *term) refresh() {
	t.mu.Lock()
	if !t.synced {
		t.mu.Unlock()
		return
	}
	pools := controller.Objects[*v3.IPPool](t.pools)
	old := t.v
	t.v = newView(pools, controller.Objects[*v3.IPAMConfiguration](t.configs), controller.Objects[*v3.IPReservation](t.reservations))
	now := t.v
	t.mu.Unlock()
	for _, name := range now.differs(old) {
		t.reporter.Add(name)
	}
}

func (t *term) view() *view {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.v
}

func (t *term) cooldown() time.Duration { return t.view().cooldown() }

// mode returns which LoadBalancer Services get addresses: assignAll or assignRequested.
func (t *term) mode() string { return string(controller.AssignIPs(t.kcc)) }

// run runs the reconcilers until ctx is cancelled. The informers must have synced.
func (t *term) run(ctx context.Context) error {
	t.mu.Lock()
	t.synced = true
	t.mu.Unlock()
	// Event handlers can lag behind a synced cache, so load the cached objects directly.
	for _, b := range controller.Objects[*v3.IPAMBlock](t.blocks) {
		t.blockCache.put(b)
	}
	for _, p := range controller.Objects[*v3.IPPool](t.pools) {
		t.reporter.poolChanged(p)
	}
	t.refresh()
	t.sweeper.start()
	t.assigner.start()
	return task.Run(ctx, t.Log, t.sweeper, t.collector, t.reporter, t.assigner, t.poolCreator, t.egress)
}
