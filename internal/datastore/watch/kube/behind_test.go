package kube

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// TestBehind checks that Behind stays set after an interruption until all watches have caught up, but at most for
// maxBehind if one of them keeps failing.
func TestBehind(t *testing.T) {
	clients, err := kubeapi.New(&rest.Config{Host: "https://127.0.0.1:1"}) // never contacted
	if err != nil {
		t.Fatal(err)
	}
	away := errors.New("connection refused")
	forbidden := apierrors.NewForbidden(schema.GroupResource{}, "", away)
	const second = time.Second
	type step struct {
		after time.Duration
		feed  string // "pods", "policies", or "" for no event
		err   error  // the result of the watch request
		want  bool
	}
	for _, tc := range []struct {
		name  string
		steps []step
	}{
		{"watches end when they are due", []step{{400 * second, "pods", nil, false}, {10 * second, "policies", nil, false}}},
		{"a connection is lost", []step{{100 * second, "pods", nil, true}, {second, "policies", nil, true}, {second, "", nil, true}, {second, "", nil, false}}},
		{"the server is away", []step{
			{100 * second, "pods", away, true}, {0, "policies", away, true}, {3600 * second, "", nil, true},
			{0, "pods", nil, true}, {8 * second, "policies", nil, true}, {2 * second, "", nil, false},
		}},
		{"policies return first", []step{
			{100 * second, "pods", away, true}, {0, "policies", away, true}, {second, "policies", nil, true}, {3 * second, "", nil, true},
			{0, "pods", nil, true}, {2 * second, "", nil, false},
		}},
		{"policies are refused for long", []step{
			{100 * second, "pods", away, true}, {0, "policies", away, true}, {second, "pods", nil, true}, {0, "policies", forbidden, true},
			{29 * second, "policies", forbidden, true}, {second, "", nil, false}, {100 * second, "policies", nil, false}, {2 * second, "", nil, false},
			{second, "pods", nil, true}, {2 * second, "", nil, false},
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var updates []*watch.PolicyUpdate
				s, err := New(Config{
					Clients: clients, Node: "n1", Log: slog.New(slog.DiscardHandler),
					Publish: func(*model.Snapshot) {}, Policy: func(u *watch.PolicyUpdate) { updates = append(updates, u) },
				})
				if err != nil {
					t.Fatal(err)
				}
				feeds := map[string]*feed{"pods": s.podFeed, "policies": feedNamed(t, s, "networkpolicies.networking.k8s.io")}
				open := func(f *feed, err error) {
					f.source = kubeapi.NewListWatch(
						func(context.Context, metav1.ListOptions) (runtime.Object, error) { return &corev1.PodList{}, err },
						func(context.Context, metav1.ListOptions) (apiwatch.Interface, error) { return apiwatch.NewFake(), err },
					)
					_, got := f.WatchWithContext(t.Context(), metav1.ListOptions{TimeoutSeconds: ptr.To[int64](300)})
					if !errors.Is(got, err) {
						t.Fatal(got)
					}
				}
				for _, f := range feeds {
					if err := f.Replace(nil, ""); err != nil {
						t.Fatal(err)
					}
					open(f, nil)
				}
				for i, st := range tc.steps {
					time.Sleep(st.after)
					if st.feed != "" {
						open(feeds[st.feed], st.err)
					}
					s.mu.Lock()
					s.tellPending() // Run does this when its timer fires
					s.mu.Unlock()
					s.policy.policies.Flush()
					if got := updates[len(updates)-1].Behind; got != st.want {
						t.Errorf("step %d: behind %t, want %t", i, got, st.want)
					}
				}
			})
		})
	}
}

// TestAbsentAfterForbidden has a starting API server, which forbids a watch before it reports the missing CRD.
// Policy waits for that kind until it counts as absent. No event marks that time, so the Source must wake itself.
func TestAbsentAfterForbidden(t *testing.T) {
	s := policySource(t)
	f := feedNamed(t, s, "clusternetworkpolicies.policy.networking.k8s.io")
	synctest.Test(t, func(t *testing.T) {
		s.wake = make(chan struct{}, 1) // a channel of the bubble
		f.failed(apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no rules yet")))
		time.Sleep(refusalGrace / 2)
		f.failed(apierrors.NewNotFound(schema.GroupResource{}, ""))
		for !f.absent() {
			select {
			case <-s.wake:
			case <-time.After(time.Hour):
				t.Fatal("the Source was not woken after the kind became absent")
			}
		}
	})
}
