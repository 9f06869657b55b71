package gobgp

import (
	"context"
	"time"
)

// sendTime is how long the speaker is given to write queued routes and End-of-RIB to its sockets.
const sendTime = 300 * time.Millisecond

// linger delays an orderly stop until every returning peer has received End-of-RIB. It waits at most as long as
// End-of-RIB can be deferred (pace.gate), plus one second. Without End-of-RIB our routes are still stale at the peer,
// which deletes them when the session goes down again (RFC 4724, section 4.2).
func (l *life) linger(ctx context.Context) {
	if !l.owesEndOfRIB() {
		return
	}
	l.log.Info("stop delayed until the peers have received End-of-RIB")
	ctx, cancel := context.WithTimeout(ctx, l.r.pace.gate+time.Second)
	defer cancel()
	for ctx.Err() == nil && l.owesEndOfRIB() {
		pause(ctx, 10*time.Millisecond)
	}
}

// owesEndOfRIB reports whether a peer has not received End-of-RIB yet, and so may hold stale routes of this node.
// A peer that has not reconnected counts too, because its session could start before the speaker has ended.
func (l *life) owesEndOfRIB() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.deferring {
		return true
	}
	for _, s := range l.sessions {
		if s.connected() && time.Since(l.endOfRIBAt) < sendTime {
			return true
		}
	}
	return false
}

// setDeferring records whether End-of-RIB is deferred until the peers have reconnected.
func (l *life) setDeferring(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.deferring && !on {
		l.endOfRIBAt = time.Now()
	}
	l.deferring = on
}
