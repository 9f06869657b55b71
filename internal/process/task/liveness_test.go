package task

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestLiveness checks that a probe that hangs is reported until it returns.
func TestLiveness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		l := NewLiveness(Responds("healthy", time.Now), Probe{"hangs", func() error { <-hold; return nil }})
		go func() {
			if err := l.Run(t.Context()); err != nil {
				t.Error(err)
			}
		}()
		time.Sleep(l.timeout - time.Second)
		if err := l.Err(); err != nil {
			t.Errorf("before the timeout: %v", err)
		}
		time.Sleep(2 * time.Second)
		if err := l.Err(); err == nil || !strings.Contains(err.Error(), "hangs: no answer for") || strings.Contains(err.Error(), "healthy") {
			t.Errorf("after the timeout: %v", err)
		}
		close(hold)
		synctest.Wait()
		if err := l.Err(); err != nil {
			t.Errorf("after the probe returned: %v", err)
		}
	})
}
