package dnspolicy

import (
	"context"
	"time"

	"github.com/causeway-net/causeway/felix/conntrack"
	"github.com/causeway-net/causeway/felix/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/dnspolicy/capture"
)

const (
	expiryInterval = 500 * time.Millisecond
	hostInterval   = 5 * time.Second // between reads of the host's addresses
	sweepInterval  = time.Minute     // unless a limit is exceeded
)

// maintain expires and sweeps the cache while it has clients.
func (l *Learner) maintain(ctx context.Context) error {
	var hostRead, swept time.Time
	var sweepTook time.Duration
	for {
		for !l.used.Load() {
			select {
			case <-ctx.Done():
				return nil
			case <-l.wake:
			}
		}
		slept := time.Now()
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(expiryInterval):
		}
		l.mu.Lock()
		now := time.Now()
		if now.Sub(slept) > capture.HeartbeatTimeout { // the agent was frozen
			l.cache.Renew(now)
		}
		l.cache.Expire(now)
		host := l.synced && l.cache.WatchesHost()
		// A sweep reads all connections. It gets at most a fifth of the time.
		sweep := l.synced && (now.Sub(swept) > sweepInterval || l.cache.OverLimit() && now.Sub(swept) > 4*sweepTook)
		l.mu.Unlock()
		if host && now.Sub(hostRead) > hostInterval {
			hostRead = now
			l.readHostAddresses(ctx)
		}
		if sweep {
			l.sweep(ctx)
			swept, sweepTook = time.Now(), time.Since(now)
		}
		l.flush()
		l.save(false)
	}
}

// sweep removes old entries that no connection uses. It locks the cache for one connection or client at a time, because
// answers wait meanwhile.
func (l *Learner) sweep(ctx context.Context) {
	read, inUse := time.Now(), cache.Connections{}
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
		l.updateUsed()
		l.mu.Unlock()
	}
}
