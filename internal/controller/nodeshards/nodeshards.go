// Package nodeshards is the controller loop that publishes the Nodes as NodeShard objects (internal/datastore/nodeshard).
//
// Agents depend on the loop only for efficiency. While it does not renew the index they watch the Nodes themselves, so
// a failure here never makes the controller unready.
package nodeshards

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/process/task"
)

// defaultRenewSeconds is the default of Loop.RenewSeconds. Each renewal sends one small event to every agent.
const defaultRenewSeconds = 10

// Loop publishes the NodeShards.
type Loop struct {
	// RenewSeconds is the longest time between two writes of the index; default 10. Agents derive their timeouts from it.
	RenewSeconds int
}

// publisher holds the state of the loop that lasts for a term.
type publisher struct {
	clients  *kubeapi.Clients
	log      *slog.Logger
	now      func() time.Time
	interval time.Duration
	onDemand map[string]cache.SharedIndexInformer // by resource of nodeshard.OnDemand
	written  cache.SharedIndexInformer            // the NodeShards
	poke     chan struct{}                        // an object of onDemand was created or deleted
}

// Setup implements controller.Loop.
func (l Loop) Setup(t *controller.Term) error {
	p := &publisher{
		clients: t.Clients, log: t.Log.With("reconciler", "node shards"), now: t.Now,
		interval: time.Duration(cmp.Or(l.RenewSeconds, defaultRenewSeconds)) * time.Second,
		onDemand: map[string]cache.SharedIndexInformer{}, poke: make(chan struct{}, 1),
	}
	for _, resource := range nodeshard.OnDemand {
		informer, err := p.newInformer(resource)
		if err != nil {
			return err
		}
		p.onDemand[resource] = informer
		t.Go(task.Func("count "+resource, func(ctx context.Context) error { informer.RunWithContext(ctx); return nil }))
	}
	p.written = p.watchNames(nodeshard.Resource)
	t.Go(task.Func("watch node shards", func(ctx context.Context) error { p.written.RunWithContext(ctx); return nil }))
	t.Go(task.Func("node shards", p.run))
	return nil
}

// newInformer returns an informer for the names of a resource's objects. It is not shared, because the term must not
// wait for a resource that the RBAC of an older release forbids.
func (p *publisher) newInformer(resource string) (cache.SharedIndexInformer, error) {
	informer := p.watchNames(v3.SchemeGroupVersion.WithResource(resource))
	return informer, controller.OnChange(informer, func(old, now *metav1.PartialObjectMetadata) {
		if old != nil && now != nil {
			return
		}
		select {
		case p.poke <- struct{}{}:
		default:
		}
	})
}

func (p *publisher) watchNames(resource schema.GroupVersionResource) cache.SharedIndexInformer {
	return controller.NewQuietInformer(p.log, &metav1.PartialObjectMetadata{}, nameOnly, kubeapi.Typed(p.clients.Metadata.Resource(resource), nil))
}

func nameOnly(obj any) (any, error) {
	if m, ok := obj.(*metav1.PartialObjectMetadata); ok {
		return &metav1.PartialObjectMetadata{Namespace: m.Namespace, Name: m.Name, ResourceVersion: m.ResourceVersion}, nil
	}
	return obj, nil
}

// empty returns the value of nodeshard.Index.Empty.
func (p *publisher) empty() (out []string) {
	for _, resource := range nodeshard.OnDemand {
		if i := p.onDemand[resource]; i.HasSynced() && len(i.GetStore().ListKeys()) == 0 {
			out = append(out, resource)
		}
	}
	return out
}

// run publishes until ctx is cancelled. After any error it starts again from the state in the API server.
func (p *publisher) run(ctx context.Context) error {
	// Without this wait, every change of the leader would make all agents open the on-demand watches.
	syncing, cancel := context.WithTimeout(ctx, p.interval/2)
	for _, i := range p.onDemand {
		cache.WaitForCacheSync(syncing.Done(), i.HasSynced)
	}
	cancel()
	var (
		failures, lists int    // sessions since the last renewal: all, and those that listed the Nodes
		logged          string // the last error, so that a persistent one is logged once
	)
	for {
		s := &session{publisher: p}
		err := s.run(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if s.renewed {
			failures, lists, logged = 0, 0, ""
		}
		if err.Error() != logged {
			logged = err.Error()
			p.log.Warn("cannot publish the NodeShards; agents watch all Nodes if this lasts", "error", err)
		}
		failures++
		delay := reconcile.Backoff(failures, p.interval/50, p.interval/2)
		if s.nodes != nil { // a list of all Nodes is expensive
			lists++
			delay = reconcile.Backoff(lists, p.interval/50, 6*p.interval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(delay):
		}
	}
}
