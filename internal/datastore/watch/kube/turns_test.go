package kube

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiwatch "k8s.io/apimachinery/pkg/watch"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// TestTurns reconnects four watches of policies among 1,000 nodes.
func TestTurns(t *testing.T) {
	for name, tc := range map[string]struct {
		response, spacing time.Duration
		waitingPod        bool
	}{
		"a slow server": {response: 12 * time.Second, spacing: 12 * time.Second},
		"no response":   {response: time.Hour, spacing: maxTurn},
		"a pod waits":   {response: time.Hour, spacing: urgentTurn, waitingPod: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newNodeRig(t, 1000)
			if r.list(r.objects(0)); tc.waitingPod {
				r.s.urge()
			}
			start, sent := time.Now(), make([]time.Duration, 4)
			var requests sync.WaitGroup
			for i, f := range r.s.policy.static[:len(sent)] {
				r.must(f.Replace(nil, ""))
				f.interrupted()
				f.source = kubeapi.NewListWatch(nil, func(context.Context, metav1.ListOptions) (apiwatch.Interface, error) {
					sent[i] = time.Since(start)
					time.Sleep(tc.response)
					return apiwatch.NewFake(), nil
				})
				requests.Go(func() {
					if _, err := f.WatchWithContext(t.Context(), metav1.ListOptions{}); err != nil {
						t.Error(err)
					}
				})
			}
			if synctest.Wait(); !r.s.postponeSnapshot() {
				t.Errorf("%s: the snapshot is not postponed", name)
			}
			if time.Sleep(maxBehind + time.Second); r.s.postponeSnapshot() {
				t.Errorf("%s: the snapshot is postponed for more than a turn", name)
			}
			r.s.mu.Lock()
			if !r.s.behind(time.Now()) {
				t.Errorf("%s: new pods do not wait for the queued policies", name)
			}
			r.s.mu.Unlock()
			requests.Wait()
			if slices.Sort(sent); !slices.Equal(sent, []time.Duration{0, tc.spacing, 2 * tc.spacing, 3 * tc.spacing}) {
				t.Errorf("%s: requests at %v, want one every %v", name, sent, tc.spacing)
			}
		})
	}
}
