// Package encapguard owns which encapsulated packets this node accepts. It knows neither nodes nor tunnels: Set says
// what to guard, and a backend, iptables with ipsets or nftables, puts it in force. And it gives the node's own IPIP
// packets the source that the others' guards accept.
package encapguard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Backend puts guards in force; IPTables and felix/policy/nftables.Policy are ones.
type Backend interface {
	// Guard returns when the guards of IPv4 and IPv6 are in force, or with the reason why they are not. host are IPIP
	// devices of others on this node, whose packets pass.
	Guard(ctx context.Context, guards [2]model.EncapGuard, host []model.HostTunnel) error
	// Dropped counts packets that were dropped because no node sent them, and lists their last sources, sorted.
	Dropped(ctx context.Context) (packets uint64, from []netip.Addr)
}

// Config holds what a Guard works with.
type Config struct {
	Log *slog.Logger // required
	// Forget is called when IPIP of pods has become forbidden and the rules are in force; see
	// ForgetTranslated, which it is unless it is given. Optional.
	Forget func() error
	// Source gives IPIP packets to sources their outer source; by default the table of nftables.SourceRules does. Optional.
	Source func(ctx context.Context, own netip.Addr, nodes []netip.Prefix, host []model.HostTunnel) error
	// Resync is the interval of full reads of the kernel. Optional.
	Resync time.Duration
}

// Guard puts the desired guards in force. Its methods may be called from anywhere; Run does
// the work.
type Guard struct {
	cfg  Config
	loop *reconcile.Loop

	mu     sync.Mutex
	to     Backend             // nil before Use
	guards [2]model.EncapGuard // of IPv4 and IPv6
	host   []model.HostTunnel
	wanted uint64         // counts calls of Set; 0: nothing is known, and what an earlier agent left stays
	done   uint64         // the value of wanted that the last round took in
	ended  reconcile.Cond // a round
	err    error          // of the last round
	source error          // why IPIP may leave under another source

	// These belong to the goroutine of Run.
	table  *owned.Reconciler
	forgot bool // IPIP of pods is forbidden, and what they sent before is forgotten
	warned bool // that it could not be
}

// New makes a Guard. It does nothing until Use and Run.
func New(cfg Config) (*Guard, error) {
	if cfg.Log == nil {
		return nil, errors.New("encapguard: Config.Log is missing")
	}
	if cfg.Forget == nil {
		cfg.Forget = ForgetTranslated
	}
	g := &Guard{cfg: cfg}
	g.ended.L = &g.mu
	g.loop = (&reconcile.Loop{Name: g.String(), Log: cfg.Log, Apply: g.apply, Resync: cfg.Resync}).Init()
	g.table = owned.New(owned.IPIPSource, cfg.Log, g.loop.Poke)
	return g, nil
}

func (g *Guard) String() string { return "encap-guard" }

// Use says which backend puts guards in force. It is called once.
func (g *Guard) Use(b Backend) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.to = b
	g.loop.Poke()
}

// Set declares which packets are taken, in either family. The zero EncapGuard looks at
// none. Until the first call what an earlier agent left in the kernel stays in force.
func (g *Guard) Set(v4, v6 model.EncapGuard) {
	v6.IPIP = false // there is none in IPv6
	v4.Sources, v6.Sources = slices.Clone(v4.Sources), slices.Clone(v6.Sources)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.guards = [2]model.EncapGuard{v4, v6}
	g.wanted++
	g.loop.Poke()
}

// SetHost names the IPIP devices of others on this node: their packets pass.
func (g *Guard) SetHost(tunnels []model.HostTunnel) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Equal(g.host, tunnels) {
		g.host = slices.Clone(tunnels)
		if g.wanted > 0 {
			g.wanted++
			g.loop.Poke()
		}
	}
}

// Mend puts all in force again, at once: rules of ours were removed, and who flushes all of nftables, as its service does on a
// restart, takes the table of IPIP's source, too.
func (g *Guard) Mend() { g.loop.PokeResync() }

// Wait blocks until what was set before the call is in force, or returns why it is not; it
// is retried nevertheless. Only Run makes it come true.
func (g *Guard) Wait(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.await(ctx, g.wanted)
}

// await is called with mu held.
func (g *Guard) await(ctx context.Context, want uint64) error {
	if err := g.ended.Wait(ctx, func() bool { return g.done >= want }); err != nil {
		return fmt.Errorf("encap-guard: %w", err)
	}
	return g.err
}

// InForce blocks until a guard has been set and is in force, or returns why it is not.
func (g *Guard) InForce(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.await(ctx, max(g.wanted, 1))
}

// Err says why the guards are not in force; nil when they are, or when nothing was set yet.
func (g *Guard) Err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.err
}

// Run keeps the guards in force until ctx is done. It may be called once.
func (g *Guard) Run(ctx context.Context) error {
	defer g.table.Close()
	return g.loop.Run(ctx)
}

// SourceErr returns why the outer source address of IPIP packets is not set, or nil. A kernel without nf_tables is no
// fault, because most nodes need no rewrite.
func (g *Guard) SourceErr() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return sourceFault(g.source)
}

func sourceFault(err error) error {
	if err == nil || nft.Unsupported(err) && !errors.As(err, new(*nft.Error)) {
		return nil
	}
	return fmt.Errorf("outer source address of IPIP packets: %w", err)
}

func (g *Guard) apply(ctx context.Context, resync bool) error {
	g.mu.Lock()
	to, wanted, guards, host, was := g.to, g.wanted, g.guards, g.host, g.source
	g.mu.Unlock()
	if to == nil || wanted == 0 {
		return nil
	}
	// Whoever takes packets of anybody to the node's address has those of nodes, too, and strangers' stay out.
	host = slices.DeleteFunc(slices.Clone(host), func(t model.HostTunnel) bool { return !t.Remote.IsValid() && t.Local == guards[0].Own })
	err := to.Guard(ctx, guards, host)
	if err != nil {
		err = fmt.Errorf("encap-guard: %w", err)
	}
	g.forget(guards[0], err == nil)
	var own netip.Addr
	if guards[0].IPIP {
		own = guards[0].Own
	}
	// What comes from the other end of such a device may be our own IPIP, of which the kernel took that address.
	host = slices.DeleteFunc(host, func(t model.HostTunnel) bool { return !t.Remote.IsValid() })
	// Where the kernel takes the right source by itself all works without.
	var source error
	if g.cfg.Source != nil {
		source = g.cfg.Source(ctx, own, guards[0].Sources, host)
	} else {
		source = g.table.Sync(ctx, nftables.SourceRules(own, guards[0].Sources, host), resync)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if source != nil && sourceFault(source) == nil && own.IsValid() && was == nil { // the loop logs faults
		g.cfg.Log.Warn("cannot set the outer source address of IPIP packets; other nodes may drop them", "reconciler", g.String(), "error", source)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.done, g.err, g.source = wanted, err, source
	g.ended.Broadcast()
	return errors.Join(err, sourceFault(source))
}

// forget ends connections of pods' IPIP once it is forbidden and the rules are in force. They are in force whatever
// comes of it, and the kernel may have no way to do it.
func (g *Guard) forget(guard model.EncapGuard, inForce bool) {
	if !guard.IPIP || guard.PodsIPIP {
		g.forgot = false
		return
	}
	if g.forgot || !inForce {
		return
	}
	err := g.cfg.Forget()
	g.forgot = err == nil
	if err != nil && !g.warned {
		g.cfg.Log.Warn("cannot delete the conntrack entries of IPIP from pods; these connections may continue", "reconciler", g.String(), "error", err)
	}
	g.warned = err != nil
}

// Dropped counts the encapsulated packets to this node that were dropped, and lists their last sources, sorted. One that
// is an address of a node is a node that sends from another address than the one it is reached at.
func (g *Guard) Dropped(ctx context.Context) (packets uint64, from []netip.Addr) {
	g.mu.Lock()
	to, guarded := g.to, active(g.guards[0]) || active(g.guards[1])
	g.mu.Unlock()
	if to == nil || !guarded {
		return 0, nil
	}
	return to.Dropped(ctx)
}

// active reports whether any packets are looked at.
func active(g model.EncapGuard) bool { return g.IPIP || g.VXLANPort != 0 }
