package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

// Wait holds the timing of a polling wait. Its methods call the check at least once, on the caller's goroutine, so a
// check may call t.Fatal.
type Wait struct {
	Timeout  time.Duration // multiplied by the factor in SlowVar and by the machine's load; default one minute
	Interval time.Duration // pause between two checks; default one millisecond
	// MaxInterval, if set, adds twice the duration of a check to the pause after it, up to this total. This keeps an
	// expensive check from starving the code that it waits for.
	MaxInterval time.Duration
}

// NoTimeout is the Timeout of a [Wait.Poll] that only its context limits.
const NoTimeout time.Duration = -1

// Eventually is [Wait.Eventually] with the default timing.
func Eventually(t testing.TB, check func() string) {
	t.Helper()
	Wait{}.Eventually(t, check)
}

// Until is [Wait.Until] with the default timing.
func Until(t testing.TB, what string, cond func() bool) {
	t.Helper()
	Wait{}.Until(t, what, cond)
}

// Poll calls check until it returns nil. After the timeout, or when ctx is done, it returns an error that wraps the
// last error of check.
func (w Wait) Poll(ctx context.Context, check func() error) error {
	return w.poll(ctx, Slow(cmp.Or(w.Timeout, time.Minute)), load, check)
}

// poll reads factor only after the timeout, which it then multiplies.
func (w Wait) poll(ctx context.Context, timeout time.Duration, factor func() float64, check func() error) error {
	start := time.Now()
	for {
		began := time.Now()
		err := check()
		if err == nil {
			return nil
		}
		if elapsed := time.Since(start); timeout >= 0 && elapsed > timeout {
			if limit := time.Duration(float64(timeout) * factor()); elapsed > limit {
				return fmt.Errorf("timed out after %v: %w", limit.Round(time.Millisecond), err)
			}
		}
		pause := cmp.Or(w.Interval, time.Millisecond)
		if w.MaxInterval > 0 {
			pause = min(pause+2*time.Since(began), w.MaxInterval)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		case <-time.After(pause):
		}
	}
}

// Succeeds calls check until it returns nil. After the timeout it fails the test with the last error.
func (w Wait) Succeeds(t testing.TB, check func() error) {
	t.Helper()
	// t.Context is already canceled when a cleanup function waits.
	if err := w.Poll(context.Background(), check); err != nil {
		t.Fatal(err)
	}
}

// Eventually calls check until it returns "". After the timeout it fails the test with the last result.
func (w Wait) Eventually(t testing.TB, check func() string) {
	t.Helper()
	w.Succeeds(t, func() error {
		if state := check(); state != "" {
			return errors.New(state)
		}
		return nil
	})
}

// Until calls cond until it returns true. After the timeout it fails the test with what, which describes cond.
func (w Wait) Until(t testing.TB, what string, cond func() bool) {
	t.Helper()
	w.Succeeds(t, func() error {
		if !cond() {
			return fmt.Errorf("still waiting for: %s", what)
		}
		return nil
	})
}

var errPending = errors.New("pending")

func pendingUnless(done bool) error {
	if done {
		return nil
	}
	return errPending
}

// Reached calls cond until it returns true, and reports whether it did so before the timeout. It is for callers whose
// failure message is too expensive to build at every check, and for those that continue after a timeout.
func (w Wait) Reached(cond func() bool) bool {
	return w.Poll(context.Background(), func() error { return pendingUnless(cond()) }) == nil
}

// Consistently calls check for the duration d, and fails the test at the first error. d is the same on a slow or
// busy machine, and w.Timeout is not used.
func (w Wait) Consistently(t testing.TB, d time.Duration, check func() error) {
	t.Helper()
	var err error
	if w.poll(context.Background(), d, func() float64 { return 1 }, func() error { err = check(); return pendingUnless(err != nil) }) == nil {
		t.Fatal(err)
	}
}
