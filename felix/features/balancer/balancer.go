package balancer

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Policy is the node's policy. Call Balancer.Changed when a result may have changed.
type Policy interface {
	// Exempt sets whether the feature's packets with numbers.ExemptMark must pass host policy.
	Exempt(feature string, on bool)
	// HostInterfaces returns the interfaces of this node's host endpoints, and whether they were read.
	HostInterfaces() (interfaces []string, known bool)
	// FiltersForwarding reports whether the host endpoint for all interfaces has applyOnForward policies for ingress.
	FiltersForwarding() bool
}

// Config configures a Balancer. A takeover keeps it off, because Calico's rules may be in the kernel.
type Config struct {
	features.Env
	Policy Policy

	// Tests replace these.
	now         func() time.Time
	checkModule func(nft.Feature, nft.Family) error
}

// startTimeout limits how long a starting node waits for its rules and members before it advertises Services.
const startTimeout = 10 * time.Second

// Balancer reconciles the node's tunnel and rules. Its loop starts when balancing is first enabled.
type Balancer struct {
	cfg  Config
	loop *reconcile.Loop

	mu       sync.Mutex // guards the fields below
	in       input
	services serviceIndex
	inKernel bool   // the kernel may have the device or the rules
	needed   bool   // the loop must run
	ready    func() // the pending callback of WhenReady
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
	if cfg.now == nil {
		cfg.now = time.Now
		cfg.checkModule = nft.Feature.Check
	}
	b := &Balancer{cfg: cfg, services: newServiceIndex()}
	b.loop = (&reconcile.Loop{Name: b.String(), Log: cfg.Log, Apply: b.apply, Resync: cmp.Or(cfg.Resync, 30*time.Second), MaxBackoff: 5 * time.Second}).Init()
	b.guards = []*guard{newGuard(ipv4, cfg.Log, b.loop.Poke), newGuard(ipv6, cfg.Log, b.loop.Poke)}
	_ = cfg.Within(func() error {
		b.inKernel = rtnl.HasLink(model.BalancerDevice) || hasTable(owned.Balancer)
		b.needed = b.inKernel || hasTable(owned.BalancerGuard)
		return nil
	})
	if b.inKernel {
		cfg.Policy.Exempt(b.String(), true) // before the first policy, which would otherwise cut the tunnel
	}
	return b
}

func (b *Balancer) String() string { return "balancer" }

// Needs implements features.Guarded.
func (b *Balancer) Needs() features.Inputs {
	return features.OwnNode | features.Current | features.BGPConfiguration
}

// Use implements features.Switched.
func (b *Balancer) Use(snap *model.Snapshot) features.Use {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case snap.BGP.Balancer.Enabled():
		return features.Enabled
	case b.needed:
		return features.Leftover
	}
	return features.Unused
}

// Set implements features.Configured.
func (b *Balancer) Set(snap *model.Snapshot) { b.change(func() { b.in.snap = snap }) }

// SetMTU sets the uplink's MTU in bytes. 0 is ignored.
func (b *Balancer) SetMTU(uplink int) {
	b.change(func() { b.in.uplinkMTU = cmp.Or(uplink, b.in.uplinkMTU) })
}

// Changed is called when a result of Config.Policy may have changed.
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

// ServicesInSync is called when all Services were read.
func (b *Balancer) ServicesInSync() { b.change(func() { b.in.synced = true }) }

// WhenReady calls ready when the node may advertise the Services. Without the rules, kube-proxy would reset the
// connections that the routers then move to this node.
func (b *Balancer) WhenReady(ready func()) {
	b.change(func() { b.ready = ready })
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
		b.loop.Poke()
	case known:
		b.release()
	}
}

// release calls the pending callback of WhenReady.
func (b *Balancer) release() {
	b.mu.Lock()
	ready := b.ready
	b.ready = nil
	b.mu.Unlock()
	if ready != nil {
		ready()
	}
}

// Run reconciles until ctx is cancelled. It removes nothing when it ends (I3).
func (b *Balancer) Run(ctx context.Context) error {
	err := b.loop.Run(ctx)
	b.passing.Lock()
	defer b.passing.Unlock()
	b.endSession()
	for _, g := range b.guards {
		g.table.Close()
	}
	return err
}
