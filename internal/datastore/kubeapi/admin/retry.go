package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// maxOutage is how long a command waits for an API server that has stopped responding.
const maxOutage = 5 * time.Minute

// NoTimeout makes a wait last until its context ends.
const NoTimeout time.Duration = math.MaxInt64

// ErrTimeout is wrapped by the error of a wait whose time has run out.
var ErrTimeout = errors.New("timed out")

// Retrier repeats the requests of one command. Its calls can be nested. It is not safe for concurrent use.
type Retrier struct {
	Out  io.Writer     // for progress; required
	Poll time.Duration // interval between attempts; required
	// Quiet is the minimum time before a wait prints a reason, and between two reasons. Optional.
	Quiet time.Duration
	// Before runs before each attempt, and its error counts as the attempt's. Optional.
	Before func(context.Context) error
	// Advice is appended to the error after an interruption or a long outage. Optional.
	Advice string

	lost time.Duration // spent on failed attempts
}

// finalError ends all enclosing calls of Retry too.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

func (r *Retrier) giveUp(err error) error { return finalError{fmt.Errorf("%w%s", err, r.Advice)} }

// isOutage reports whether err is a failure of the API server or of the connection, and not a refusal.
func isOutage(err error) bool {
	var status apierrors.APIStatus
	if errors.As(err, &status) {
		code := status.Status().Code
		return code >= http.StatusInternalServerError || code == http.StatusTooManyRequests
	}
	var network net.Error
	var file *fs.PathError // its errno is a net.Error too
	return errors.As(err, &network) && !errors.As(err, &file) || errors.Is(err, io.ErrUnexpectedEOF) || utilnet.IsHTTP2ConnectionLost(err)
}

// Now returns the time of a clock that stops during outages. Use it for deadlines that need a working API server.
func (r *Retrier) Now() time.Time { return time.Now().Add(-r.lost) }

// Retry calls f until it succeeds or is refused. Conflicts and outages are retried, so f must be idempotent and must
// read the objects that it updates.
func (r *Retrier) Retry(ctx context.Context, f func() error) error {
	var firstFailure time.Time
	for outage := false; ; {
		start := r.Now()
		var err error
		if r.Before != nil {
			err = r.Before(ctx)
		}
		if err == nil {
			err = f()
		}
		if err == nil || errors.As(err, new(finalError)) {
			return err
		}
		if firstFailure.IsZero() {
			firstFailure = time.Now()
		}
		switch {
		case ctx.Err() != nil:
			return r.giveUp(context.Cause(ctx))
		case time.Since(firstFailure) > maxOutage:
			return r.giveUp(err)
		case isOutage(err):
			if !outage {
				fmt.Fprintf(r.Out, "  retrying for up to %v: %v\n", maxOutage, err)
			}
			outage = true
		case apierrors.IsConflict(err):
		case outage && (apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err)):
			// An API server that has just started refuses requests until it has read the RBAC objects.
		default:
			return err
		}
		if err := r.pause(ctx); err != nil {
			return err
		}
		r.lost += r.Now().Sub(start)
	}
}

// Wait polls until check returns no pending reason, and prints each new reason. It returns ErrTimeout with the last
// reason after the given time. The time of outages does not count.
func (r *Retrier) Wait(ctx context.Context, timeout time.Duration, check func() (pending string, err error)) error {
	return r.WaitForProgress(ctx, timeout, func() (string, int, error) {
		pending, err := check()
		return pending, 0, err
	})
}

// WaitForProgress is Wait for a step whose time grows with the cluster. The timeout restarts when done has a new maximum.
func (r *Retrier) WaitForProgress(ctx context.Context, timeout time.Duration, check func() (pending string, done int, err error)) error {
	progressed, best := r.Now(), 0
	printedAt, printed := time.Now(), ""
	for {
		var pending string
		var done int
		err := r.Retry(ctx, func() (err error) {
			pending, done, err = check()
			return err
		})
		if err != nil || pending == "" {
			return err
		}
		if done > best {
			progressed, best = r.Now(), done
		}
		if r.Now().Sub(progressed) > timeout {
			return fmt.Errorf("%w after %v: %s", ErrTimeout, timeout, pending)
		}
		if pending != printed && time.Since(printedAt) >= r.Quiet {
			printedAt, printed = time.Now(), pending
			fmt.Fprintf(r.Out, "  %s\n", pending)
		}
		if err := r.pause(ctx); err != nil {
			return err
		}
	}
}

func (r *Retrier) pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return r.giveUp(context.Cause(ctx))
	case <-time.After(r.Poll):
		return nil
	}
}
