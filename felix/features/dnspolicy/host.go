package dnspolicy

import (
	"context"
	"errors"
	"time"

	"github.com/causeway-net/causeway/internal/kernel/drift"
)

// hostRetry is the time between attempts to read the host's addresses.
const hostRetry = 5 * time.Second

// followHost keeps the host's addresses current while a host endpoint has rules with names, until ctx is cancelled.
func (l *Learner) followHost(ctx context.Context) error {
	changes := drift.Watcher{
		Log: l.log, Kinds: drift.Address,
		Concerns: func(c drift.Change) bool { return !c.OfPod() },
		Repair:   func() { signal(l.hostChanged) },
	}
	defer changes.Stop()
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-l.hostChanged:
		case <-retry:
		}
		l.mu.Lock()
		watched := l.cache.WatchesHost()
		l.mu.Unlock()
		err := changes.Enable(watched)
		if watched {
			err = errors.Join(err, l.readHostAddresses(ctx))
			l.flush()
		}
		if err != nil {
			retry = time.After(hostRetry)
		}
	}
}

func (l *Learner) readHostAddresses(ctx context.Context) error {
	own, err := l.flows.Own(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.health.hostErr = err
	if err == nil {
		l.cache.SetHostAddresses(own)
	}
	return err
}
