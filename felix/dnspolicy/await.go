package dnspolicy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/policy"
)

// captureTimeout is the longest time that a delta waits for the capture of a running client's answers. All later deltas
// wait too.
const captureTimeout = 10 * time.Second

var errLateCapture = fmt.Errorf("the capture for a new rule with names did not start within %s; check the agent's CPU limit", captureTimeout)

// awaitCapture delays a running client's first rule with names until its answers are read. The cache does not have the
// delta yet, so the addresses of other clients are written meanwhile.
func (l *Learner) awaitCapture(d *policy.Delta) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.synced || l.health.tableErr != nil {
		return
	}
	if l.upcoming = l.cache.UpcomingClients(d); l.upcoming == nil {
		return
	}
	l.requestPass()
	ctx, cancel := context.WithTimeout(context.Background(), captureTimeout)
	defer cancel()
	if l.awaitTable(ctx) != nil {
		l.noteInterruption(errLateCapture)
	}
}

// awaitPass waits for the requested passes, if one of the interfaces is watched.
func (l *Learner) awaitPass(ctx context.Context, interfaces []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.passes.done == l.passes.requested && !l.servers.Pending || !slices.ContainsFunc(l.watched(), func(c *cache.Client) bool { return slices.Contains(interfaces, c.Interface) }) {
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
