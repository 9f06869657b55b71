package rollout

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

// lockName is the Lease that a command holds while it changes the takeover.
const lockName = "causeway-takeover"

// locked runs f with the lock. It fails if another command is running, and waits for the lock of a crashed one to expire.
func (r *Rollout) locked(ctx context.Context, name string, f func() error) error {
	host, _ := os.Hostname() // only for the message
	holder := fmt.Sprintf("takeover %s on %s, %s", name, host, rand.Text()[:8])
	if err := r.acquire(ctx, holder); err != nil {
		return err
	}
	r.holder, r.renewed = holder, time.Now()
	defer r.release(ctx)
	return f()
}

// acquire does not compare clocks: a Lease has expired if it stays unchanged for LockDuration.
func (r *Rollout) acquire(ctx context.Context, holder string) error {
	leases := r.core.CoordinationV1().Leases(r.cfg.Namespace)
	var seen string // the other command's resourceVersion
	var since time.Time
	return r.retrier.Wait(ctx, 2*r.cfg.LockDuration, func() (string, error) {
		spec := coordinationv1.LeaseSpec{HolderIdentity: &holder, RenewTime: new(metav1.NowMicro())}
		lease, err := leases.Get(ctx, lockName, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			_, err = leases.Create(ctx, &coordinationv1.Lease{Name: lockName, Spec: spec}, metav1.CreateOptions{})
			if apierrors.IsAlreadyExists(err) {
				return "another command has just started", nil
			}
			return "", err
		} else if err != nil {
			return "", err
		}
		other := ptr.Deref(lease.Spec.HolderIdentity, "")
		switch {
		case other == holder: // the response to the write was lost
			return "", nil
		case seen == "":
			seen, since = lease.ResourceVersion, time.Now()
		case seen != lease.ResourceVersion:
			return "", fmt.Errorf("another command is running (%s); wait for it, or interrupt it", other)
		case time.Since(since) > r.cfg.LockDuration:
			lease.Spec = spec
			_, err = leases.Update(ctx, lease, metav1.UpdateOptions{})
			return "", err
		}
		return fmt.Sprintf("waiting up to %v for the lock of another command (%s)", r.cfg.LockDuration, other), nil
	})
}

func (r *Rollout) renewIfDue(ctx context.Context) error {
	if r.holder == "" || time.Since(r.renewed) < r.cfg.LockDuration/5 {
		return nil
	}
	return r.renew(ctx)
}

// renew fails if another command has taken the lock, as it can during an outage.
func (r *Rollout) renew(ctx context.Context) error {
	leases := r.core.CoordinationV1().Leases(r.cfg.Namespace)
	lease, err := leases.Get(ctx, lockName, metav1.GetOptions{})
	if admin.IgnoreNotFound(err) != nil {
		return err
	}
	if err != nil || ptr.Deref(lease.Spec.HolderIdentity, "") != r.holder {
		return fmt.Errorf("another command has taken the lock; see %s, and run this command again", r.hint("status"))
	}
	lease.Spec.RenewTime = new(metav1.NowMicro())
	if _, err = leases.Update(ctx, lease, metav1.UpdateOptions{}); err == nil {
		r.renewed = time.Now()
	}
	return err
}

// release ignores errors, because the lock expires.
func (r *Rollout) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
	defer cancel()
	leases := r.core.CoordinationV1().Leases(r.cfg.Namespace)
	if lease, err := leases.Get(ctx, lockName, metav1.GetOptions{}); err == nil && ptr.Deref(lease.Spec.HolderIdentity, "") == r.holder {
		_ = leases.Delete(ctx, lockName, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{ResourceVersion: &lease.ResourceVersion}})
	}
	r.holder = ""
}
