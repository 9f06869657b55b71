// Package fastpath forwards the pods' busy TCP and UDP connections with eBPF, past netfilter and routing.
//
// The programs in bpf/programs.c decide nothing. Policy, kube-proxy and routing stay the only truth:
//
//  1. The program at a link's egress requests the admission of a busy flow.
//  2. The agent reads the connection from conntrack, and creates an empty lease for each direction.
//  3. The ingress program stamps a packet of such a flow with its time of arrival. The packet takes the normal path.
//  4. If it reaches the egress with the expected NAT, the program there stores its links and MAC addresses in the lease.
//  5. For one second from the stamp, the ingress program repeats that path for later packets. Then step 3 follows again.
//
// A change of routes, links, neighbours, nftables or IPsec policies ends all leases, and so does Flush. The stamp precedes netfilter's
// verdict, so a packet that is under way during a change cannot renew a lease.
package fastpath

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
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
)

// batchDelay collects changes of pods and links. It also keeps the attachment out of the pod's ADD.
const batchDelay = 200 * time.Millisecond

// Config holds the dependencies of an Offload. All fields are required.
type Config struct {
	features.Env
	Policy members.Policy
	// Bypassed receives the packets that conntrack has not counted, once a second for each connection.
	Bypassed func(conntrack.Bypass)
}

// Offload reconciles the programs.
type Offload struct {
	cfg      Config
	log      *slog.Logger
	loop     *reconcile.Loop
	batching atomic.Bool // a timer will poke the loop

	mu        sync.Mutex // guards the fields below
	settings  members.Settings
	migrating []netip.Addr // the addresses of migrating virtual machines; replaced, and not changed
	table     *table       // nil while the programs are not loaded
	devices   members.Set
	flushes   uint64

	// The remaining fields belong to the goroutine of Run.
	pods     *members.Pods // the last known input
	attached attachments
	watcher  drift.Watcher
	running  sync.WaitGroup
}

// New returns an Offload. It is enabled from the first snapshot on.
func New(cfg Config) *Offload {
	o := &Offload{cfg: cfg, attached: attachments{}}
	o.log = cfg.Log.With("reconciler", o.String())
	o.loop = (&reconcile.Loop{Name: o.String(), Log: cfg.Log, Apply: o.apply, Resync: cfg.Resync}).Init()
	o.watcher = drift.Watcher{Log: o.log, Kinds: drift.Link | drift.Qdisc, Concerns: func(drift.Change) bool { return true }, Repair: o.PodsChanged}
	return o
}

func (o *Offload) String() string { return "eBPF" }

// Set implements features.Configured.
func (o *Offload) Set(snap *model.Snapshot) {
	var migrating []netip.Addr
	for i := range snap.Blocks {
		for _, shared := range snap.Blocks[i].Shared {
			migrating = append(migrating, shared.Addr)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if s := o.settings.Next(snap, true); !s.Equal(o.settings) || !slices.Equal(migrating, o.migrating) {
		o.settings = s
		o.migrating = migrating
		o.loop.Poke()
	}
}

// PodsChanged implements features.PerPod.
func (o *Offload) PodsChanged() {
	if o.batching.CompareAndSwap(false, true) {
		time.AfterFunc(batchDelay, func() {
			o.batching.Store(false)
			o.loop.Poke()
		})
	}
}

// Flush ends all leases before it returns. It must be called after connections were marked as forbidden (I2).
func (o *Offload) Flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.table == nil {
		return
	}
	o.flushes++
	if err := o.table.programs.revoke(); err != nil {
		o.log.Warn("cannot end the leases; they expire within a second", "error", err)
	}
}

// Run reconciles until ctx is cancelled. It then removes the programs, which loses no packet (I3).
func (o *Offload) Run(ctx context.Context) error {
	err := o.loop.Run(ctx)
	o.watcher.Stop()
	o.running.Wait()
	o.mu.Lock()
	t := o.table
	o.table = nil
	o.mu.Unlock()
	if t == nil {
		return err
	}
	last := func() error { return errors.Join(t.programs.disable(), t.close(context.WithoutCancel(ctx))) }
	if err := o.cfg.Within(last); err != nil {
		o.log.Warn("cannot update the offloaded connections for the last time", "error", err)
	}
	o.attached.detachOthers(nil)
	t.programs.close()
	return err
}

func (o *Offload) apply(ctx context.Context, resync bool) error {
	return o.cfg.Within(func() error {
		// The flowtable of a crashed agent would keep forbidden connections open.
		if resync || o.loop.Err() != nil {
			if _, err := owned.Flowtable.Remove(ctx); err != nil {
				return err
			}
		}
		// The last known pods stay while the datastore is unreachable (I4).
		if now := members.ReadPods(o.cfg.Policy); now != nil {
			o.pods = now
		}
		o.mu.Lock()
		settings := o.settings
		migrating := o.migrating
		o.mu.Unlock()
		if o.pods == nil || !settings.Enabled {
			return nil
		}
		if err := o.start(ctx); err != nil {
			return err
		}
		return o.syncLinks(ctx, settings, migrating)
	})
}

// start loads the programs, unless they are loaded.
func (o *Offload) start(ctx context.Context) error {
	if o.table != nil {
		return nil
	}
	// A killed agent has not corrected the timeouts of its last second.
	if _, err := conntrack.NewTable().RestoreTimeouts(ctx); err != nil {
		return err
	}
	if err := o.watcher.Start(); err != nil {
		return err
	}
	p, err := loadPrograms()
	if err != nil {
		return err
	}
	t, err := openTable(p, &o.cfg)
	if err != nil {
		p.close()
		return err
	}
	o.running.Go(func() {
		_ = o.cfg.Within(func() error { t.run(ctx); return nil }) // this namespace was just entered
	})
	o.log.Info("eBPF programs loaded")
	o.mu.Lock()
	defer o.mu.Unlock()
	o.table = t
	return nil
}

// syncLinks attaches the programs to the members, and to no other link.
func (o *Offload) syncLinks(ctx context.Context, settings members.Settings, migrating []netip.Addr) error {
	links, err := members.ReadLinks()
	if err != nil {
		return err
	}
	o.attached.prune()
	want, err := members.Select(o.pods, links, settings, func(name string, l members.Link) string {
		if slices.ContainsFunc(o.pods.Addresses[name], func(a netip.Addr) bool { return slices.Contains(migrating, a) }) {
			return migratingMachine
		}
		return o.attached.unusable(l)
	})
	if err != nil {
		return err
	}
	names := make(map[int]string, len(want.Devices))
	for name := range want.Devices {
		names[links[name].Index] = name
	}
	retired := o.table.setScope(scope{Set: want, settings: settings, names: names})
	if detached := o.attached.detachOthers(names); detached || retired {
		o.Flush()
	}
	have := members.NewSet()
	have.Excluded = want.Excluded
	var errs []error
	for index, name := range names {
		if ctx.Err() != nil {
			return nil
		}
		errs = append(errs, o.attached.attachTo(o.table.programs, index, name))
		if _, ok := o.attached[index]; ok {
			have.Devices[name] = true
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.devices = have
	return errors.Join(errs...)
}
