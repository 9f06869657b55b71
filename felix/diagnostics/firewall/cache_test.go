package firewall

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCache(t *testing.T) {
	for took, kept := range map[time.Duration]time.Duration{
		time.Millisecond: 5 * time.Second, 200 * time.Millisecond: 20 * time.Second, 5 * time.Second: time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			var cache Cache[int]
			checks := 0
			check := func() int { time.Sleep(took); checks++; return checks }
			cache.Get(check)
			time.Sleep(kept - time.Millisecond)
			before := cache.Get(check)
			time.Sleep(time.Millisecond)
			if after := cache.Get(check); before != 1 || after != 2 {
				t.Errorf("a check of %v: results %d and %d around %v, want 1 and 2", took, before, after, kept)
			}
		})
	}
}
