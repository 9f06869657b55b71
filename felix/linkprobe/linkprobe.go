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
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/linkprobe/exchange"
	"github.com/causeway-net/causeway/felix/linkprobe/host"
	"github.com/causeway-net/causeway/felix/linkprobe/snat"
	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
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

// Config holds a Prober's dependencies. A field is required unless it is marked optional.
type Config struct {
	Log  *slog.Logger
	Node string
	// File keeps a left uplink for the next agent, and NATFile the uplinks with source NAT. Neither may survive a reboot.
	File, NATFile string
	// Addresses returns the addresses of the links, by link name.
	Addresses func() map[string][]netip.Addr
	// ProcSys is the directory of the host's sysctls. Optional: /proc/sys.
	ProcSys string
	// MTU returns the size of the largest packet that pods cause on an uplink, or 0.
	MTU func() int
	// Routers returns the established BGP sessions with routers.
	Routers func() []model.Router
	// Leave sets the sessions whose paths get the lowest preference.
	Leave func([]netip.Addr)
}

// Prober runs the link probes of a node. It has no goroutine and no socket before they are first enabled.
type Prober struct {
	cfg     Config
	created time.Time
	task    task.OnDemand
	wake    chan struct{}
	nat     *snat.Table
	// wasLeaving is set if the last known configuration enabled leaving. Only Set uses it.
	wasLeaving bool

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
	p.task.Run = p.run
	p.table = owned.New(owned.Links, cfg.Log, p.poke)
	p.nat = snat.New(cfg.Log, cfg.NATFile, p.poke)
	p.leaver = loadLeaver(cfg, p.nat)
	p.wasLeaving = p.leaver.left() || p.nat.InUse()
	return p
}

// Beside returns a task that runs another one, and the probes when they are needed.
func (p *Prober) Beside(other task.Task) task.Task { return p.task.Beside(other) }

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
	if snap.Node(p.cfg.Node) == nil {
		return
	}
	snap = p.keepLeaving(snap)
	p.nat.Set(snap, snap.Node(p.cfg.Node))
	leftovers := p.input().snap == nil && p.restore()
	p.inMu.Lock()
	defer p.inMu.Unlock()
	p.in.snap = snap
	if leftovers || p.in.config != snap.BGP.LinkProbes {
		p.in.config = snap.BGP.LinkProbes
		p.task.Start()
		p.poke()
	}
}

// keepLeaving returns a snapshot that enables leaving, if no valid BGPConfiguration is known and the previous agent had
// it enabled (I4).
func (p *Prober) keepLeaving(snap *model.Snapshot) *model.Snapshot {
	if !p.wasLeaving || !snap.BGP.Unknown || snap.BGP.LinkProbes.Continuous {
		p.wasLeaving = snap.BGP.LinkProbes.MaxLeft > 0
		return snap
	}
	kept := *snap
	kept.BGP.LinkProbes = model.LinkProbes{Continuous: true, MaxLeft: model.DefaultMaxLeftUplinks}
	return &kept
}

// restore applies the previous agent's state, and reports whether there is any.
func (p *Prober) restore() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leaver.avoided() != "" {
		p.cfg.Leave(p.leaver.Sessions)
		return true
	}
	defer p.table.Close()
	objects, _ := p.table.Read() // a kernel without nftables has no table
	return len(objects) > 0
}

// SetKey sets the key that all agents share in Kubernetes. The key of a directory is in its snapshots.
func (p *Prober) SetKey(key []byte) {
	p.inMu.Lock()
	defer p.inMu.Unlock()
	p.in.key = bytes.Clone(key)
	p.poke()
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
	p.task.Start()
	p.poke()
	return nil
}

// run keeps the table when the agent stops, so that the peers' last probes do not reach the host's policy.
func (p *Prober) run(ctx context.Context) {
	defer p.close()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		if wait := p.step(ctx, p.input()); wait > 0 {
			timer.Reset(wait)
		}
		select {
		case <-ctx.Done():
		case <-p.wake:
		case <-timer.C:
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

// Warnings returns the reason why continuous probes have no results, their dead flows, and the failures of leaving.
func (p *Prober) Warnings() (out []string) {
	if err := p.nat.Err(); err != nil {
		out = append(out, "link probes: source NAT: "+err.Error())
	}
	if d := p.Drained(); d != nil {
		out = append(out, d.String())
	}
	st := p.Status()
	if st == nil || !st.Continuous {
		return out
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, text := range slices.Concat([]string{st.Error, p.session.silence(), p.leaver.warning}, st.DeadPaths) {
		if text != "" {
			out = append(out, "link probes: "+text)
		}
	}
	return out
}
