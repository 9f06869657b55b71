package kube

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	apiwatch "k8s.io/apimachinery/pkg/watch"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// requestLog is an API server with Namespaces that records the requests that reach it.
type requestLog struct {
	objects   int
	streaming bool

	mu       sync.Mutex
	err      error
	requests []string
	open     *apiwatch.FakeWatcher
}

func (l *requestLog) all() *corev1.NamespaceList {
	list := &corev1.NamespaceList{ListMeta: metav1.ListMeta{ResourceVersion: "5"}}
	for i := range l.objects {
		list.Items = append(list.Items, corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("ns", i)}})
	}
	return list
}

func (l *requestLog) List(_ context.Context, o metav1.ListOptions) (runtime.Object, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests = append(l.requests, map[bool]string{true: "check", false: "list"}[o.Limit == 1])
	return l.all(), l.err
}

func (l *requestLog) Watch(_ context.Context, o metav1.ListOptions) (apiwatch.Interface, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	initial := o.SendInitialEvents != nil
	if l.requests = append(l.requests, map[bool]string{true: "stream", false: "watch"}[initial]); l.err != nil {
		return nil, l.err
	}
	if initial && !l.streaming {
		return nil, apierrors.NewInvalid(schema.GroupKind{Kind: "ListOptions"}, "", nil)
	}
	if l.open = apiwatch.NewFakeWithOptions(apiwatch.FakeOptions{ChannelSize: l.objects + 1}); initial {
		for _, n := range l.all().Items {
			l.open.Add(&n)
		}
		l.open.Action(apiwatch.Bookmark, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
			ResourceVersion: "5", Annotations: map[string]string{metav1.InitialEventsAnnotationKey: "true"},
		}})
	}
	return l.open, nil
}

// minute returns the requests of one minute in which each has the result err.
func (l *requestLog) minute(err error) []string {
	l.mu.Lock()
	if l.err, l.requests = err, nil; err != nil && l.open != nil {
		l.open.Stop()
	}
	l.mu.Unlock()
	time.Sleep(time.Minute)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requests
}

func (l *requestLog) feed(t *testing.T) *feed {
	f := policySource(t).nsFeed
	f.source = kubeapi.Typed(l, nil)
	var tasks sync.WaitGroup
	tasks.Go(func() { f.read(t.Context()) })
	t.Cleanup(tasks.Wait)
	return f
}

func TestRequestsAfterOutage(t *testing.T) {
	for l, want := range map[*requestLog][]string{
		{objects: 3, streaming: true}:                {"stream"},
		{objects: 3}:                                 {"list", "watch"},
		{objects: maxCheapList + 1, streaming: true}: {"watch", "check"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := l.feed(t)
			l.minute(nil)
			l.minute(syscall.ECONNREFUSED)
			got := l.minute(nil)
			f.s.mu.Lock()
			defer f.s.mu.Unlock()
			if st := f.status(); !slices.Equal(got, want) || st.Interrupted || st.Failing != "" || st.Objects != l.objects {
				t.Errorf("requests %v, want %v; %+v", got, want, st)
			}
		})
	}
}

// TestRequestsWithoutCRD has a kind that most clusters lack, as they do ClusterNetworkPolicy.
func TestRequestsWithoutCRD(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		missing := apierrors.NewNotFound(schema.GroupResource{}, "")
		l := &requestLog{err: missing}
		l.feed(t)
		if got := l.minute(missing); len(got) > 12 {
			t.Errorf("%d requests in the first minute", len(got))
		}
	})
}

// TestNoFallbackDuringRelist has policies that select nodes, and a list of the NodeShards that waits in the API server.
func TestNoFallbackDuringRelist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newNodeRig(t, 1000)
		r.n.setWantIPs(true)
		r.list(r.objects(0))
		r.n.shardFeed.interrupted()
		r.step(3 * time.Minute)
		r.want(NodesFromShards, "not renewed", false)
		r.list(r.objects(0))
		r.want(NodesFromShards, "", false)
	})
}
