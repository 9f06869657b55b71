// Package limits enforces the QoS limits of pods. It limits bandwidth with tc (bandwidth.go). It limits packet rates
// and connections with nftables (counts.go), regardless of the policy backend. A pod without limits has no overhead.
package limits

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync/atomic"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Policy has the annotations of the pods.
type Policy interface {
	// Limits returns the limits of all limited pods, by host-side interface name. While known is false, the previous
	// agent's limits are kept.
	Limits() (limits map[string]model.Limits, known bool)
}

// Limits reconciles the pods' limits in the kernel.
type Limits struct {
	log     *slog.Logger
	loop    *reconcile.Loop
	policy  Policy
	table   *owned.Reconciler
	watcher drift.Watcher // runs while a pod has a bandwidth limit
	missing missing
	want    map[string]model.Limits // the last known limits
	known   bool                    // want was set
	applied bool                    // want is programmed
	err     atomic.Pointer[error]   // error of the last reconciliation, or nil
}

// New returns a Limits for the network namespace in which Run is called.
func New(env features.Env, policy Policy) *Limits {
	l := &Limits{log: env.Log.With("reconciler", "limits"), policy: policy}
	l.loop = (&reconcile.Loop{Name: "limits", Log: env.Log, Apply: l.apply, Resync: env.Resync}).Init()
	l.table = owned.New(owned.Limits, env.Log, l.loop.Poke)
	l.watcher = drift.Watcher{Log: l.log, Kinds: drift.Link | drift.Qdisc, Concerns: concernsBandwidth, Repair: l.loop.PokeResync}
	return l
}

func (l *Limits) String() string { return "felix/workload/limits" }

// PodsChanged implements features.PerPod.
func (l *Limits) PodsChanged() { l.loop.Poke() }

// Run reconciles the limits until ctx is cancelled. They remain in the kernel afterwards (I3).
func (l *Limits) Run(ctx context.Context) error {
	defer l.table.Close()
	defer l.watcher.Stop()
	return l.loop.Run(ctx)
}

func (l *Limits) apply(ctx context.Context, resync bool) error {
	if want, known := l.policy.Limits(); known {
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

// Faults implements features.Feature.
func (l *Limits) Faults() (out fault.List) {
	if err := l.err.Load(); err != nil {
		out.AddErr(faultFailed, l.String()+": ", *err)
	}
	return out
}

// Remove deletes all limits.
func Remove(ctx context.Context, r *features.Removal) {
	devices, listErr := devices()
	existed, err := owned.Limits.Remove(ctx)
	r.Note(existed || len(devices) > 0, errors.Join(listErr, err, shape(slog.New(slog.DiscardHandler), nil)), "limits of pods removed")
}

var faultFailed = fault.Declare("limit-not-enforced", fault.Critical,
	"A pod's limit of bandwidth, packets or connections is not enforced.",
	"Install the kernel module that the message names. The agent retries.")
