package keylock

import (
	"context"
	"errors"
	"sync"
	"testing"
)

func TestLocks(t *testing.T) {
	var l Locks
	var running sync.WaitGroup
	held := map[string]*int{"a": new(int), "b": new(int)} // the race detector reports unsynchronized access
	for range 20 {
		for key, n := range held {
			running.Go(func() {
				defer l.Lock(key)()
				*n++
			})
		}
	}
	running.Wait()
	if *held["a"] != 20 || *held["b"] != 20 {
		t.Errorf("%d and %d, want 20", *held["a"], *held["b"])
	}

	unlock := l.Lock("a")
	l.Lock("b")() // another key does not wait
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := l.LockContext(ctx, "a"); !errors.Is(err, context.Canceled) {
		t.Errorf("the lock of a key that is held: %v", err)
	}
	unlock()
	if again, err := l.LockContext(t.Context(), "a"); err != nil {
		t.Error(err)
	} else {
		again()
	}
	if len(l.byKey) > 0 {
		t.Errorf("%d unlocked keys were not deleted", len(l.byKey))
	}
}
