package kube

import (
	"context"
	"slices"
	"strings"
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
	n := s.nodes
	if n.source == noSource && n.watch == nil {
		return
	}
	for _, f := range s.onDemand {
		d := f.demand
		switch want := n.watch != nil || !slices.Contains(n.applied.index.Empty, d.resource) || f.contents.len() > 0; {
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
			f.synced, f.failing, f.gap = time.Now(), nil, gap{}
			s.changed() // a problem of the watch may be gone
		}
	}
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
