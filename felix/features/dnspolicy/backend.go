package dnspolicy

import (
	"context"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/enforce"
)

// Wrap implements enforce.Names.
func (l *Learner) Wrap(b enforce.Backend) enforce.Backend {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.backend = b
	return expander{b, l}
}

// expander passes the engine's deltas through the cache.
type expander struct {
	enforce.Backend
	l *Learner
}

func (x expander) Apply(d *policy.Delta) {
	l := x.l
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	hadHost := l.synced && l.cache.WatchesHost()
	changed := l.cache.Update(d)
	if changed || l.upcoming != nil { // from now on the cache has the upcoming clients
		l.upcoming = nil
		l.requestPass()
	}
	hasHost := l.cache.WatchesHost()
	l.mu.Unlock()
	if hasHost != hadHost {
		signal(l.hostChanged)
	}
	if hasHost && !hadHost {
		_ = l.readHostAddresses(context.Background()) // followHost retries
	}
	l.mu.Lock()
	d = l.cache.Flush(d)
	l.mu.Unlock()
	x.Backend.Apply(d)
}

func (x expander) InSync() {
	x.l.mu.Lock()
	x.l.synced = true
	x.l.cache.Resync()
	x.l.requestPass()
	x.l.mu.Unlock()
	x.Backend.InSync()
}

// Wait also waits until the answers for these interfaces are captured. A failure of the capture is a warning, because
// it opens nothing and a pod can run without it.
func (x expander) Wait(ctx context.Context, interfaces ...string) error {
	if err := x.l.awaitPass(ctx, interfaces); err != nil {
		return err
	}
	return x.Backend.Wait(ctx, interfaces...)
}

// flush passes the changed addresses to the backend. It does nothing before InSync.
func (l *Learner) flush() {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	if !l.synced {
		l.mu.Unlock()
		return
	}
	d := l.cache.Flush(&policy.Delta{})
	l.mu.Unlock()
	l.backend.Apply(d)
}
