// Package keylock provides one mutex per string key.
package keylock

import (
	"context"
	"sync"
)

// Locks is a set of mutexes by key. The zero value is ready to use. An unlocked key without waiters uses no memory.
type Locks struct {
	mu    sync.Mutex
	byKey map[string]*lock
}

type lock struct {
	held  chan struct{} // contains one value while the lock is held
	users int           // holder plus waiters; guarded by Locks.mu
}

// Lock blocks until it has locked key, and returns the function that unlocks it.
func (l *Locks) Lock(key string) (unlock func()) {
	unlock, _ = l.LockContext(context.Background(), key)
	return unlock
}

// LockContext is like Lock, but returns ctx.Err() if ctx is done before the lock is acquired.
func (l *Locks) LockContext(ctx context.Context, key string) (unlock func(), err error) {
	l.mu.Lock()
	if l.byKey == nil {
		l.byKey = make(map[string]*lock)
	}
	k := l.byKey[key]
	if k == nil {
		k = &lock{held: make(chan struct{}, 1)}
		l.byKey[key] = k
	}
	k.users++
	l.mu.Unlock()
	leave := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if k.users--; k.users == 0 {
			delete(l.byKey, key)
		}
	}
	select {
	case k.held <- struct{}{}:
		return func() { <-k.held; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}
