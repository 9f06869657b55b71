package reconcile

import (
	"context"
	"errors"
	"sync"
	"testing"
)

func TestCond(t *testing.T) {
	var mu sync.Mutex
	c := Cond{L: &mu}
	applied := 0
	reached := func(n int) func() bool { return func() bool { return applied >= n } }
	over, cancel := context.WithCancelCause(t.Context())
	why := errors.New("over")
	cancel(why)

	mu.Lock()
	if err := c.Wait(over, reached(0)); err != nil {
		t.Errorf("condition already true, context done: %v", err)
	}
	if err := c.Wait(over, reached(1)); !errors.Is(err, why) {
		t.Errorf("a context that is done: %v, want %v", err, why)
	}
	mu.Unlock()

	var waiting sync.WaitGroup
	for n := range 4 {
		waiting.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			if err := c.Wait(t.Context(), reached(n)); err != nil || applied < n {
				t.Errorf("after %d of %d: %v", applied, n, err)
			}
		})
	}
	for range 3 {
		mu.Lock()
		applied++
		c.Broadcast()
		mu.Unlock()
	}
	waiting.Wait()
}
