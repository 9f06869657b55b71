package kube

import (
	"context"
	"sync"
	"time"
)

// The interrupted watches of an agent reconnect one after another. Parallel requests without a connection each cause a
// TLS handshake, and those of all agents overflow the API server's queue.

const (
	// turnPerNode times the number of nodes, maxTurn at most, is how long one unanswered request delays the next.
	turnPerNode, maxTurn = 15 * time.Millisecond, 15 * time.Second
	// urgentTurn replaces maxTurn while a new pod may be waiting.
	urgentTurn = 100 * time.Millisecond
)

// turns is the queue of the reconnecting watches.
type turns struct {
	token chan struct{} // capacity 1; full during a turn

	// The Source's mutex guards these.
	queued         int       // including the unanswered requests
	backlog        bool      // watches have waited for each other since the queue was empty; one that keeps failing does not
	postponedUntil time.Time // of the next snapshot; zero if it is not postponed
}

// turnLength is called with s.mu held.
func (s *Source) turnLength() time.Duration {
	limit := maxTurn
	if time.Since(s.urgedAt) < urgentFor {
		limit = urgentTurn
	}
	return min(time.Duration(s.nodes.table.len())*turnPerNode, limit)
}

// takeTurn waits until the feed may send a request. The caller calls answered when the response has begun.
func (f *feed) takeTurn(ctx context.Context) (answered func()) {
	s := f.s
	s.mu.Lock()
	if !f.gap.open || refused(f.failing) {
		s.mu.Unlock()
		return func() {}
	}
	s.turns.queued++
	s.turns.backlog = s.turns.queued > 1
	s.mu.Unlock()
	leave := func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.turns.queued--; s.turns.queued == 0 && s.turns.backlog {
			s.turns.backlog = false
			s.changed()
		}
	}
	select {
	case <-ctx.Done():
		return leave
	case s.turns.token <- struct{}{}:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	release := sync.OnceFunc(func() { <-s.turns.token })
	timeout := time.AfterFunc(s.turnLength(), release)
	return func() {
		timeout.Stop()
		release()
		leave()
	}
}

// postponeSnapshot reports whether the next snapshot waits for further watches, which it does for one turn at most.
// Each watch that returns would otherwise rebuild the snapshot of all nodes.
func (s *Source) postponeSnapshot() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &s.turns
	if t.backlog && t.postponedUntil.IsZero() {
		t.postponedUntil = time.Now().Add(s.turnLength())
		s.changedAfter(time.Until(t.postponedUntil))
	}
	if !t.backlog || !time.Now().Before(t.postponedUntil) {
		t.postponedUntil = time.Time{}
	}
	return !t.postponedUntil.IsZero()
}
