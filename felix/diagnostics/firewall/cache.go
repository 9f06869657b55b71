package firewall

import (
	"sync"
	"time"
)

// Cache holds the result of a check of the host's rules, for callers that poll. The zero value is empty.
type Cache[T any] struct {
	mu    sync.Mutex
	until time.Time
	value T
}

// Get returns the cached result, or calls check if that has expired.
func (c *Cache[T]) Get(check func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if begin := time.Now(); !begin.Before(c.until) {
		c.value = check()
		c.until = time.Now().Add(cacheTime(time.Since(begin)))
	}
	return c.value
}

// cacheTime grows with the duration of the check, to limit its cost. The upper bound keeps one slow check on a busy node
// from leaving an outdated result in the status.
func cacheTime(took time.Duration) time.Duration {
	return min(max(5*time.Second, 100*took), time.Minute)
}
