package fabric

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	maxListInterval = time.Minute                  // longest interval between two node listings
	minListInterval = 2 * time.Second              // shortest interval between listings, and first retry delay
	idleTimeout     = 3 * status.KeepaliveInterval // a stream without data for this long is reopened
	pollInterval    = 15 * time.Second             // for older agents that cannot stream
	retryMax        = 30 * time.Second
	// maxOpening limits how many streams are opened concurrently, because each starts a process on a node through the
	// API server. A stream releases its slot at its first line, or after openTimeout.
	maxOpening  = 100
	openTimeout = 2 * time.Second
)

// follower keeps one stream to the agent of each node.
type follower struct {
	fleet  *fleet.Fleet
	state  *State
	slots  chan struct{} // semaphore of size maxOpening
	relist chan struct{} // capacity 1; requests a node listing, because an agent's pod may have been replaced

	mu    sync.Mutex
	nodes map[string]fleet.Node
}

// follow updates state from all agents until ctx is cancelled.
func follow(ctx context.Context, f *fleet.Fleet, state *State) {
	w := &follower{fleet: f, state: state, slots: make(chan struct{}, maxOpening), relist: make(chan struct{}, 1), nodes: map[string]fleet.Node{}}
	running := map[string]context.CancelFunc{}
	var group sync.WaitGroup
	defer group.Wait()
	for {
		nodes, err := f.Nodes(ctx)
		if ctx.Err() != nil {
			return
		}
		state.setNodes(nodes, err)
		if err == nil {
			w.mu.Lock()
			clear(w.nodes)
			for _, n := range nodes {
				w.nodes[n.Name] = n
			}
			w.mu.Unlock()
			for name, stop := range running {
				if _, ok := w.node(name); !ok {
					stop()
					delete(running, name)
				}
			}
			for _, n := range nodes {
				if running[n.Name] == nil {
					within, stop := context.WithCancel(ctx)
					running[n.Name] = stop
					group.Go(func() { w.followNode(within, n.Name) })
				}
			}
		}
		if !sleep(ctx, minListInterval) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-w.relist:
		case <-time.After(maxListInterval - minListInterval):
		}
	}
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func (w *follower) node(name string) (fleet.Node, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, ok := w.nodes[name]
	return n, ok
}

// followNode streams from one node's agent and reconnects with backoff, also to a replacement pod.
func (w *follower) followNode(ctx context.Context, name string) {
	for failures := 0; ctx.Err() == nil; failures++ {
		n, _ := w.node(name)
		worked, err := w.stream(ctx, n)
		if err != nil && strings.Contains(err.Error(), "unknown flag") {
			worked, err = w.poll(ctx, n)
		}
		if ctx.Err() != nil {
			return
		}
		if !worked || errors.Is(err, errStreamIdle) { // a working stream that closes is reopened without reporting a fault
			w.state.setUnreachable(name, err)
		}
		if worked {
			failures = 0
		}
		select {
		case w.relist <- struct{}{}:
		default:
		}
		wait := reconcile.Backoff(failures+1, minListInterval, retryMax)
		sleep(ctx, wait+rand.N(wait/2)) // jitter, for reconnects after an API server outage
	}
}

// errStreamIdle cancels a stream whose agent or node may be dead.
var errStreamIdle = fmt.Errorf("no data received for %v", idleTimeout)

// stream applies the agent's updates until the stream closes or is idle for idleTimeout. worked reports whether any
// update arrived.
func (w *follower) stream(ctx context.Context, n fleet.Node) (worked bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	select {
	case w.slots <- struct{}{}:
	case <-ctx.Done():
		return false, nil
	}
	var once sync.Once
	opened := func() { once.Do(func() { <-w.slots }) }
	defer opened()
	defer time.AfterFunc(openTimeout, opened).Stop()
	idleTimer := time.AfterFunc(idleTimeout, func() { cancel(errStreamIdle) })
	defer idleTimer.Stop()
	doc := []byte("{}")
	err = w.fleet.Stream(ctx, n, []string{"--json", "status", "--follow", "--attached"}, func(line []byte) {
		idleTimer.Reset(idleTimeout)
		if opened(); bytes.Equal(line, []byte("{}")) {
			return
		}
		next, err := jsonpatch.MergePatch(doc, line)
		var o status.Outline
		if err == nil {
			err = json.Unmarshal(next, &o)
		}
		if err != nil {
			cancel(fmt.Errorf("cannot parse the response: %w", err))
			return
		}
		doc, worked = next, true
		w.state.setOutline(n.Name, &o)
	})
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		err = cause
	}
	return worked, err
}

// poll periodically queries an older agent that lacks --follow, until a query fails.
func (w *follower) poll(ctx context.Context, n fleet.Node) (worked bool, err error) {
	for {
		var (
			st status.Status
			d  status.Denied
		)
		if err := w.fleet.QueryNode(ctx, n, []string{"--json", "status"}, &st); err != nil {
			return worked, err
		}
		_ = w.fleet.QueryNode(ctx, n, []string{"--json", "denied"}, &d) // older agents lack this command
		o := status.OutlineOf(&st, &d)
		w.state.setOutline(n.Name, &o)
		if worked = true; !sleep(ctx, pollInterval+rand.N(time.Second)) {
			return worked, nil
		}
	}
}
