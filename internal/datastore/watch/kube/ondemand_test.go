package kube

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// emptyCluster returns an agent that has read everything, and whose index lists all on-demand resources as empty.
func emptyCluster(t *testing.T) *nodeRig {
	r := newNodeRig(t, 1)
	for _, f := range append(r.s.policy.feeds(), r.s.feeds...) {
		if f.demand == nil {
			r.must(f.Replace(nil, ""))
		}
	}
	r.list(r.objects(0))
	for _, f := range r.s.onDemand {
		if f.demand.wanted || f.synced.IsZero() {
			t.Fatalf("%s is watched or awaited", f.name)
		}
	}
	return r
}

// TestPolicyAwaitsSets checks that an outdated index cannot hide a set from a rule that denies by it (I2).
func TestPolicyAwaitsSets(t *testing.T) {
	r := emptyCluster(t)
	policies := r.s.policy.policies
	synced := func() bool {
		u := policies.Take()
		return u != nil && len(u.Pending) == 0
	}
	if !synced() {
		t.Fatal("policy waits for a closed watch")
	}
	r.must(feedNamed(t, r.s, "globalnetworkpolicies.projectcalico.org").Add(&item{Object: &v3.GlobalNetworkPolicy{ObjectMeta: metav1.ObjectMeta{Name: "p"}}}))
	for _, name := range []string{"networksets", "globalnetworksets"} {
		f := feedNamed(t, r.s, name+".projectcalico.org")
		r.write(r.objects(0))
		if !f.demand.wanted || synced() {
			t.Fatalf("policy does not wait for the %s", name)
		}
		f.ended = false // as runOnDemand does
		r.must(f.Replace(nil, ""))
	}
	if !synced() {
		t.Error("policy still waits")
	}
}

func TestSnapshotAwaitsFilters(t *testing.T) {
	r := emptyCluster(t)
	var running sync.WaitGroup
	peer := &v3.BGPPeer{ObjectMeta: metav1.ObjectMeta{Name: "p"}, Spec: v3.BGPPeerSpec{PeerIP: "192.0.2.9", ASNumber: 1, Filters: []string{"f"}}}
	r.must(r.s.feed("bgppeers.projectcalico.org").Add(&item{Object: peer}))
	r.s.update(t.Context(), &running)
	filters := r.s.feed("bgpfilters.projectcalico.org")
	if !filters.demand.wanted || r.s.revision != 0 {
		t.Fatalf("watched %t, revision %d", filters.demand.wanted, r.s.revision)
	}
	filters.ended = false // as runOnDemand does
	r.must(filters.Replace(nil, ""))
	if _, synced := r.s.input(); !synced {
		t.Error("the snapshot still waits")
	}
}

func TestWhileUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := emptyCluster(t)
		var watching atomic.Bool
		go r.s.WhileUsed(t.Context(), "caliconodestatuses", func(ctx context.Context) {
			watching.Store(true)
			<-ctx.Done()
			watching.Store(false)
		})
		for _, used := range []bool{false, true, false, true} {
			r.step(time.Second)
			objects := r.objects(0)
			if used {
				indexOf(objects).Empty = nil
			}
			r.write(objects)
			synctest.Wait()
			if watching.Load() != used {
				t.Fatalf("used %t, watched %t", used, watching.Load())
			}
		}
	})
}
