package watch

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestTerminatingPod checks that Pod.Terminating is set for a pod that is being deleted, also after it was stripped.
func TestTerminatingPod(t *testing.T) {
	o := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "a"}}
	if p, _ := ReadPod(StripPod(o)); p.Terminating {
		t.Error("a pod without a deletion timestamp is terminating")
	}
	o.DeletionTimestamp = &metav1.Time{Time: time.Unix(1e9, 0)}
	alive := podNamed("a", "")
	p, ok := ReadPod(StripPod(o))
	if !ok || !p.Terminating || p.Equal(alive) {
		t.Errorf("%+v", p)
	}
}

// TestFlush checks that changes are batched, and that Flush publishes them immediately.
func TestFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var seen []string
		began := time.Now()
		p := NewPolicies(policyOptions, func(u *PolicyUpdate) {
			w := world{}
			_ = u.Apply(w)
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, time.Since(began).String()+" "+strings.Join(w.pods(), ", "))
		}, func() {})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx) }()
		want := func(what string, lines ...string) {
			t.Helper()
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if got := strings.Join(seen, "; "); got != strings.Join(lines, "; ") {
				t.Errorf("%s: published %s\nwant %s", what, got, strings.Join(lines, "; "))
			}
			seen = nil
		}
		p.Flush()
		want("nothing was read")
		p.SetPending(nil)
		want("first")
		time.Sleep(policyGather)
		want("first, batched", "2ms ")
		p.SetPod(podNamed("a", "u1"))
		time.Sleep(policyGather / 2)
		want("object")
		p.SetPod(podNamed("b", "u2"))
		p.Flush()
		want("flushed", "3ms Pod prod/a  [] map[app:a], Pod prod/b  [] map[app:b]")
		p.Flush()
		time.Sleep(2 * policyGather)
		want("later")
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
