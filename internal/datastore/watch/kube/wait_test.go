package kube

import (
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// TestWaitEnds checks the events that end a feed's backoff. Earlier outages can have raised it to its limit.
func TestWaitEnds(t *testing.T) {
	forbidden := apierrors.NewForbidden(schema.GroupResource{Resource: "pods"}, "", io.EOF)
	serverReturns := func(s *Source) {
		other := &feed{s: s, tried: make(chan struct{}), onChange: func() {}}
		other.failed(io.EOF)
		other.stands()
	}
	for _, c := range []struct {
		name    string
		failing error
		event   func(*Source)
		want    time.Duration
	}{
		{"ended watch, the server returns", nil, serverReturns, 0},
		{"ended watch, ADD", nil, (*Source).urge, 0},
		{"no response, the server returns", io.EOF, serverReturns, 0},
		{"no response, ADD", io.EOF, (*Source).urge, lastWait},
		{"refused, the server returns", forbidden, serverReturns, lastWait},
		{"refused, ADD", forbidden, (*Source).urge, lastWait},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &Source{log: slog.New(slog.DiscardHandler), back: make(chan struct{}), urged: make(chan struct{})}
				f := &feed{s: s, failing: c.failing, awayCounted: c.failing != nil && !refused(c.failing)}
				began := time.Now()
				go func() {
					synctest.Wait()
					c.event(s)
				}()
				f.wait(t.Context(), lastWait)
				if got := time.Since(began); got != c.want {
					t.Errorf("the feed waited %s, want %s", got, c.want)
				}
			})
		})
	}
}
