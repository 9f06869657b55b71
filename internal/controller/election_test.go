package controller

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// leaseStore is the API server's copy of the Lease.
type leaseStore struct {
	mu      sync.Mutex
	lease   *coordinationv1.Lease
	version int
}

// leaseLink is one replica's connection to the store.
type leaseLink struct {
	coordination.LeaseInterface
	store *leaseStore
	down  atomic.Bool
}

var errUnreachable = errors.New("unreachable")

func (l *leaseLink) Leases(string) coordination.LeaseInterface { return l }

func (l *leaseLink) Get(context.Context, string, metav1.GetOptions) (*coordinationv1.Lease, error) {
	l.store.mu.Lock()
	defer l.store.mu.Unlock()
	switch {
	case l.down.Load():
		return nil, errUnreachable
	case l.store.lease == nil:
		return nil, apierrors.NewNotFound(coordinationv1.Resource("leases"), Name)
	}
	return l.store.lease.DeepCopy(), nil
}

func (l *leaseLink) Create(ctx context.Context, lease *coordinationv1.Lease, _ metav1.CreateOptions) (*coordinationv1.Lease, error) {
	return l.Update(ctx, lease, metav1.UpdateOptions{})
}

func (l *leaseLink) Update(_ context.Context, lease *coordinationv1.Lease, _ metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	s := l.store
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case l.down.Load():
		return nil, errUnreachable
	case s.lease != nil && s.lease.ResourceVersion != lease.ResourceVersion:
		return nil, apierrors.NewConflict(coordinationv1.Resource("leases"), Name, errors.New("outdated"))
	}
	s.version++
	s.lease = lease.DeepCopy()
	s.lease.ResourceVersion = strconv.Itoa(s.version)
	return s.lease.DeepCopy(), nil
}

// TestElection runs a replica beside one with client-go's election, as during an upgrade.
func TestElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Namespace: "n", Identity: "new", LeaseDuration: 21 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: time.Second}
		store := &leaseStore{}
		links := map[string]*leaseLink{"new": {store: store}, "old": {store: store}}
		var leader atomic.Pointer[string]
		lead := func(ctx, held context.Context, name string) {
			if !leader.CompareAndSwap(nil, &name) {
				t.Errorf("%s leads beside another replica", name)
			}
			select {
			case <-ctx.Done():
			case <-held.Done():
			}
			leader.Store(nil)
		}
		expect := func(name string, within time.Duration) {
			t.Helper()
			for _, wait := range []time.Duration{within, time.Minute} {
				time.Sleep(wait)
				if got := leader.Load(); got == nil || *got != name {
					t.Fatalf("%s does not lead after %s", name, wait)
				}
			}
		}

		ctx, stop := context.WithCancel(t.Context())
		e := &election{cfg: cfg, log: slog.New(slog.NewTextHandler(t.Output(), nil)), client: newLeases(links["new"], cfg)}
		go func() {
			for ctx.Err() == nil {
				_ = e.run(ctx, func(held context.Context) error { lead(ctx, held, "new"); return nil })
			}
		}()
		expect("new", time.Millisecond)
		go func() {
			for t.Context().Err() == nil {
				leaderelection.RunOrDie(t.Context(), leaderelection.LeaderElectionConfig{
					Lock: &resourcelock.LeaseLock{
						LeaseMeta: metav1.ObjectMeta{Namespace: "n", Name: Name}, Client: links["old"], LockConfig: resourcelock.ResourceLockConfig{Identity: "old"},
					},
					LeaseDuration: cfg.LeaseDuration, RenewDeadline: cfg.RenewDeadline, RetryPeriod: cfg.RetryPeriod,
					Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(held context.Context) { lead(held, held, "old") }, OnStoppedLeading: func() {}},
				})
			}
		}()
		expect("new", time.Minute)
		for _, turn := range [][2]string{{"new", "old"}, {"old", "new"}} {
			links[turn[0]].down.Store(true)
			expect(turn[1], 26*time.Second)
			links[turn[0]].down.Store(false)
			expect(turn[1], time.Second)
			if err := e.live(); err != nil {
				t.Error(err)
			}
		}
		stop()
		expect("old", 3*time.Second)
		store.mu.Lock()
		defer store.mu.Unlock()
		if n := *store.lease.Spec.LeaseTransitions; n != 3 {
			t.Errorf("%d transitions, want 3", n)
		}
	})
}
