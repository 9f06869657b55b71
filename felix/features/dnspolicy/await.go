package dnspolicy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/policy"
)

// captureTimeout is the longest time that a delta is held for the capture of a running client's answers. Later deltas are
// held too, so new pods have no traffic meanwhile. After that time the rule applies, and the answers pass unread.
const captureTimeout = 10 * time.Second

var errLateCapture = fmt.Errorf("the capture for a new rule with names did not start within %s; %s", captureTimeout, cpuRemedy)

// upcoming has the running clients whose first rule with names is held until their answers are read.
type upcoming struct {
	interfaces []string
	pass       uint64 // the request that adds the last of them to the table
	released   bool   // that pass has ended, or captureTimeout has passed
}

// Ready implements enforce.Names. The cache does not have a held delta, so other clients' addresses are written meanwhile.
func (l *Learner) Ready(d *policy.Delta) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.canCapture() {
		return true // a wait would only delay the policy
	}
	if l.upcoming != nil && l.upcoming.released {
		return true
	}
	interfaces := l.cache.UpcomingClients(d)
	if interfaces == nil {
		return true
	}
	if l.upcoming == nil {
		l.upcoming = &upcoming{}
		signal(l.starts)
	}
	if !slices.Equal(interfaces, l.upcoming.interfaces) {
		l.requestPass()
		l.upcoming.interfaces = interfaces
		l.upcoming.pass = l.passes.requested
	}
	return false
}

// canCapture reports whether a pass is expected to add new clients to the table. It is called with mu held.
func (l *Learner) canCapture() bool {
	return l.synced && !l.stopped && l.health.tableErr == nil
}

// awaitCaptures releases each held delta when its clients are captured, until ctx is cancelled.
func (l *Learner) awaitCaptures(ctx context.Context) error {
	defer l.enforcer.Resume()
	defer l.endWaits()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-l.starts:
		}
		l.awaitCapture(ctx)
		l.enforcer.Resume()
	}
}

func (l *Learner) awaitCapture(parent context.Context) {
	ctx, cancel := context.WithTimeout(parent, captureTimeout)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.upcoming
	if u == nil {
		return
	}
	err := l.awaitTable(ctx)
	if err == nil { // Ready may have raised u.pass meanwhile
		err = l.passes.ended.Wait(ctx, func() bool { return l.stopped || l.passes.done >= u.pass })
	}
	if err != nil && parent.Err() == nil {
		l.noteInterruption(errLateCapture)
	}
	u.released = true
}

// awaitPass waits for the requested passes, if one of the interfaces is watched.
func (l *Learner) awaitPass(ctx context.Context, interfaces []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	tableIsCurrent := l.passes.done == l.passes.requested && !l.servers.Pending
	awaited := func(c *cache.Client) bool { return slices.Contains(interfaces, c.Interface) }
	if tableIsCurrent || !slices.ContainsFunc(l.watched(), awaited) {
		return nil
	}
	return l.awaitTable(ctx)
}

// awaitTable waits for the trusted servers, and then for the requested passes. It is called with mu held.
func (l *Learner) awaitTable(ctx context.Context) error {
	// The watch of the servers' Services starts with the cluster's first policy with names.
	bounded, cancel := context.WithDeadline(ctx, cmp.Or(l.health.serversAwaited, time.Now()).Add(serversTimeout))
	defer cancel()
	_ = l.passes.ended.Wait(bounded, func() bool { return l.stopped || !l.servers.Pending })
	request := l.passes.requested
	return l.passes.ended.Wait(ctx, func() bool { return l.stopped || l.passes.done >= request })
}

// endWaits is called when the loop has ended.
func (l *Learner) endWaits() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
	l.passes.ended.Broadcast()
}
