// Package migration moves the routes of a KubeVirt virtual machine between two pods that have the same addresses.
//
// The target is a standby without a route until the guest announces itself on its link, or KubeVirt reports success.
// The source demotes its route beforehand, so that routers prefer the target's without a route policy. A machine that
// is not migrating has no goroutine, socket or watch.
package migration

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/migration/transfer"
	"github.com/causeway-net/causeway/internal/model"
)

// Holders records which of a machine's pods is active.
type Holders interface {
	// SetStandby writes the journal.
	SetStandby(key model.AttachmentKey, standby bool) error
	// Promote makes the pod the active holder in its blocks.
	Promote(context.Context, model.AttachmentKey) error
}

// Machines reads KubeVirt's objects.
type Machines interface {
	// WatchMachine blocks until ctx ends. Its first result comes from a consistent read.
	WatchMachine(ctx context.Context, ep model.Endpoint, changed func(model.Placement))
}

// Transfers copies a machine's connections from the source to the target. See package transfer.
type Transfers interface {
	Send(ctx context.Context, m transfer.Machine, switched func())
	Receive(ctx context.Context, m transfer.Machine, live <-chan struct{})
	Arrive(context.Context, model.Endpoint)
	Status(model.AttachmentKey) (connections int, err error)
}

// Routes are the routes of the machines' pods.
type Routes interface {
	// SetPodRoute applies a pod's route. It must not block or call Migrations.
	SetPodRoute(model.AttachmentKey, Route)
	// HasTargetRoute reports whether BGP has received the target's route to an address.
	HasTargetRoute(context.Context, netip.Addr) bool
}

// Config holds the dependencies of Migrations. All fields are required once a machine's pod is attached.
type Config struct {
	features.Env
	Holders   Holders
	Machines  Machines
	Transfers Transfers
	Routes    Routes
}

// Migrations follows the virtual machines of one node. It is safe for concurrent use.
type Migrations struct {
	cfg  Config
	link guestLink

	mu       sync.Mutex // guards the fields below, and all machines
	snap     *model.Snapshot
	machines map[model.AttachmentKey]*machine
	spawn    spawner // nil unless Run runs
}

// machine is a local pod of a virtual machine.
type machine struct {
	state
	ep    model.Endpoint // Standby is the value in the journal
	ends  ends
	live  chan struct{} // closed while the pod is no standby
	timer *time.Timer

	watch, listen, record, promote, transfer, learn job
}

// New returns Migrations without machines.
func New(cfg Config) *Migrations {
	return &Migrations{cfg: cfg, link: kernelLink{cfg.Sysctls()}, machines: map[model.AttachmentKey]*machine{}}
}

func (m *Migrations) String() string { return "migration" }

// Run runs the jobs of the migrating machines until ctx is cancelled.
func (m *Migrations) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	defer m.setSpawner(nil)
	m.setSpawner(func(run func(context.Context)) context.CancelFunc {
		ctx, cancel := context.WithCancel(ctx)
		running.Go(func() { run(ctx) })
		return cancel
	})
	<-ctx.Done()
	return nil
}

func (m *Migrations) setSpawner(spawn spawner) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.spawn = spawn
	for _, vm := range m.machines {
		m.update(vm)
	}
}

// Attach adds the pods that belong to virtual machines. Their routes must follow Endpoint.Standby already.
func (m *Migrations) Attach(eps ...model.Endpoint) {
	for _, ep := range eps {
		if ep.Owner.Kind == model.KindVirtualMachine && ep.Wired() {
			m.attach(ep)
		}
	}
}

func (m *Migrations) attach(ep model.Endpoint) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.machines[ep.Key] != nil {
		return
	}
	vm := &machine{ep: ep, live: make(chan struct{})}
	vm.route.Standby = ep.Standby
	if !ep.Standby {
		close(vm.live)
	} else if err := m.link.ignoreGratuitousARP(ep); err != nil {
		m.cfg.Log.Warn("a migrated guest may detect a false address conflict", "pod", ep.Namespace+"/"+ep.Pod, "error", err)
	}
	m.machines[ep.Key] = vm
	if m.snap != nil {
		m.share(vm, sharedAddresses(m.snap))
	}
}

// Detach removes a pod. It reports whether the machine has another pod, which still needs the addresses' connections.
func (m *Migrations) Detach(key model.AttachmentKey) (shared bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	vm := m.machines[key]
	if vm == nil {
		return false
	}
	delete(m.machines, key)
	for _, j := range vm.jobs() {
		j.stop()
	}
	return vm.hasPeer() || vm.route.Standby
}

// Set applies a snapshot. It must receive the first one before BGP does, so that a restart withdraws no host route (I3).
func (m *Migrations) Set(snap *model.Snapshot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.snap = snap
	if len(m.machines) == 0 {
		return
	}
	shared := sharedAddresses(snap)
	for _, vm := range m.machines {
		m.share(vm, shared)
	}
}

func (m *Migrations) share(vm *machine, shared []model.SharedAddress) {
	vm.share(sharingOf(m.snap, shared, m.cfg.Node, &vm.ep))
	vm.ends = endsOf(m.snap.Node(m.cfg.Node), m.snap.Node(vm.peer.Node))
	m.update(vm)
}

// update applies a change of the machine's inputs. m.mu is held.
func (m *Migrations) update(vm *machine) {
	if m.snap == nil || m.machines[vm.ep.Key] != vm {
		return
	}
	old := vm.route
	wait := vm.decide(time.Now(), m.snap.Felix.LiveMigration.ConvergenceTime())
	if vm.route != old {
		m.applyRoute(vm, old)
	}
	m.updateAfter(vm, wait)
	m.updateJobs(vm)
}

func (m *Migrations) applyRoute(vm *machine, old Route) {
	log := m.cfg.Log.With("machine", vm.ep.Namespace+"/"+vm.ep.Owner.Name, "pod", vm.ep.Pod)
	switch {
	case vm.route.Standby:
		vm.live = make(chan struct{})
	case old.Standby:
		m.activate(vm, log)
	}
	m.cfg.Routes.SetPodRoute(vm.ep.Key, vm.route)
	log.Info("route of a virtual machine changed", "route", vm.route.String(), "location", vm.location(), "announced", vm.announced, "otherNode", vm.peer.Node)
}

// activate prepares the neighbour and conntrack entries that the guest's first packets need.
func (m *Migrations) activate(vm *machine, log *slog.Logger) {
	if err := m.link.forgetNeighbours(vm.ep); err != nil {
		log.Warn("cannot delete the pod's neighbour entries; packets may miss the guest until they expire", "error", err)
	}
	close(vm.live)
	// After this timeout the route is added anyway, so forbidden connections end slightly later.
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	m.cfg.Transfers.Arrive(ctx, vm.ep)
}

// updateAfter replaces the machine's timer. A late timer is harmless, because it carries no input.
func (m *Migrations) updateAfter(vm *machine, wait time.Duration) {
	if vm.timer != nil {
		vm.timer.Stop()
	}
	if wait == 0 || m.spawn == nil {
		return
	}
	vm.timer = time.AfterFunc(wait, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.update(vm)
	})
}
