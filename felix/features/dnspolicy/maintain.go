package dnspolicy

import (
	"context"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/capture"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
)

const (
	expiryInterval = 500 * time.Millisecond
	sweepInterval  = time.Minute // unless a limit is exceeded
)

// maintain expires and sweeps the cache while it has clients.
func (l *Learner) maintain(ctx context.Context) error {
	var swept time.Time
	var sweepTook time.Duration
	for {
		for !l.used.Load() {
			select {
			case <-ctx.Done():
				return nil
			case <-l.wake:
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(expiryInterval):
		}
		l.mu.Lock()
		now := time.Now()
		if !l.stalled(now) { // an unread answer may have renewed any entry
			l.cache.Expire(now)
		}
		l.requestSave()
		l.updateUsed()
		sweep := l.sweepDue(now.Sub(swept), sweepTook)
		l.mu.Unlock()
		if sweep {
			l.sweep(ctx)
			swept = time.Now()
			sweepTook = swept.Sub(now)
		}
		l.flush()
	}
}

// sweepDue takes the time since the last sweep, and that sweep's duration. It is called with mu held.
func (l *Learner) sweepDue(pause, took time.Duration) bool {
	if !l.synced {
		return false
	}
	if pause > sweepInterval {
		return true
	}
	// A sweep reads all connections. It gets at most a fifth of the time.
	return l.cache.OverLimit() && pause > 4*took
}

// stalled reports whether answers bypass a running reader, as after the agent was frozen. It is called with mu held.
func (l *Learner) stalled(now time.Time) bool {
	return !l.beat.IsZero() && now.Sub(l.beat) > capture.HeartbeatTimeout
}

// heartbeat sends and records a heartbeat, and returns the time of the next one.
func (l *Learner) heartbeat(send func() error) (next time.Time) {
	// The kernel's timeout starts during send. A later time would hide a stall that follows it.
	began := time.Now()
	_ = send() // applyTable repairs and reports a missing table
	l.setBeat(began)
	return began.Add(heartbeatInterval)
}

// setBeat records a heartbeat, or with the zero Time the end of the reader.
func (l *Learner) setBeat(beat time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); l.stalled(now) {
		l.cache.Renew(now)
		l.noteOverrun()
	}
	l.beat = beat
}

// sweep removes old entries that no connection uses. It locks the cache for one connection or client at a time, because
// answers wait meanwhile.
func (l *Learner) sweep(ctx context.Context) {
	read := time.Now()
	inUse := cache.Connections{}
	err := l.flows.Flows(ctx, nil, func(f *conntrack.Flow) {
		if !f.Closed() {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.cache.AddConnection(inUse, f.Source.Addr(), f.Destination.Addr())
		}
	})
	l.mu.Lock()
	clients, quota := l.cache.Clients(), l.cache.Quota()
	l.health.sweepErr = err
	l.mu.Unlock()
	if err != nil {
		return
	}
	for _, c := range clients {
		l.mu.Lock()
		l.cache.Sweep(c, quota, inUse, read, time.Now())
		l.mu.Unlock()
	}
}
