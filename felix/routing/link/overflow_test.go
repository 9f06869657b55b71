package link

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestRepeatedOverflow ends a subscription several times, as the kernel does in a burst of pods. Each subscription must
// be replaced, and stopped exactly once.
func TestRepeatedOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const overflows = 3
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		opened := 0
		subscribe := func(ch chan int, stop chan struct{}, lost func(error)) error {
			opened++
			overflow := opened <= overflows
			running.Go(func() {
				if overflow {
					lost(errors.New("no buffer space available"))
					close(ch)
				}
				if <-stop; !overflow {
					close(ch)
				}
			})
			return nil
		}
		u := New(Config{Log: slog.New(slog.DiscardHandler)})
		if err := follow(ctx, &running, u, "links", subscribe, func(int) bool { return true }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * overflows * resubscribe)
		cancel()
		running.Wait() // synctest fails if a subscription is never stopped
		if opened != overflows+1 {
			t.Errorf("%d subscriptions, want %d", opened, overflows+1)
		}
	})
}
