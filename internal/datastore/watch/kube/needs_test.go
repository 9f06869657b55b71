package kube

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// TestWatchOvertakesUpdate starts and completes the watch of remote pods while a slow receiver processes an older
// update. That update lacks the pods and does not list them as pending, so it must not count as complete (I2, I3).
func TestWatchOvertakesUpdate(t *testing.T) {
	s := policySource(t)
	needs := func() bool { return s.Needs(true, func(model.ServiceID) bool { return false }) }
	var receive func(*watch.PolicyUpdate)
	policies := watch.NewPolicies(s.opt, func(u *watch.PolicyUpdate) { receive(u) }, func() {})
	s.policy.policies = policies
	needs() // as for the saved policy

	receive = func(*watch.PolicyUpdate) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		var running sync.WaitGroup
		s.watchPolicy(ctx, &running)
		running.Wait()
		s.policy.pods.contents.set(manyPod(7))
		s.policy.pods.synced = time.Now()
		s.nodes.haveIPs = true
		policies.SetPending(nil)
		if needs() {
			t.Error("the remote pods count as read before the receiver has them")
		}
	}
	policies.SetPending(nil)
	policies.Flush()

	changes := 0
	complete := false
	receive = func(u *watch.PolicyUpdate) {
		changes += u.Len()
		complete = needs()
	}
	policies.Flush()
	policies.Flush()
	if changes == 0 || !complete || policies.Take() != nil {
		t.Errorf("after two updates: %d changes, complete=%t; want the pod, and no further update", changes, complete)
	}
}
