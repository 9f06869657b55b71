package controller

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// countingLeases counts the requests that reach the API server.
type countingLeases struct {
	leaseClient
	requests int
	err      error
}

func (c *countingLeases) Get(context.Context, string, metav1.GetOptions) (*coordinationv1.Lease, error) {
	c.requests++
	return heldBy(""), c.err
}

func (c *countingLeases) Update(_ context.Context, l *coordinationv1.Lease, _ metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	c.requests++
	return l, c.err
}

func heldBy(identity string) *coordinationv1.Lease {
	return &coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{HolderIdentity: &identity}}
}

func TestLeaseRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &countingLeases{}
		l := newLeases(api, Config{Identity: "a", LeaseDuration: 21 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: time.Second})
		get := func() error { _, err := l.Get(t.Context(), Name, metav1.GetOptions{}); return err }
		write := func(holder string) func() error {
			return func() error { _, err := l.Update(t.Context(), heldBy(holder), metav1.UpdateOptions{}); return err }
		}
		expect := func(name string, call func() error, seconds, requests int) {
			t.Helper()
			api.requests = 0
			for range seconds {
				if err := call(); !errors.Is(err, api.err) {
					t.Errorf("%s: error %v, want %v", name, err, api.err)
				}
				time.Sleep(time.Second)
			}
			if api.requests != requests {
				t.Errorf("%s: %d requests in %d s, want %d", name, api.requests, seconds, requests)
			}
		}
		expect("standby without a watch", get, 3, 3)
		l.observe(nil, heldBy("b"))
		expect("standby", get, 10, 0)
		expect("standby with a silent watch", get, 3, 3)
		l.observe(nil, heldBy(""))
		expect("released Lease", get, 1, 1)

		expect("leader", write("a"), 24, 3)
		api.err = errors.New("unreachable")
		expect("failing renewals", write("a"), 5, 5)
		api.err = nil
		expect("recovery", write("a"), 2, 1)
		l.observe(heldBy("a"), nil)
		expect("deleted Lease", write("a"), 2, 1)
		expect("release", write(""), 1, 1)
		expect("next term", write("a"), 1, 1)
	})
}
