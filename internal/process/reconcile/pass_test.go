package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
)

// TestWait checks that a pass which began before a request does not satisfy it.
func TestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := make(chan error)
		l := (&Loop{Log: slog.New(slog.DiscardHandler), Apply: func(context.Context, bool) error { return <-results }}).Init()
		if err := l.Wait(t.Context()); err != nil {
			t.Fatalf("without a request: %v", err)
		}
		go func() { _ = l.Run(t.Context()) }()
		synctest.Wait()
		l.Request()
		waited := make(chan error, 1)
		go func() { waited <- l.Wait(t.Context()) }()
		refused := errors.New("refused")
		results <- refused
		synctest.Wait()
		if len(waited) > 0 || !errors.Is(l.Err(), refused) {
			t.Errorf("after the earlier pass: %d results of Wait, error %v", len(waited), l.Err())
		}
		results <- nil
		if err := <-waited; err != nil || l.Err() != nil {
			t.Errorf("after the next pass: Wait returned %v, error %v", err, l.Err())
		}
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		if err := l.Until(cancelled, func() bool { return false }); !errors.Is(err, context.Canceled) {
			t.Errorf("Until returned %v", err)
		}
	})
}
