package packetfilter

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/policy/enforce"
)

// idleBackend records whether it runs.
type idleBackend struct {
	enforce.Backend
	running atomic.Bool
}

func (b *idleBackend) Run(ctx context.Context) error {
	b.running.Store(true)
	<-ctx.Done()
	return nil
}
func (b *idleBackend) InSync()                               {}
func (b *idleBackend) Wait(context.Context, ...string) error { return nil }

// TestHandover checks a deferred backend while another backend's rules exist. It must start only with the complete
// policy. The previous rules must remain until the new ones are written, and a new pod must wait for their removal.
func TestHandover(t *testing.T) {
	for _, release := range []string{"in sync", "previous rules deleted"} {
		synctest.Test(t, func(t *testing.T) {
			var previous atomic.Bool
			previous.Store(true)
			b := &idleBackend{}
			h := newHandover(b, func(context.Context) bool { return previous.Load() }, true)
			var tasks sync.WaitGroup
			tasks.Go(func() { _ = h.Run(t.Context()) })
			t.Cleanup(tasks.Wait)
			attach := func() error {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				return h.Wait(ctx, "cali1")
			}
			if err := attach(); err == nil || b.running.Load() {
				t.Fatalf("before the policy is complete: Wait returns %v, running %t", err, b.running.Load())
			}
			if release == "in sync" {
				h.InSync()
				written := errors.New("table filter is missing")
				retire := h.retire(func(context.Context) error { return written }, func(context.Context) error { previous.Store(false); return nil })
				if retire(t.Context()) == nil || !previous.Load() || attach() == nil {
					t.Fatal("the previous rules are removed, or a pod starts, although the new rules are missing")
				}
				written = nil
				if err := retire(t.Context()); err != nil {
					t.Fatal(err)
				}
			} else {
				previous.Store(false)
			}
			err := attach()
			synctest.Wait()
			if err != nil || !b.running.Load() {
				t.Errorf("%s: Wait returns %v, running %t", release, err, b.running.Load())
			}
		})
	}
}
