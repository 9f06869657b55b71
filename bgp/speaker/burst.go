package speaker

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Any host that reaches port 179 can cause a log line with each connection, and a peer with each message. At most
// burstLines of one kind are therefore written in burstTime.
const (
	burstLines = 50
	burstTime  = 10 * time.Second
)

// lineKind identifies the lines that share a limit. peer is empty if all peers share it.
type lineKind struct{ msg, peer string }

// burst holds the lines of one kind since the first.
type burst struct {
	lines int
	last  slog.Record
}

// burstLimiter limits the rate of log lines. If a burst exceeds the limit, its last line is written at its end, with the
// number of the omitted lines.
type burstLimiter struct {
	handler slog.Handler

	mu     sync.Mutex
	bursts map[lineKind]*burst
}

func (l *burstLimiter) write(kind lineKind, r slog.Record) {
	if l.count(kind, r) <= burstLines {
		_ = l.handler.Handle(context.Background(), r)
	}
}

// count adds a line to its burst, and returns the burst's length.
func (l *burstLimiter) count(kind lineKind, r slog.Record) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bursts[kind] == nil && len(l.bursts) >= maxFiles {
		kind.peer = ""
	}
	b := l.bursts[kind]
	if b == nil {
		b = &burst{}
		l.bursts[kind] = b
		time.AfterFunc(burstTime, func() { l.end(kind) })
	}
	b.lines++
	b.last = r
	return b.lines
}

func (l *burstLimiter) end(kind lineKind) {
	l.mu.Lock()
	b := l.bursts[kind]
	delete(l.bursts, kind)
	l.mu.Unlock()
	if b.lines > burstLines {
		b.last.AddAttrs(slog.Int("leftOut", b.lines-burstLines-1))
		_ = l.handler.Handle(context.Background(), b.last)
	}
}
