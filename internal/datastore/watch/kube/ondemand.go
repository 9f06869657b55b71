package kube

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/nodeshard"
)

// Most clusters have no objects of the resources in nodeshard.OnDemand, and each watch costs API server memory. Their
// watches stay closed while the agent uses the NodeShards and the index lists the resource as empty.

// demand is the state of a feed that runs only on demand. The Source's mutex guards it.
type demand struct {
	resource string // as in nodeshard.OnDemand
	wanted   bool
	required bool               // another object may refer to the resource, so the index does not count
	assumed  bool               // the feed is synced only because the index lists it as empty
	start    chan struct{}      // capacity 1
	stop     context.CancelFunc // nil before the first start
}

// markOnDemand finds the feeds of nodeshard.OnDemand.
func (s *Source) markOnDemand() {
	feeds := s.feeds
	if s.policy != nil {
		feeds = slices.Concat(feeds, s.policy.static)
	}
	for _, f := range feeds {
		if resource := strings.TrimSuffix(f.resource, "."+v3.GroupName); slices.Contains(nodeshard.OnDemand, resource) {
			f.demand = &demand{resource: resource, start: make(chan struct{}, 1)}
			s.onDemand = append(s.onDemand, f)
		}
	}
}

// updateOnDemand opens and closes the on-demand watches. The caller holds s.mu.
func (s *Source) updateOnDemand() {
	if s.nodes.source == noSource && s.nodes.watch == nil {
		return
	}
	close(s.indexChanged)
	s.indexChanged = make(chan struct{})
	for _, f := range s.onDemand {
		d := f.demand
		switch want := d.required || s.mayHaveObjects(d.resource) || f.contents.len() > 0; {
		case want && !d.wanted:
			d.wanted = true
			select {
			case d.start <- struct{}{}:
			default:
			}
		case !want && (d.wanted || !f.ended):
			d.wanted = false
			if d.stop != nil {
				d.stop()
			}
			f.end()
			d.assumed = true
			f.synced, f.failing, f.gap = time.Now(), nil, gap{}
			s.changed() // a problem of the watch may be gone
		}
	}
}

// mayHaveObjects is false until the source of the nodes is known. The caller holds s.mu.
func (s *Source) mayHaveObjects(resource string) bool {
	n := s.nodes
	return n.watch != nil || n.source != noSource && !slices.Contains(n.applied.index.Empty, resource)
}

// require opens on-demand watches for good. Snapshots and policy wait until they were read. The caller holds s.mu.
func (s *Source) require(resources ...string) {
	for _, f := range s.onDemand {
		if d := f.demand; !d.required && slices.Contains(resources, d.resource) {
			d.required = true
			if d.assumed {
				f.synced = time.Time{}
			}
			s.updateOnDemand()
			f.onChange()
		}
	}
}

// WhileUsed calls watch while a resource of nodeshard.OnDemand may have objects. It returns when ctx is cancelled.
func (s *Source) WhileUsed(ctx context.Context, resource string, watch func(context.Context)) {
	for s.awaitUse(ctx, resource, true) {
		used, stop := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { watch(used) })
		s.awaitUse(ctx, resource, false)
		stop()
		running.Wait()
	}
}

// awaitUse waits until mayHaveObjects has a result. It returns false if ctx is cancelled.
func (s *Source) awaitUse(ctx context.Context, resource string, want bool) bool {
	for ctx.Err() == nil {
		s.mu.Lock()
		used, changed := s.mayHaveObjects(resource), s.indexChanged
		s.mu.Unlock()
		if used == want {
			return true
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
	return false
}

// awaited reports whether the first snapshot must wait for an on-demand feed. Such a feed starts after the others, so a
// restarted agent would otherwise apply the default BFD timers for a moment.
func (f *feed) awaited() bool { return f.demand != nil && f.synced.IsZero() && f.failing == nil }

// runOnDemand reads the API server while the feed is wanted.
func (f *feed) runOnDemand(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.demand.start:
		}
		f.s.mu.Lock()
		wanted := f.demand.wanted
		reading, stop := context.WithCancel(ctx)
		f.demand.stop = stop
		if wanted {
			f.ended = false
		}
		f.s.mu.Unlock()
		if wanted {
			f.read(reading)
		}
		stop()
		f.s.mu.Lock()
		f.gap, f.refusal = gap{}, nil
		f.s.mu.Unlock()
	}
}
