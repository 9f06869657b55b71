package admin_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

var (
	errRefused   = &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	errForbidden = apierrors.NewForbidden(schema.GroupResource{}, "a", errors.New("no role"))
)

func TestRetry(t *testing.T) {
	// The last result must end the call.
	for name, results := range map[string][]error{
		"outage":                {errRefused, io.ErrUnexpectedEOF, apierrors.NewServiceUnavailable(""), apierrors.NewTooManyRequests("", 0), nil},
		"conflict":              {apierrors.NewConflict(schema.GroupResource{}, "a", errors.New("changed")), nil},
		"refusal":               {errForbidden},
		"refusal after a start": {errRefused, errForbidden, nil},
		"invalid after a start": {errRefused, apierrors.NewBadRequest("")},
		"error of a local file": {&fs.PathError{Op: "open", Path: "backup", Err: syscall.ENOENT}},
	} {
		r, calls := admin.Retrier{Out: io.Discard, Poll: time.Millisecond}, 0
		err := r.Retry(t.Context(), func() error {
			if calls++; calls > len(results) {
				return nil
			}
			return results[calls-1]
		})
		if calls != len(results) || !errors.Is(err, results[len(results)-1]) {
			t.Errorf("%s: %v after %d of %d calls", name, err, calls, len(results))
		}
	}
}

// TestLastingOutage checks that an enclosing Retry does not repeat a call that has given up.
func TestLastingOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		r := admin.Retrier{Out: &out, Poll: time.Second, Advice: "; try later"}
		err := r.Retry(t.Context(), func() error { return r.Retry(t.Context(), func() error { return errRefused }) })
		if !errors.Is(err, errRefused) || err.Error() != "dial: connection refused; try later" {
			t.Errorf("error: %v", err)
		}
		if got := out.String(); got != "  retrying for up to 5m0s: dial: connection refused\n" {
			t.Errorf("output: %q", got)
		}
	})
}

// TestWaitIgnoresOutage checks that the timeout counts only the polls that reach the API server.
func TestWaitIgnoresOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const failures = 100
		r, calls := admin.Retrier{Out: io.Discard, Poll: time.Second}, 0
		err := r.Wait(t.Context(), 10*time.Second, func() (string, error) {
			if calls++; calls <= failures {
				return "", errRefused
			}
			return "waiting for a pod", nil
		})
		// The polls are at 0 s to 11 s.
		if !errors.Is(err, admin.ErrTimeout) || !strings.HasSuffix(err.Error(), "waiting for a pod") || calls != failures+12 {
			t.Errorf("after %d calls: %v", calls, err)
		}
	})
}

func TestWaitInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause := errors.New("expired")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Hour, cause)
		defer cancel()
		r := admin.Retrier{Out: io.Discard, Poll: time.Second}
		if err := r.Wait(ctx, admin.NoTimeout, func() (string, error) { return "waiting", nil }); !errors.Is(err, cause) {
			t.Error(err)
		}
	})
}
