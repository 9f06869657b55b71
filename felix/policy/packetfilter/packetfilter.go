// Package packetfilter selects and runs the node's packet filter backend, iptables or nftables. The first snapshot
// determines the backend. Once that backend enforces all rules, the package removes the rules that a previous agent
// left in the other one.
package packetfilter

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/enforce"
	"github.com/causeway-net/causeway/felix/policy/ipset"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/routing/encapguard"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
)

// policySets is the owner name of the ipsets that policy uses.
const policySets = "policy"

// Enforcer is the subset of enforce.Enforcer that this package uses.
type Enforcer interface {
	Use(enforce.Backend, func(context.Context) error)
	SetEncapsulation(v4, v6 model.EncapGuard)
	Reconsider()
}

// Config configures a Filter. Log and Policy are required.
type Config struct {
	Log    *slog.Logger
	Policy Enforcer
	Marks  policy.Marks
	// IPTables overrides iptablesBackend of the FelixConfiguration, unless it is Auto.
	IPTables iptables.Backend
	Resync   time.Duration // resync interval of iptables, ipsets and nftables; 0 uses their defaults
	Known    []string      // interfaces of the pods that a previous agent attached
	NFLOG    bool          // report denied packets by NFLOG to felix/diagnostics/denied
	// StateDir is the directory of StateFile. If it is empty, kube-proxy's mode is not saved.
	StateDir string
	// Calico is set while the cluster is being taken over from Calico. It selects nftables, because only that backend can
	// run beside Felix's rules.
	Calico bool
}

// Filter is the node's packet filter. Its methods are safe for concurrent use. The caller must run its Tasks.
type Filter struct {
	cfg   Config
	Rules [2]*iptables.Reconciler // IPv4 and IPv6
	Sets  *ipset.Reconciler
	Guard *encapguard.Guard

	chosen      chan struct{}    // closed by the first Set
	iptables    iptables.Backend // this field and nftables are set by the first Set
	nftables    bool
	enabled     bool // nftablesMode was Enabled at the first Set
	auto        *auto
	ipvs        *ipvsMode
	retiring    chan struct{} // closed when nftables enforces policy and our iptables rules can be removed
	passthrough func() bool   // needsPassthrough, evaluated once
	// writable delays the iptables Reconcilers until either channel is closed. The first closes when no other backend
	// has rules, and the second when the complete policy is declared. It is set before chosen is closed.
	writable [2]<-chan struct{}

	mu       sync.Mutex
	felix    model.Felix  // from the last snapshot
	ready    func() error // the backend's readiness check; nil until a backend is chosen
	wasReady bool         // Ready has succeeded once
	nat      [2]model.OutgoingNAT
	setNAT   func(v4, v6 model.OutgoingNAT) // nil until a backend is chosen
	guards   [2]model.EncapGuard            // IPv4 and IPv6
	toHost   model.EndpointToHostAction
	exempt   uint32 // see SetExemptMark
	retired  bool   // nftables enforces policy, and the policy rules in iptables are withdrawn
	ipvsErr  error
}

// New returns a Filter. A previous agent's rules remain unchanged until the first Set.
func New(cfg Config) (f *Filter, err error) {
	f = &Filter{cfg: cfg, chosen: make(chan struct{}), retiring: make(chan struct{})}
	for i, family := range []iptables.Family{iptables.IPv4, iptables.IPv6} {
		f.Rules[i], err = iptables.New(iptables.Config{Family: family, Log: cfg.Log, Backend: cfg.IPTables, Resync: cfg.Resync, Healed: f.repaired})
		if err != nil {
			return nil, err
		}
		if !cfg.Calico { // Felix's raw table must outlive its filter table; see retireCalico
			f.Rules[i].Set(iptables.Raw, iptables.ReversePath(iptables.Prefix))
		}
	}
	f.auto = &auto{log: cfg.Log, host: kernelHost{&f.Rules}}
	f.ipvs = f.newIPVSMode()
	if cfg.StateDir != "" {
		f.auto.path = filepath.Join(cfg.StateDir, StateFile)
	}
	f.passthrough = sync.OnceValue(f.needsPassthrough)
	f.Sets, err = ipset.New(ipset.Config{Log: cfg.Log, Owners: []string{encapguard.Owner, policySets}, Resync: cfg.Resync, Healed: f.repaired})
	if err != nil {
		return nil, err
	}
	f.Guard, err = encapguard.New(encapguard.Config{Log: cfg.Log, Resync: cfg.Resync})
	return f, err
}

// repaired is called after a reconciler has restored rules or sets that another process changed.
func (f *Filter) repaired() {
	f.cfg.Policy.Reconsider()
	f.Guard.Mend()
}

// Set applies a snapshot. The first call chooses the backend, which starts with the values of the last SetNAT.
func (f *Filter) Set(snap *model.Snapshot) {
	for _, r := range f.Rules {
		r.SetResync(snap.Felix.RulesResync)
		r.SetAppend(snap.Felix.AppendHooks)
	}
	f.mu.Lock()
	f.felix = snap.Felix
	f.mu.Unlock()
	select {
	case <-f.chosen:
		return
	default:
	}
	f.iptables, f.enabled = f.iptablesBackend(&snap.Felix), snap.Felix.NFTables || f.cfg.Calico
	for _, r := range f.Rules {
		r.Force(f.iptables)
	}
	nftables, reason := f.auto.choose(context.Background(), !f.enabled && !snap.Felix.NFTablesDisabled)
	if reason != "" {
		f.cfg.Log.Info("nftablesMode Auto chose the packet filter", "nftables", nftables, "reason", reason)
	}
	if f.nftables = f.enabled || nftables; f.nftables {
		f.useNFTables()
	} else {
		f.useIPTables()
	}
	close(f.chosen)
}

// iptablesBackend returns the configured iptables backend. The command line overrides the FelixConfiguration, as the
// environment does in Calico.
func (f *Filter) iptablesBackend(c *model.Felix) iptables.Backend {
	if f.cfg.IPTables != iptables.Auto {
		return f.cfg.IPTables
	}
	return iptables.Backend(c.IPTables)
}

// SetNAT sets the source NAT for traffic that leaves the node.
func (f *Filter) SetNAT(v4, v6 model.OutgoingNAT) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.nat = [2]model.OutgoingNAT{v4, v6}
	if f.setNAT != nil {
		f.setNAT(v4, v6)
	}
}

// SetGuard sets which encapsulated packets the node accepts.
func (f *Filter) SetGuard(v4, v6 model.EncapGuard) {
	f.Guard.Set(v4, v6)
	f.cfg.Policy.SetEncapsulation(v4, v6)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.guards = [2]model.EncapGuard{v4, v6}
	if f.retired {
		f.setPassthrough()
	}
}

// SetExemptMark sets the mark of the packets of egress addresses that pass the host's iptables firewall, or 0. After its
// start, the iptables backend gets the mark from the policy.
func (f *Filter) SetExemptMark(mark uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.exempt = mark; f.retired {
		f.setPassthrough()
	}
}

// Guards returns the arguments of the last SetGuard.
func (f *Filter) Guards() [2]model.EncapGuard {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.guards
}

// Wait blocks until the anti-spoofing rules for pods are programmed.
func (f *Filter) Wait(ctx context.Context) error {
	for _, r := range f.Rules {
		if err := f.waitAntiSpoofing(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// waitAntiSpoofing waits for the anti-spoofing chain of one family. It ignores errors in other chains (I6). With
// nftables it does not wait for rules, because the source check is part of the policy table.
func (f *Filter) waitAntiSpoofing(ctx context.Context, r *iptables.Reconciler) error {
	if f.usesNFTables(ctx) {
		return nil
	}
	return r.WaitChains(ctx, iptables.Raw, iptables.ReversePathChain)
}

// usesNFTables waits for the first snapshot, and reports whether it chose nftables.
func (f *Filter) usesNFTables(ctx context.Context) bool {
	select {
	case <-f.chosen:
		return f.nftables
	default:
	}
	select {
	case <-f.chosen:
		return f.nftables
	case <-ctx.Done():
		return false
	}
}

// Tasks returns the long-running tasks that the caller must run.
func (f *Filter) Tasks() []task.Task {
	out := []task.Task{f.Sets, f.Guard, task.Func("kube-proxy mode", f.recordProxyMode), task.Func("IPVS", f.followIPVS)}
	for _, r := range f.Rules {
		out = append(out, task.Func(r.String(), func(ctx context.Context) error { return f.run(ctx, r) }))
	}
	return out
}

// recordProxyMode keeps StateFile up to date from the first snapshot on.
func (f *Filter) recordProxyMode(ctx context.Context) error {
	select {
	case <-ctx.Done():
	case <-f.chosen:
		f.auto.run(ctx)
	}
	return nil
}

// run runs an iptables reconciler after the backend is chosen. With nftables, the reconciler starts only after nftables
// enforces policy, and only if the host has iptables. It then removes the previous agent's rules and makes the host's
// firewall accept pod traffic.
func (f *Filter) run(ctx context.Context, r *iptables.Reconciler) error {
	select {
	case <-ctx.Done():
		return nil
	case <-f.chosen:
	}
	if f.nftables {
		select {
		case <-ctx.Done():
			return nil
		case <-f.retiring:
		}
		if !f.passthrough() {
			<-ctx.Done()
			return nil
		}
	} else {
		select {
		case <-ctx.Done():
			return nil
		case <-f.writable[0]:
		case <-f.writable[1]:
		}
	}
	return r.Run(ctx)
}
