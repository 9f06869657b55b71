// Package recorder records a node's flows in the agent. Allowed connections come from conntrack, and denied packets from
// NFLOG. While recording is off, it has no socket or open file.
package recorder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows/store"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// Policy is the node's applied policy; see felix/policy/enforce.
type Policy interface {
	Programmed() <-chan struct{}
	ObservePods(func(model.PolicyEndpointID, []model.PolicyEndpoint))
	Generation() (generation uint64, beyondPods bool)
	Cut() uint64
	Evaluate(p trace.Packet, fromHost, toHost bool) conntrack.Evaluation
	WrittenIndex(policy.ChainID, int) int
}

// Names has the DNS answers that local pods and the host have received; see felix/policy/enforce.
type Names interface {
	ReadsDNS(client netip.Addr) bool
	Resolved(client, addr netip.Addr) domain.Resolutions
}

// Denials is the source of denied packets; see felix/diagnostics/denied.
type Denials interface {
	Observe(func(trace.Denial))
	Err() error
}

// Config holds the recorder's dependencies. All fields except ProcSys are required.
type Config struct {
	Log                       *slog.Logger
	Node                      string
	StateDir, RunDir, ProcSys string
	Policy                    Policy
	Names                     Names
	Denials                   Denials
	// ForbiddenMark is the bit of the connection mark with which policy cuts a connection.
	ForbiddenMark uint32
}

type settings struct {
	model.FlowLogs
	pools []netip.Prefix
}

// Recorder runs a session while recording is on.
type Recorder struct {
	cfg      Config
	settings atomic.Pointer[settings] // nil until the FelixConfiguration is known
	switched chan struct{}
	store    atomic.Pointer[store.Store] // nil while recording is off
	session  atomic.Pointer[session]
	failure  lastError     // why no session runs
	queries  chan struct{} // held while a query reads the history
}

// lastError is an error that is safe for concurrent use.
type lastError struct{ err atomic.Pointer[error] }

func (f *lastError) set(err error) { f.err.Store(&err) }

func (f *lastError) get() error {
	if err := f.err.Load(); err != nil {
		return *err
	}
	return nil
}

// New returns a recorder that is off.
func New(cfg Config) *Recorder {
	cfg.Log = cfg.Log.With("reconciler", "flow records")
	return &Recorder{cfg: cfg, switched: make(chan struct{}, 1), queries: make(chan struct{}, maxQueries)}
}

func (r *Recorder) String() string { return "flow records" }

// Set applies the settings of a snapshot. An unknown FelixConfiguration does not end the recording.
func (r *Recorder) Set(snap *model.Snapshot) {
	next := &settings{FlowLogs: snap.Felix.FlowLogs}
	if snap.FelixUnknown && !next.Enabled {
		return
	}
	if next.Enabled {
		for i := range snap.Pools {
			next.pools = append(next.pools, snap.Pools[i].CIDR)
		}
	}
	if old := r.settings.Swap(next); old == nil || old.Enabled != next.Enabled {
		select {
		case r.switched <- struct{}{}:
		default:
		}
	}
}

func (r *Recorder) enabled() bool {
	s := r.settings.Load()
	return s != nil && s.Enabled
}

const retryInterval = 5 * time.Second

// Run records until ctx is cancelled. No failure ends it, because pods do not depend on it.
func (r *Recorder) Run(ctx context.Context) error {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.switched:
		case <-retry:
		}
		var err error
		if r.enabled() {
			err = r.record(ctx)
		}
		if !r.enabled() { // also if it was switched off during record
			remains, expireErr := r.expire(ctx)
			if remains {
				retry = time.After(time.Hour)
			}
			_, err = RestoreSysctls(r.cfg.RunDir, r.cfg.ProcSys)
			err = errors.Join(expireErr, err)
		}
		r.failure.set(err)
		if err != nil {
			retry = time.After(retryInterval)
		}
	}
}

func (r *Recorder) openStore() (*store.Store, error) {
	return store.Open(filepath.Join(r.cfg.StateDir, "flows"), store.MaxBytes)
}

// expire ages the history of an earlier recording, and reports whether some remains.
func (r *Recorder) expire(ctx context.Context) (remains bool, err error) {
	r.store.Store(nil)
	history, err := r.openStore()
	if err == nil {
		err = history.Compact(ctx, time.Now())
	}
	if err != nil && ctx.Err() == nil {
		return true, fmt.Errorf("cannot remove expired records: %w", err)
	} else if err != nil {
		return false, nil
	}
	_, _, bytes := history.Usage()
	return bytes > 0 || history.HasLog(), nil
}

// record runs one session until it fails, recording is switched off or ctx is cancelled.
func (r *Recorder) record(ctx context.Context) error {
	if r.store.Load() == nil {
		history, err := r.openStore()
		if err != nil {
			return err
		}
		r.store.Store(history)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	done := make(chan error, 1)
	go func() { done <- r.runSession(ctx) }()
	for {
		select {
		case err := <-done:
			return err
		case <-r.switched:
			if !r.enabled() {
				cancel(errSwitchedOff)
				return <-done
			}
		}
	}
}

func (r *Recorder) runSession(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-r.cfg.Policy.Programmed(): // until then, labels and rules are unknown
	}
	s, err := startSession(r.cfg, r.store.Load(), r.settings.Load)
	if err != nil {
		return err
	}
	r.failure.set(nil)
	r.session.Store(s)
	defer r.session.Store(nil)
	r.cfg.Log.Info("recording flows")
	return s.run(ctx)
}

// inactive returns why no session runs although recording is on.
func (r *Recorder) inactive() string {
	if err := r.failure.get(); err != nil {
		return err.Error()
	}
	if r.session.Load() != nil {
		return errStopped.Error()
	}
	return "the agent has not applied the policies yet"
}

// AddStatus implements status.Part.
func (r *Recorder) AddStatus(st *status.Status, _ bool) {
	if !r.enabled() {
		return
	}
	if s := r.session.Load(); s != nil {
		st.FlowRecords = s.status.Load()
	} else {
		st.FlowRecords = &status.FlowRecords{Inactive: r.inactive()}
	}
}

// Faults implements status.Part.
func (r *Recorder) Faults() (out fault.List) {
	prefix := r.String() + ": "
	out.AddErr(faultNotRecorded, prefix, r.failure.get())
	if s := r.session.Load(); s != nil {
		out.AddErr(faultNotStored, prefix, s.diskFault.get())
		out.AddErr(faultIncomplete, prefix, s.kernelFault.get(), s.dumpFault.get(), s.lossFault.get())
	}
	return out
}
