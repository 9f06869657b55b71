// Package limits enforces the QoS limits of pods. It limits bandwidth with tc (bandwidth.go). It limits packet rates
// and connections with nftables (counts.go), regardless of the policy backend. A pod without limits has no overhead.
package limits

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Desired returns the limits of all limited pods, by host-side interface name. While known is false, the previous
// agent's limits are kept.
type Desired func() (limits map[string]model.Limits, known bool)

// Limits reconciles the pods' limits in the kernel.
type Limits struct {
	log     *slog.Logger
	loop    *reconcile.Loop
	wanted  Desired
	table   *owned.Reconciler
	watcher drift.Watcher // runs while a pod has a bandwidth limit
	missing missing
	want    map[string]model.Limits // the last known limits
	known   bool                    // want was set
	applied bool                    // want is programmed
	err     atomic.Pointer[error]   // error of the last reconciliation, or nil
}

// New returns a Limits for the network namespace in which Run is called. resync is the maximum interval between reads
// of the kernel's state. 0 selects the default of package reconcile.
func New(log *slog.Logger, resync time.Duration, wanted Desired) *Limits {
	l := &Limits{log: log.With("reconciler", "limits"), wanted: wanted}
	l.loop = (&reconcile.Loop{Name: "limits", Log: log, Apply: l.apply, Resync: resync}).Init()
	l.table = owned.New(owned.Limits, log, l.loop.Poke)
	l.watcher = drift.Watcher{Log: l.log, Kinds: drift.Link | drift.Qdisc, Concerns: concernsBandwidth, Repair: l.loop.PokeResync}
	return l
}

func (l *Limits) String() string { return "felix/workload/limits" }

// Changed schedules a reconciliation, because the desired limits may have changed. It does not block.
func (l *Limits) Changed() { l.loop.Poke() }

// Run reconciles the limits until ctx is cancelled. They remain in the kernel afterwards (I3).
func (l *Limits) Run(ctx context.Context) error {
	defer l.table.Close()
	defer l.watcher.Stop()
	return l.loop.Run(ctx)
}

func (l *Limits) apply(ctx context.Context, resync bool) error {
	if want, known := l.wanted(); known {
		l.applied = l.applied && maps.Equal(want, l.want)
		l.want, l.known = want, true
	}
	var err error
	switch {
	case !l.known:
	case resync || !l.applied:
		err = errors.Join(l.watcher.Enable(limitsBandwidth(l.want)), shape(l.log, l.want), l.syncCounts(ctx, resync))
	case l.table.Stale():
		err = l.syncCounts(ctx, false)
	}
	l.applied = l.known && err == nil
	reported := errors.Join(err, l.missing.err())
	l.err.Store(&reported)
	return err
}

// Err returns the error of the last reconciliation, or nil.
func (l *Limits) Err() error {
	if err := l.err.Load(); err != nil {
		return *err
	}
	return nil
}

// Remove deletes all limits, and reports whether the nftables table or an ifb device existed.
func Remove(ctx context.Context, log *slog.Logger) (bool, error) {
	devices, err := devices()
	if err != nil {
		return false, err
	}
	existed, terr := owned.Limits.Remove(ctx)
	return existed || len(devices) > 0, errors.Join(shape(log, nil), terr)
}
