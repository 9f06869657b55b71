package rollout

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// maxOutage is how long a command waits for an API server that has stopped responding.
const maxOutage = 5 * time.Minute

var errTimeout = errors.New("timed out")

// isOutage reports whether err is a failure of the API server or of the connection, and not a refusal.
func isOutage(err error) bool {
	var status apierrors.APIStatus
	if errors.As(err, &status) {
		code := status.Status().Code
		return code >= http.StatusInternalServerError || code == http.StatusTooManyRequests
	}
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, io.ErrUnexpectedEOF) || utilnet.IsHTTP2ConnectionLost(err)
}

// retry calls f until it succeeds or is refused, and renews the lock. Conflicts and outages are retried, so f must read
// the objects that it updates.
func (r *Rollout) retry(ctx context.Context, f func() error) error {
	start, outage := time.Now(), false
	for {
		err := r.renewIfDue(ctx)
		if err == nil {
			err = f()
		}
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return interrupted(ctx)
		case time.Since(start) > maxOutage:
			return fmt.Errorf("%w; run the command again to resume", err)
		case isOutage(err):
			if !outage {
				r.printf("  retrying for up to %v: %v", maxOutage, err)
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
	}
}

// wait polls until check returns no pending reason, and prints each new reason. It returns errTimeout with the last reason
// after the given time. The time of outages does not count.
func (r *Rollout) wait(ctx context.Context, timeout time.Duration, check func() (pending string, err error)) error {
	return r.waitForProgress(ctx, timeout, func() (string, int, error) {
		pending, err := check()
		return pending, 0, err
	})
}

// waitForProgress is wait for a step whose time grows with the cluster. The timeout restarts when done has a new maximum.
func (r *Rollout) waitForProgress(ctx context.Context, timeout time.Duration, check func() (pending string, done int, err error)) error {
	deadline, printed, best := time.Now().Add(timeout), "", 0
	for {
		var pending string
		var done int
		var attempt time.Time
		first := time.Now()
		err := r.retry(ctx, func() (err error) {
			attempt = time.Now()
			pending, done, err = check()
			return err
		})
		if err != nil || pending == "" {
			return err
		}
		deadline = deadline.Add(attempt.Sub(first))
		if done > best {
			best, deadline = done, time.Now().Add(timeout)
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w after %v: %s", errTimeout, timeout, pending)
		}
		if pending != printed {
			printed = pending
			r.printf("  %s", pending)
		}
		if err := r.pause(ctx); err != nil {
			return err
		}
	}
}

func (r *Rollout) pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return interrupted(ctx)
	case <-time.After(r.cfg.Poll):
		return nil
	}
}

func interrupted(ctx context.Context) error {
	return fmt.Errorf("%w; run the command again to resume", context.Cause(ctx))
}
