package controller

import (
	"context"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// leaseClient has the requests of the election.
type leaseClient interface {
	Get(context.Context, string, metav1.GetOptions) (*coordinationv1.Lease, error)
	Create(context.Context, *coordinationv1.Lease, metav1.CreateOptions) (*coordinationv1.Lease, error)
	Update(context.Context, *coordinationv1.Lease, metav1.UpdateOptions) (*coordinationv1.Lease, error)
}

// leases is the Lease client of the leader election. The election has one period for three things: the leader's renewals,
// their retries, and the reads of a standby replica. This client keeps the retries and the takeover of a released Lease
// quick, and omits most other requests.
//
// Invariant: the leader gives up at most renewInterval + RetryPeriod + RenewDeadline after the start of its last write,
// which is before the Lease expires.
type leases struct {
	leaseClient
	identity      string
	renewInterval time.Duration // renewals within this time of a successful write are not sent
	watchedFor    time.Duration // how long a watch event replaces reads

	mu        sync.Mutex
	writtenAt time.Time // zero after a failed write
	watched   *coordinationv1.Lease
	watchedAt time.Time
}

func newLeases(client leaseClient, cfg Config) *leases {
	// Two RetryPeriods remain as the margin before the Lease expires.
	interval := cfg.LeaseDuration - cfg.RenewDeadline - 3*cfg.RetryPeriod
	return &leases{
		leaseClient: client, identity: cfg.Identity,
		renewInterval: interval, watchedFor: interval + 2*cfg.RetryPeriod,
	}
}

// observe records a watch event. now is nil for a deletion.
func (l *leases) observe(_, now *coordinationv1.Lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watched, l.watchedAt = now, time.Now()
	if holder(now) != l.identity { // the next renewal must find out whether the Lease is lost
		l.writtenAt = time.Time{}
	}
}

func holder(lease *coordinationv1.Lease) string {
	if lease == nil {
		return ""
	}
	return ptr.Deref(lease.Spec.HolderIdentity, "")
}

// Get returns the watched Lease while another replica keeps renewing it. An outdated copy is safe, because a write
// with its resourceVersion fails.
func (l *leases) Get(ctx context.Context, name string, o metav1.GetOptions) (*coordinationv1.Lease, error) {
	l.mu.Lock()
	lease, recent := l.watched, time.Since(l.watchedAt) < l.watchedFor
	l.mu.Unlock()
	if recent && holder(lease) != "" && holder(lease) != l.identity {
		return lease.DeepCopy(), nil
	}
	return l.leaseClient.Get(ctx, name, o)
}

// Update omits a renewal that is not due.
func (l *leases) Update(ctx context.Context, lease *coordinationv1.Lease, o metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	start, own := time.Now(), holder(lease) == l.identity
	l.mu.Lock()
	due := !own || start.Sub(l.writtenAt) >= l.renewInterval
	l.mu.Unlock()
	if !due {
		return lease, nil
	}
	written, err := l.leaseClient.Update(ctx, lease, o)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.writtenAt = start; err != nil || !own {
		l.writtenAt = time.Time{}
	}
	return written, err
}
