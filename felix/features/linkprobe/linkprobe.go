// Package linkprobe finds links and routers that lose packets, and can move a node's traffic off a lossy uplink.
//
// It is the front of three packages: exchange has the protocol, diagnose the inference, and host the system calls.
package linkprobe

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/felix/features/linkprobe/host"
	"github.com/causeway-net/causeway/felix/features/linkprobe/snat"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// maxTest limits the duration of a test.
	maxTest = time.Hour
	// keyWait is the time in which a starting agent reads its key.
	keyWait    = 10 * time.Second
	retryDelay = 2 * time.Second
)

var errNoNode = errors.New("the agent has not read its Node yet")

var errNoKey = fmt.Errorf("the Secret %s needs the entry %q with %d bytes or more; in Kubernetes check the controller, and in a directory add the Secret",
	announce.SecretName, announce.SecretKey, announce.MinKey)

// Agent has the node's links and BGP sessions.
type Agent interface {
	// Addresses returns the addresses of the links, by link name.
	Addresses() map[string][]netip.Addr
	// ProbeSize returns the size of the largest packet that pods cause on an uplink, or 0.
	ProbeSize() int
	// Routers returns the established BGP sessions with routers.
	Routers() []model.Router
	// LeaveRouters gives the paths of some sessions the lowest preference, in both directions.
	LeaveRouters([]netip.Addr)
	// EncryptsInUserspace reports whether a program such as wireguard-go provides a WireGuard device.
	EncryptsInUserspace() bool
}

// Config holds a Prober's dependencies.
type Config struct {
	features.Env
	Agent Agent
}

// The files in Env.RunDir that keep a left uplink, and the uplinks with source NAT, for the next agent.
const (
	leftFile = "left-uplink.json"
	natFile  = "nat-uplinks.json"
)

// Prober runs the link probes of a node. It has no timer and no socket before they are first enabled.
type Prober struct {
	cfg     Config
	created time.Time
	wake    chan struct{}
	nat     *snat.Table
	// known is the last known configuration, at first as the previous agent's state shows it. Only Set uses it.
	known model.LinkProbes

	inMu sync.Mutex // guards in
	in   input

	mu      sync.Mutex // guards the fields below; it is held during a tick
	table   *owned.Reconciler
	session *session // nil while no probes run
	leaver  leaver
	err     error
	probed  time.Time // the last step without an error
	// drainChecked is the last time at which the routes of a drained uplink were read.
	drainChecked time.Time
}

type input struct {
	snap     *model.Snapshot
	config   model.LinkProbes
	key      []byte
	testEnds time.Time
}

func (in *input) enabled(now time.Time) bool { return in.config.Continuous || now.Before(in.testEnds) }

// New returns a Prober. It reads the previous agent's state, and changes nothing.
func New(cfg Config) *Prober {
	p := &Prober{cfg: cfg, created: time.Now(), wake: make(chan struct{}, 1)}
	p.table = owned.New(owned.Links, cfg.Log, p.poke)
	p.nat = snat.New(cfg.Log, filepath.Join(cfg.RunDir, natFile), p.poke)
	p.leaver = loadLeaver(cfg, p.nat)
	if p.leaver.left() || p.nat.InUse() {
		p.known = model.LinkProbes{Continuous: true, MaxLeft: model.DefaultMaxLeftUplinks}
	}
	return p
}

func (p *Prober) String() string { return "link probes" }

// Needs implements features.Guarded.
func (p *Prober) Needs() features.Inputs { return features.OwnNode }

func (p *Prober) poke() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *Prober) input() input {
	p.inMu.Lock()
	defer p.inMu.Unlock()
	return p.in
}

// Set applies a snapshot. It must receive the first one before BGP does, so that a left uplink stays left (I3).
func (p *Prober) Set(snap *model.Snapshot) {
	first, probed := p.input().snap == nil, false
	if first {
		probed, _ = owned.Links.Exists() // a kernel without nftables has no table
		p.known.Continuous = p.known.Continuous || probed
	}
	snap = p.keepKnown(snap)
	p.nat.Set(snap, snap.Node(p.cfg.Node))
	leftovers := first && p.restore() || probed
	p.inMu.Lock()
	defer p.inMu.Unlock()
	p.in.snap = snap
	if leftovers || p.in.config != snap.BGP.LinkProbes {
		p.in.config = snap.BGP.LinkProbes
		p.poke()
	}
}

// keepKnown returns a snapshot with the last known configuration, if no valid BGPConfiguration is known (I4).
func (p *Prober) keepKnown(snap *model.Snapshot) *model.Snapshot {
	if !snap.BGP.Unknown || snap.BGP.LinkProbes.Continuous {
		p.known = snap.BGP.LinkProbes
		return snap
	}
	kept := *snap
	kept.BGP.LinkProbes = p.known
	return &kept
}

// restore avoids the uplink that the previous agent has avoided, and reports whether there is one.
func (p *Prober) restore() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leaver.avoided() == "" {
		return false
	}
	p.cfg.Agent.LeaveRouters(p.leaver.Sessions)
	return true
}

// SetKey sets the key that all agents share in Kubernetes. The key of a directory is in its snapshots.
func (p *Prober) SetKey(key []byte) {
	p.inMu.Lock()
	defer p.inMu.Unlock()
	p.in.key = bytes.Clone(key)
	if p.in.enabled(time.Now()) {
		p.poke()
	}
}

// Test runs the probes at the higher rate for a duration. 0 ends a test.
func (p *Prober) Test(d time.Duration) error {
	p.inMu.Lock()
	defer p.inMu.Unlock()
	switch {
	case d < 0 || d > maxTest:
		return fmt.Errorf("duration %s: want at most %s", d, maxTest)
	case p.in.snap == nil:
		return errNoNode
	}
	p.in.testEnds = time.Now().Add(d)
	p.poke()
	return nil
}

// Run keeps the table when the agent stops, so that the peers' last probes do not reach the host's policy.
func (p *Prober) Run(ctx context.Context) error {
	defer p.close()
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.wake:
		case <-due:
		}
		in := p.input()
		if in.snap == nil || ctx.Err() != nil {
			continue
		}
		if wait := p.step(ctx, in); wait > 0 {
			due = time.After(wait)
		}
	}
}

func (p *Prober) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endSession()
	p.table.Close()
	p.nat.Close()
}

// step returns the time until its next call, or 0 if only a change of the input needs one.
func (p *Prober) step(ctx context.Context, in input) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.nat.Repair()
	if in.config.MaxLeft == 0 {
		p.leaver.disable()
	}
	p.followDrain(in.snap, now)
	if !in.enabled(now) {
		p.endSession()
		p.err = p.table.Sync(ctx, nil, false)
		if p.err == nil && p.nat.Err() == nil && p.leaver.Drained == nil {
			return 0
		}
		return retryDelay
	}
	p.err = p.prepare(ctx, &in, now)
	if p.err != nil {
		p.endSession()
		if now.Sub(cmp.Or(p.probed, p.created)) > maxUnprobed {
			p.leaver.giveUp("the probes did not run", now.Add(p.leaver.backOff()))
		}
		return retryDelay
	}
	p.probed = now
	return p.session.tick(&in, &p.leaver)
}

// prepare starts a session for the current key, and keeps its rules in the kernel.
func (p *Prober) prepare(ctx context.Context, in *input, now time.Time) (err error) {
	key := in.key
	if len(key) == 0 {
		key = in.snap.SharedKey
	}
	if len(key) < announce.MinKey {
		return errNoKey
	}
	switch {
	case p.session == nil || !bytes.Equal(p.session.key, key):
		p.endSession()
		p.session, err = newSession(&p.cfg, key, now)
		if err != nil {
			return err
		}
	case !p.table.Stale():
		return nil
	default:
		p.session.node.Overloaded(now) // the rules may have missed a part of a train
	}
	return p.table.Sync(ctx, host.Rules(exchange.Cookie(key)), false)
}

func (p *Prober) endSession() {
	if p.session != nil {
		p.session.host.Close()
		p.session = nil
	}
}

// Status returns the results, or nil while the probes are disabled. It reads only memory.
func (p *Prober) Status() *status.Links {
	in := p.input()
	if !in.enabled(time.Now()) {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	out := new(status.Links)
	starting := errors.Is(p.err, errNoKey) && time.Since(p.created) < keyWait
	switch {
	case p.session != nil:
		out = p.session.status()
	case p.err != nil && !starting:
		out.Error = p.err.Error()
	}
	out.Continuous = in.config.Continuous
	p.leaver.addStatus(out)
	return out
}

// NATSource returns the address that replaces masquerading on a link, or the zero Addr.
func (p *Prober) NATSource(link string, v6 bool) netip.Addr { return p.nat.Source(link, v6) }

// AddStatus implements features.Reporter.
func (p *Prober) AddStatus(st *status.Status, _ bool) {
	st.Links = p.Status()
	st.DrainedUplink = p.Drained()
}

// AddHandlers implements features.Commanded.
func (p *Prober) AddHandlers(to *status.Config) {
	to.ProbeLinks = p.Test
	to.DrainUplink = p.Drain
}
