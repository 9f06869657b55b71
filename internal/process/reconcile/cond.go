package reconcile

import (
	"context"
	"sync"
)

// Cond is a condition variable whose Wait can be cancelled by a context. Callers use it to wait until a loop has
// applied their change. L is required. It guards the awaited state and must be held when calling either method.
type Cond struct {
	L    sync.Locker
	next chan struct{} // closed by the next Broadcast; nil if Wait has not blocked since the last one
}

// Wait blocks until reached returns true, or returns context.Cause(ctx) if ctx is done first. It calls reached with L
// held, and releases L while it blocks.
func (c *Cond) Wait(ctx context.Context, reached func() bool) error {
	for !reached() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if c.next == nil {
			c.next = make(chan struct{})
		}
		next := c.next
		c.L.Unlock()
		select {
		case <-next:
		case <-ctx.Done():
		}
		c.L.Lock()
	}
	return nil
}

// Broadcast wakes all waiters, which evaluate their condition again.
func (c *Cond) Broadcast() {
	if c.next != nil {
		close(c.next)
		c.next = nil
	}
}
