package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/ptr"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
)

// election elects the leader. It has the protocol of client-go's tools/leaderelection, which earlier releases use and
// package builtin forbids. A Lease expires by the clock of its reader, so the replicas' clocks may differ.
type election struct {
	cfg     Config
	log     *slog.Logger
	leader  atomic.Pointer[string]    // the last holder; nil until the Lease was read
	renewed atomic.Pointer[time.Time] // nil unless this replica acts as the leader

	// These fields belong to run.
	client  leaseClient
	lease   *coordinationv1.Lease // the last one that was read or written
	changed time.Time             // when its spec was first seen
	failure string                // the last error, so that it is logged once
}

// run waits for the Lease, and calls lead with a context that ends when the Lease is lost. It renews the Lease until lead
// returns, also after ctx is cancelled, so two leaders never write at once.
func (e *election) run(ctx context.Context, lead func(held context.Context) error) error {
	for !e.try(ctx) {
		if !sleep(ctx, wait.Jitter(e.cfg.RetryPeriod, 1.2)) {
			return nil
		}
	}
	e.renewed.Store(ptr.To(time.Now()))
	defer e.renewed.Store(nil)
	held, end := context.WithCancel(context.WithoutCancel(ctx))
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		defer end()
		for sleep(held, e.cfg.RetryPeriod) && e.renew(held) {
			e.renewed.Store(ptr.To(time.Now()))
		}
	}()
	err := lead(held)
	end()
	<-stopped
	e.release(context.WithoutCancel(ctx))
	return err
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// renew tries until RenewDeadline, or until another replica has the Lease.
func (e *election) renew(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.RenewDeadline)
	defer cancel()
	for !e.try(ctx) {
		if holder(e.lease) != e.cfg.Identity || !sleep(ctx, e.cfg.RetryPeriod) {
			return false
		}
	}
	return true
}

// try acquires or renews the Lease. The leader reads it only after a failed write.
func (e *election) try(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	if holder(e.lease) == e.cfg.Identity && e.note(e.client.Update(ctx, e.claim(e.lease), metav1.UpdateOptions{})) {
		return true
	}
	lease, err := e.client.Get(ctx, Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		first := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: e.cfg.Namespace, Name: Name}}
		return e.note(e.client.Create(ctx, e.claim(first), metav1.CreateOptions{}))
	}
	if !e.note(lease, err) {
		return false
	}
	duration := time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
	if other := holder(lease); other != "" && other != e.cfg.Identity && time.Since(e.changed) < duration {
		return false
	}
	return e.note(e.client.Update(ctx, e.claim(lease), metav1.UpdateOptions{}))
}

// claim returns a copy of a Lease with this replica as its holder.
func (e *election) claim(old *coordinationv1.Lease) *coordinationv1.Lease {
	lease, now := old.DeepCopy(), metav1.NowMicro()
	spec := &lease.Spec
	if holder(old) != e.cfg.Identity {
		spec.AcquireTime = &now
		spec.LeaseTransitions = ptr.To(ptr.Deref(spec.LeaseTransitions, -1) + 1)
	}
	spec.HolderIdentity = ptr.To(e.cfg.Identity)
	spec.RenewTime = &now
	spec.LeaseDurationSeconds = ptr.To(int32(e.cfg.LeaseDuration / time.Second))
	return lease
}

// note records the result of a request, and reports whether it has succeeded.
func (e *election) note(lease *coordinationv1.Lease, err error) bool {
	if err != nil {
		routine := apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || errors.Is(err, context.Canceled)
		if !routine && err.Error() != e.failure {
			e.log.Warn("cannot read or write the Lease", "error", err)
		}
		e.failure = err.Error()
		return false
	}
	if e.lease == nil || !equality.Semantic.DeepEqual(e.lease.Spec, lease.Spec) {
		e.changed = time.Now()
	}
	e.lease = lease
	id := holder(lease)
	if last := e.leader.Swap(&id); id != "" && ptr.Deref(last, "") != id {
		e.log.Info("leader", "identity", id, "self", id == e.cfg.Identity)
	}
	return true
}

// release lets a standby replica lead at once. A cancelled renewal may have changed the Lease, so it is read again.
func (e *election) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.RenewDeadline)
	defer cancel()
	if !e.note(e.client.Get(ctx, Name, metav1.GetOptions{})) || holder(e.lease) != e.cfg.Identity {
		return
	}
	lease := e.lease.DeepCopy()
	lease.Spec.HolderIdentity = ptr.To("")
	lease.Spec.LeaseDurationSeconds = ptr.To[int32](1)
	e.note(e.client.Update(ctx, lease, metav1.UpdateOptions{}))
}

// live returns an error if this replica still acts as the leader a LeaseDuration after its Lease has expired.
func (e *election) live() error {
	if at := e.renewed.Load(); at != nil && time.Since(*at) > 2*e.cfg.LeaseDuration {
		return fmt.Errorf("lease %s/%s has expired, and the leader's loops have not stopped", e.cfg.Namespace, Name)
	}
	return nil
}
