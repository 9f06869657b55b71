package speaker

import (
	"context"
	"net/netip"
	"sync"
	"time"

	api "github.com/osrg/gobgp/v3/api"
)

// Bounds of one table event of the feed.
const (
	gatherPrefixes = 1024
	gatherFor      = time.Millisecond
	// An event of floodPrefixes or more is taken for part of a large table, and the next one gathers for longer.
	floodPrefixes = 16
	floodFor      = 10 * time.Millisecond
)

// feed is the agent's watch: the sessions' states, End-of-RIBs, and the best paths, many prefixes in one event. What
// concerns one prefix stays in order, and no route passes an event of another kind. GoBGP never waits for the agent.
//
// It tells changes and no state, so that it serves one watch, which must begin before anything happens.
type feed struct {
	ready   chan struct{}      // the queue has something
	changed func(netip.Prefix) // called before a prefix is queued; may be nil

	mu    sync.Mutex // guards what follows
	state feedState
	queue []feedItem
	open  batch       // goes behind the queue
	timer *time.Timer // closes open
	flood time.Time   // until when a batch gathers, if that is later than gatherFor
}

type feedState int

const (
	feedUnused feedState = iota
	feedRead
	feedOver // its reader is gone, or an event came without one
)

// feedItem is routes, which are encoded outside GoBGP's goroutine, or another event.
type feedItem struct {
	routes []group
	event  *api.WatchEventResponse
}

func newFeed() *feed {
	f := &feed{ready: make(chan struct{}, 1)}
	f.timer = time.AfterFunc(time.Hour, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.closeBatch()
	})
	f.timer.Stop()
	return f
}

// claim reports whether the feed can still tell everything. Then the caller must serve it.
func (f *feed) claim() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.state != feedUnused {
		return false
	}
	f.state = feedRead
	f.push(feedItem{event: peerEvent(api.WatchEventResponse_PeerEvent_END_OF_INIT, nil)})
	return true
}

// serve sends the events until that fails or ctx is done.
func (f *feed) serve(ctx context.Context, send func(any) error) error {
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.state, f.queue, f.open = feedOver, nil, batch{}
	}()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-f.ready:
		}
		f.mu.Lock()
		items := f.queue
		f.queue = nil
		f.mu.Unlock()
		for _, x := range items {
			if x.event == nil {
				x.event = encode(x.routes)
			}
			if err := send(x.event); err != nil {
				return err
			}
		}
	}
}

// routes takes all best paths of a prefix, or the withdrawal of the last. The caller may use paths again.
func (f *feed) routes(prefix netip.Prefix, paths []bestPath) {
	if f.changed != nil {
		f.changed(prefix)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.wanted() {
		return
	}
	if f.open.has(prefix) {
		f.closeBatch()
	}
	f.open.add(prefix, paths)
	switch len(f.open.prefixes) {
	case 1:
		f.timer.Reset(max(gatherFor, time.Until(f.flood)))
	case gatherPrefixes:
		f.closeBatch()
	}
}

// event takes a session's state, an End-of-RIB, or corrected best paths.
func (f *feed) event(ev *api.WatchEventResponse) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.wanted() {
		f.closeBatch()
		f.push(feedItem{event: ev})
	}
}

// wanted reports whether an event has a reader. This and what follows is called with mu held.
func (f *feed) wanted() bool {
	if f.state == feedUnused {
		f.state = feedOver
	}
	return f.state == feedRead
}

func (f *feed) closeBatch() {
	n := len(f.open.prefixes)
	if n == 0 {
		return
	}
	f.timer.Stop()
	if n >= floodPrefixes {
		f.flood = time.Now().Add(floodFor)
	}
	f.push(feedItem{routes: f.open.take()})
}

func (f *feed) push(x feedItem) {
	f.queue = append(f.queue, x)
	select {
	case f.ready <- struct{}{}:
	default:
	}
}
