package packetfilter

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/policy/enforce"
)

// previousPoll is the interval at which a deferred backend checks that the previous backend's rules still exist.
const previousPoll = 250 * time.Millisecond

// handover wraps a backend while the kernel may still have a previous agent's rules in another backend. Packets must
// pass both rule sets. The new backend therefore must not drop the packets of pods whose policy it does not have yet. A
// new pod has no connectivity until the previous rules are removed.
type handover struct {
	enforce.Backend
	// previous reports whether another backend has policy rules in the kernel.
	previous func(context.Context) bool
	// deferred delays the start of Backend until it has the complete policy, or until the previous rules are removed.
	deferred bool

	synced, finished *event // synced: InSync was called; finished: the previous rules are removed
}

func newHandover(b enforce.Backend, previous func(context.Context) bool, deferred bool) *handover {
	return &handover{Backend: b, previous: previous, deferred: deferred, synced: newEvent(), finished: newEvent()}
}

// Run runs the backend. A deferred backend first waits for InSync or for the removal of the previous rules.
func (h *handover) Run(ctx context.Context) error {
	for {
		if !h.previous(ctx) {
			h.finished.fire()
			break
		}
		if !h.deferred {
			break
		}
		select {
		case <-ctx.Done():
			return nil
		case <-h.synced.done:
			return h.Backend.Run(ctx)
		case <-time.After(previousPoll):
		}
	}
	return h.Backend.Run(ctx)
}

// InSync marks the policy as complete.
func (h *handover) InSync() {
	h.Backend.InSync()
	h.synced.fire()
}

// Wait waits for the backend. If interfaces are given, it also waits until the previous rules are removed.
func (h *handover) Wait(ctx context.Context, interfaces ...string) error {
	if err := h.Backend.Wait(ctx, interfaces...); err != nil || len(interfaces) == 0 {
		return err
	}
	select {
	case <-h.finished.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the rules of the previous packet filter backend are not removed yet: %w", ctx.Err())
	}
}

// retire returns a function that removes the previous rules, unless written reports that the new rules are missing.
func (h *handover) retire(written, remove func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := written(ctx); err != nil {
			return err
		}
		if err := remove(ctx); err != nil {
			return err
		}
		h.finished.fire()
		return nil
	}
}

// event is a channel that is closed once.
type event struct {
	done chan struct{}
	fire func()
}

func newEvent() *event {
	done := make(chan struct{})
	return &event{done, sync.OnceFunc(func() { close(done) })}
}
