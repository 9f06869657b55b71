// Package flowtable forwards the pods' established TCP and UDP connections through an nftables flowtable
// (nftablesFlowTableOffload). It owns one table, which works beside either policy backend.
//
// The kernel takes an offloaded packet at the ingress hook of its interface, applies the connection's NAT, and
// transmits it on a cached route. The packet bypasses conntrack and all other netfilter hooks. The kernel ends the
// offload at FIN or RST, after 30 s without packets, when the route changes, when an interface goes down, and when the
// conntrack entry is deleted (net/netfilter/nf_flow_table_core.c). It ignores changes of the entry's mark.
//
// No request removes a single flow and keeps its conntrack entry. To end an offload, this package therefore deletes the
// table. All connections then continue on the normal path, where policy applies, and the allowed ones enter the next table.
package flowtable

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// batchDelay collects changes of pods and links. It also keeps the transaction out of the pod's ADD.
	batchDelay = 200 * time.Millisecond
	// holdDown is the time between the deletion of the table and its creation. A burst of changes therefore costs one
	// table a second. The kernel also needs that time to release the flows of the old table.
	holdDown = time.Second
	// maxTries bounds the immediate retries of a transaction that names a link which was just deleted.
	maxTries = 3
)

// Config holds the dependencies of an Offload. A field is required unless it is marked optional.
type Config struct {
	features.Env
	Policy members.Policy
	// Forbidden is the conntrack mark of connections that policy forbids (policy.Marks.Forbidden).
	Forbidden uint32
	// Steered has the bits of the packet mark that are set for the clients of egress addresses. Optional.
	Steered uint32
	// Multipath returns the links among which routes balance, sorted. Optional: none.
	Multipath func() []string
	// Always enables the offload regardless of the FelixConfiguration. The uplinks are then detected, unless that has a
	// pattern. Optional.
	Always bool
	// WithoutEBPF is the reason why the other path is not used. It is reported if the kernel has no flowtable. Optional.
	WithoutEBPF error
}

// Offload reconciles the flowtable.
type Offload struct {
	cfg   Config
	log   *slog.Logger
	loop  *reconcile.Loop
	flows *conntrack.Table

	flush    atomic.Bool // the table must be deleted
	outdated atomic.Bool // links or the table may have changed
	batching atomic.Bool // a timer will poke the loop

	mu           sync.Mutex // guards the fields below
	settings     members.Settings
	state        status.FlowOffload
	neighbourErr error
	devices      map[int]string // the flowtable's links by index; it is replaced, and not changed

	// The remaining fields belong to the goroutine of Run.
	table        *owned.Reconciler // writes the scripts, and reports the changes of other programs
	applied      members.Settings
	pods         *members.Pods // the last known input; nil before the datastore was read
	created      string        // contents.layout of the table that this process created; empty if there is none
	synced       bool          // the table matches applied and pods
	fib          bool          // rules.fib of that table
	selectors    string        // the result of readSelectorRules at its creation
	unsupported  bool
	deleted      time.Time
	watcher      drift.Watcher
	watchers     sync.WaitGroup
	stopWatchers context.CancelFunc // nil while they do not run
}

// New returns a disabled Offload.
func New(cfg Config) *Offload {
	if cfg.Multipath == nil {
		cfg.Multipath = func() []string { return nil }
	}
	o := &Offload{cfg: cfg, log: cfg.Log.With("reconciler", "flowtable"), flows: conntrack.NewTableIn(cfg.Within)}
	o.state.Inactive = members.AwaitingPolicy
	o.loop = (&reconcile.Loop{Name: "flowtable", Log: cfg.Log, Apply: o.apply, Resync: cfg.Resync, MaxBackoff: 5 * time.Second}).Init()
	o.table = owned.New(owned.Flowtable, o.log, o.kernelChanged)
	o.watcher = drift.Watcher{Log: o.log, Kinds: drift.Link | drift.Qdisc | drift.Rule, Concerns: func(drift.Change) bool { return true }, Repair: o.kernelChanged}
	return o
}

func (o *Offload) String() string { return "flowtable" }

// Set implements features.Configured.
func (o *Offload) Set(snap *model.Snapshot) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if s := o.settings.Next(snap, o.cfg.Always); !s.Equal(o.settings) {
		o.settings = s
		o.loop.Poke()
	}
}

func (o *Offload) wanted() members.Settings {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.settings
}

// PodsChanged schedules a reconciliation, because pods, their limits or host endpoints may have changed. It does not block.
func (o *Offload) PodsChanged() {
	if o.wanted().Enabled && o.batching.CompareAndSwap(false, true) {
		time.AfterFunc(batchDelay, func() {
			o.batching.Store(false)
			o.loop.Poke()
		})
	}
}

// kernelChanged schedules a read of the links and the table.
func (o *Offload) kernelChanged() {
	o.outdated.Store(true)
	o.PodsChanged()
}

// Flush returns all connections to the normal path without delay. It must be called after connections were marked as
// forbidden (I2). It does not block.
func (o *Offload) Flush() {
	o.flush.Store(true)
	o.loop.Poke()
}

// Run reconciles the table until ctx is cancelled, and then deletes it: the next agent may be of a release that cannot
// end offloaded connections. Run also deletes the table of a previous agent, which may have crashed between marking a
// connection and Flush. Neither deletion loses a packet (I3).
func (o *Offload) Run(ctx context.Context) error {
	err := o.loop.Run(ctx)
	o.unwatch()
	if o.created != "" {
		if err := o.cfg.Within(func() error { return o.remove(context.WithoutCancel(ctx), "the agent stops") }); err != nil {
			o.log.Warn("cannot delete the flowtable", "error", err)
		}
	}
	return err
}

func (o *Offload) apply(ctx context.Context, resync bool) error {
	return o.cfg.Within(func() error { return o.reconcile(ctx, resync) })
}

func (o *Offload) reconcile(ctx context.Context, resync bool) error {
	s := o.wanted()
	if err := o.removeOutdated(ctx, s, resync); err != nil {
		return err
	}
	if !s.Enabled {
		o.unwatch()
		o.pods = nil
		return nil
	}
	if o.unsupported && !resync {
		return nil
	}
	// The last known pods stay while the datastore is unreachable (I4).
	if now := members.ReadPods(o.cfg.Policy); now != nil && !reflect.DeepEqual(now, o.pods) {
		o.pods, o.synced = now, false
	}
	if o.outdated.Swap(false) || resync {
		o.synced = false
	}
	if o.pods == nil {
		o.setInactive(members.AwaitingPolicy)
		return nil
	}
	if o.synced || time.Since(o.deleted) < holdDown {
		return nil
	}
	if err := o.watch(ctx); err != nil {
		return err
	}
	var err error
	for range maxTries {
		if err = o.sync(ctx); !linkVanished(err) {
			break
		}
	}
	if errors.Is(err, errUnsupported) {
		o.unwatch()
		if !o.unsupported {
			o.log.Warn("flow offload is inactive; connections use the normal path", "error", err)
		}
		o.unsupported = true
		o.setInactive(errUnsupported.Error())
		return nil
	}
	if err != nil && o.created != "" { // the table may contain a link that must leave it
		err = errors.Join(err, o.remove(ctx, "an update failed"))
	}
	return err
}

// removeOutdated deletes the table after Flush, after a change of the settings, and if this process did not create it.
func (o *Offload) removeOutdated(ctx context.Context, s members.Settings, resync bool) error {
	var reason string
	switch flush := o.flush.Swap(false); {
	case !s.Equal(o.applied):
		reason = "the configuration changed"
	case flush && o.created != "":
		reason = "policy forbids an established connection"
	case o.created == "" && (resync || o.loop.Err() != nil):
		reason = "this agent did not create it"
	default:
		return nil
	}
	if err := o.remove(ctx, reason); err != nil {
		o.flush.Store(true)
		return err
	}
	if !s.Equal(o.applied) {
		o.applied, o.unsupported = s, false
	}
	return nil
}

// remove deletes the table. If it existed, the hold-down begins.
func (o *Offload) remove(ctx context.Context, reason string) error {
	existed, err := table.Remove(ctx)
	if err != nil {
		return err
	}
	o.created, o.synced = "", false
	if !existed {
		return nil
	}
	o.log.Info("flowtable deleted; its connections continue on the normal path", "reason", reason)
	o.deleted = time.Now()
	time.AfterFunc(holdDown, o.loop.Poke)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state = status.FlowOffload{Inactive: "paused for a second, because " + reason, Flushes: o.state.Flushes + 1}
	return nil
}

// sync creates or updates the table. It deletes the table if a connection may have to leave it.
func (o *Offload) sync(ctx context.Context) error {
	// The table is read last. A pod that was deleted meanwhile is then absent from it, and causes no deletion.
	links, err := members.ReadLinks()
	if err != nil {
		return err
	}
	want, err := selectDevices(o.pods, links, o.applied)
	if err != nil {
		return err
	}
	selectors, err := readSelectorRules()
	if err != nil {
		return err
	}
	have, err := read()
	switch {
	case err != nil:
		return err
	case have.layout != "" && have.layout != o.created:
		return o.remove(ctx, "another program changed the table")
	case have.layout != "" && selectors != o.selectors:
		return o.remove(ctx, "a routing rule changed")
	case have.mustFlush(want, links):
		return o.remove(ctx, "an interface or address is no longer eligible")
	}
	if have.layout == "" {
		if err := o.create(ctx); err != nil {
			return err
		}
		o.selectors = selectors
		o.log.Info("flowtable created", "interfaces", len(want.Devices))
	}
	want.multipath = o.multipathLinks(want)
	for name := range want.multipath {
		want.indexes[links[name].Index] = true
	}
	if have.gainsMultipath(want) {
		return o.remove(ctx, "an uplink has joined the multipath routes")
	}
	if err := errors.Join(o.acceptResets(), update(ctx, o.table, have.devices, want)); err != nil {
		return err
	}
	o.synced, o.unsupported = true, false
	o.mu.Lock()
	defer o.mu.Unlock()
	o.state = status.FlowOffload{Excluded: want.Excluded, Flushes: o.state.Flushes}
	setDevices(&o.state, want)
	o.devices = make(map[int]string, len(want.Devices))
	for name := range want.Devices {
		o.devices[links[name].Index] = name
	}
	return nil
}

// create creates the table without members. Older kernels refuse route lookups in the forward hook, and get rules
// without them.
func (o *Offload) create(ctx context.Context) error {
	o.created = ""
	r := rules{Settings: o.applied, forbidden: o.cfg.Forbidden, steered: o.cfg.Steered, fib: true}
	err := createTable(ctx, o.table, r)
	if errors.Is(err, errUnsupported) {
		r.fib = false
		err = createTable(ctx, o.table, r)
	}
	if err != nil {
		return err
	}
	have, err := read()
	if err != nil {
		return err
	}
	o.created = have.layout
	o.fib = r.fib
	return nil
}
