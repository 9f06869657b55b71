package balancer

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/process/task"
)

// Config configures a Balancer. A field is required unless it is marked optional.
type Config struct {
	Log  *slog.Logger
	Node string
	// ProcSys is the directory of the host's sysctls. Optional: /proc/sys.
	ProcSys string
	// Resync is the interval of full reads of the kernel. Optional: 30 s.
	Resync time.Duration
	// Takeover is set while Calico's rules may be in the kernel. The balancer then stays off.
	Takeover bool
	// Exempt is called with true while packets with model.ExemptMark must pass host policy.
	Exempt func(bool)
	// HostEndpoints returns the interfaces of this node's host endpoints, and whether they were read. Call Changed when
	// the result may have changed.
	HostEndpoints func() (interfaces []string, known bool)

	// Tests replace these. within runs a function in the node's network namespace.
	within      func(func() error) error
	now         func() time.Time
	checkModule func(nft.Feature, nft.Family) error
}

// startTimeout limits how long a starting node waits for its rules and members before it advertises Services.
const startTimeout = 10 * time.Second

// Balancer reconciles the node's tunnel and rules. Its loop starts when balancing is first enabled.
type Balancer struct {
	cfg  Config
	loop *reconcile.Loop
	task task.OnDemand

	mu       sync.Mutex // guards the fields below
	in       input
	services serviceIndex
	inKernel bool   // the kernel may have the device or the rules
	needed   bool   // the loop must run
	ready    func() // the pending callback of ServicesInSync
	err      error  // of the last pass
	failed   bool   // the result of Failed
	guardErr error  // of the guards in the last pass

	passing    sync.Mutex // held during a pass; guards the fields below
	session    *session   // nil while balancing is off
	hasModules [2]bool    // by family: missingModule has found all
	guards     []*guard
	guarded    *model.Snapshot // the input of the guards
}

// input has the settings of a pass.
type input struct {
	snap      *model.Snapshot // nil until the configuration is known
	uplinkMTU int
	synced    bool // all Services were read
}

func (in *input) enabled() bool { return in.snap != nil && in.snap.BGP.Balancer.Enabled() }

// New looks for the state of a previous agent. It changes nothing in the kernel.
func New(cfg Config) *Balancer {
	if cfg.within == nil {
		cfg.within = func(f func() error) error { return f() }
		cfg.now = time.Now
		cfg.checkModule = nft.Feature.Check
	}
	b := &Balancer{cfg: cfg, services: newServiceIndex()}
	b.loop = (&reconcile.Loop{Name: b.String(), Log: cfg.Log, Apply: b.apply, Resync: cmp.Or(cfg.Resync, 30*time.Second), MaxBackoff: 5 * time.Second}).Init()
	b.task.Run = b.run
	b.guards = []*guard{newGuard(ipv4, cfg.Log, b.loop.Poke), newGuard(ipv6, cfg.Log, b.loop.Poke)}
	_ = cfg.within(func() error {
		b.inKernel = linkExists(model.BalancerDevice) || hasTable(owned.Balancer)
		b.needed = b.inKernel || hasTable(owned.BalancerGuard)
		return nil
	})
	if b.inKernel {
		cfg.Exempt(true) // before the first policy, which would otherwise cut the tunnel
	}
	return b
}

func (b *Balancer) String() string { return "balancer" }

// Beside returns a task that runs host, and also the loop once it is needed. The task removes nothing when it ends (I3).
func (b *Balancer) Beside(host task.Task) task.Task { return b.task.Beside(host) }

// Set applies a snapshot. One from the disk cache, without this node or without a valid BGPConfiguration changes
// nothing (I4).
func (b *Balancer) Set(snap *model.Snapshot) {
	undecided := snap.BGP.Unknown && !snap.BGP.Balancer.Enabled()
	if snap.Saved || undecided || snap.Node(b.cfg.Node) == nil {
		return
	}
	b.change(func() { b.in.snap = snap })
}

// SetMTU sets the uplink's MTU in bytes. 0 is ignored.
func (b *Balancer) SetMTU(uplink int) {
	b.change(func() { b.in.uplinkMTU = cmp.Or(uplink, b.in.uplinkMTU) })
}

// Changed is called when the result of Config.HostEndpoints may have changed.
func (b *Balancer) Changed() { b.loop.Poke() }

// SetService sets a Service, or deletes it if s is nil.
func (b *Balancer) SetService(id model.ServiceID, s *model.Service) {
	b.mu.Lock()
	defer b.mu.Unlock()
	affected := b.services.set(id, s)
	if b.in.enabled() && slices.ContainsFunc(affected, b.in.snap.BGP.Balancer.Contains) {
		b.loop.Poke()
	}
}

// ServicesInSync is called when all Services were read. It calls ready when the node may advertise them. Without the
// rules, kube-proxy would reset the connections that the routers then move to this node.
func (b *Balancer) ServicesInSync(ready func()) {
	b.change(func() {
		b.in.synced = true
		b.ready = ready
	})
	time.AfterFunc(startTimeout, b.release)
}

// Failed reports whether the routers should avoid this node, because it cannot balance. It is false while the node has
// masqueraded TCP connections, which would break on another node.
func (b *Balancer) Failed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failed
}

// change applies a change of the input.
func (b *Balancer) change(apply func()) {
	b.mu.Lock()
	apply()
	known := b.in.snap != nil
	b.needed = b.needed || b.in.enabled()
	needed := b.needed
	b.mu.Unlock()
	switch {
	case needed:
		b.task.Start()
		b.loop.Poke()
	case known:
		b.release()
	}
}

// release calls the pending callback of ServicesInSync.
func (b *Balancer) release() {
	b.mu.Lock()
	ready := b.ready
	b.ready = nil
	b.mu.Unlock()
	if ready != nil {
		ready()
	}
}

func (b *Balancer) run(ctx context.Context) {
	_ = b.loop.Run(ctx) // it returns nil
	b.passing.Lock()
	defer b.passing.Unlock()
	b.endSession()
	for _, g := range b.guards {
		g.table.Close()
	}
}
