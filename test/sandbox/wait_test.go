package sandbox

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// recorder is a testing.TB that records the message of Fatal.
type recorder struct {
	testing.TB
	message string
}

func (r *recorder) Fatal(args ...any) {
	r.message = fmt.Sprint(args...)
	runtime.Goexit()
}

// failure returns the message with which f fails its test, or "".
func failure(t *testing.T, f func(testing.TB)) string {
	r := &recorder{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(r)
	}()
	<-done
	return r.message
}

// TestWait runs on synctest's clock, so the number of checks is exact.
func TestWait(t *testing.T) {
	setLoad(t, 1)
	w := Wait{Timeout: 10 * time.Second, Interval: 3 * time.Second}
	var checks int
	failsUntil := func(n int) func() error {
		return func() error {
			if checks++; checks < n {
				return fmt.Errorf("state %d", checks)
			}
			return nil
		}
	}
	state := func() string { checks++; return fmt.Sprint("state ", checks) }
	third := func() bool { checks++; return checks == 3 }
	never := func() bool { checks++; return false }
	for _, c := range []struct {
		name, slow string
		wait       func(testing.TB)
		checks     int
		failure    string
	}{
		{"immediate success", "", func(t testing.TB) { w.Succeeds(t, failsUntil(1)) }, 1, ""},
		{"success at the last check", "", func(t testing.TB) { w.Succeeds(t, failsUntil(5)) }, 5, ""},
		{"last error", "", func(t testing.TB) { w.Succeeds(t, failsUntil(6)) }, 5, "timed out after 10s: state 5"},
		{"last state", "", func(t testing.TB) { w.Eventually(t, state) }, 5, "timed out after 10s: state 5"},
		{"empty state", "", func(t testing.TB) { Eventually(t, func() string { checks++; return "" }) }, 1, ""},
		{"slow machine", "2", func(t testing.TB) { w.Eventually(t, state) }, 8, "timed out after 20s: state 8"},
		{"condition", "", func(t testing.TB) { w.Until(t, "x", third) }, 3, ""},
		{"defaults", "", func(t testing.TB) { Until(t, "x", never) }, 60002, "timed out after 1m0s: still waiting for: x"},
		{"reached", "", func(t testing.TB) { t.Fatal(w.Reached(third)) }, 3, "true"},
		{"not reached", "", func(t testing.TB) { t.Fatal(w.Reached(never)) }, 5, "false"},
		{"stays true, not scaled", "2", func(t testing.TB) { w.Consistently(t, 7*time.Second, failsUntil(0)) }, 4, ""},
		{"becomes false", "", func(t testing.TB) {
			w.Consistently(t, 7*time.Second, func() error { return pendingUnless(!third()) })
		}, 3, "pending"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(SlowVar, c.slow)
			synctest.Test(t, func(t *testing.T) {
				checks = 0
				if got := failure(t, c.wait); got != c.failure || checks != c.checks {
					t.Errorf("%d checks and failure %q, want %d and %q", checks, got, c.checks, c.failure)
				}
			})
		})
	}
}

func TestPollCanceled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := Wait{Interval: time.Minute}.Poll(ctx, func() error { return errPending })
	if !errors.Is(err, context.Canceled) || !errors.Is(err, errPending) {
		t.Errorf("got %v, want the errors of both the context and the check", err)
	}
}

// TestPollPauses polls for longer than the default timeout, on synctest's clock.
func TestPollPauses(t *testing.T) {
	w := Wait{Timeout: NoTimeout, Interval: time.Minute, MaxInterval: 5 * time.Minute}
	for cost, want := range map[time.Duration]int{0: 31, time.Minute: 8, 10 * time.Minute: 3} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute+time.Second)
			defer cancel()
			checks := 0
			err := w.Poll(ctx, func() error {
				checks++
				time.Sleep(cost)
				return errPending
			})
			if checks != want || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("checks of %v: %d calls and %v, want %d and the context's error", cost, checks, err, want)
			}
		})
	}
}
