// Package enforce applies policy on this node. It joins what the datastore knows with the pods that are attached, and gives
// that to the engine (felix/policy). What changes then goes to a backend, which programs the kernel, and to the judge of
// established connections (felix/policy/conntrack). Until the datastore was read, nothing is let through and nothing is removed.
package enforce

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
)

// Backend brings rules into the kernel; felix/policy/iptables.Policy and felix/policy/nftables.Policy are ones.
type Backend interface {
	// Run works until ctx is cancelled.
	Run(ctx context.Context) error
	// Apply has a delta brought into the kernel after all before it. It does not change it.
	Apply(*policy.Delta)
	// InSync says that all that was there at the start has been applied.
	InSync()
	// SetEncapsulation says which encapsulated packets of nodes host endpoints let pass.
	SetEncapsulation(v4, v6 model.EncapGuard)
	// Wait returns when all that was applied before the call is in the kernel, or why what concerns the
	// interfaces (without any: anything) is not.
	Wait(ctx context.Context, interfaces ...string) error
	Counters(ctx context.Context) ([]policy.Counter, error)
}

// Flows are the kernel's connections; conntrack.Table is.
type Flows interface {
	conntrack.Kernel
	// Route says which interface the host reaches an address by.
	Route(netip.Addr) string
	// Forget deletes the connections of addresses.
	Forget(ctx context.Context, addrs ...netip.Addr) (int, error)
	// ForgetIn deletes those of all addresses of some prefixes but those that are kept.
	ForgetIn(ctx context.Context, prefixes []netip.Prefix, keep func(netip.Addr) bool) (int, error)
}

// Config says what an Enforcer works with.
type Config struct {
	Log    *slog.Logger  // required
	Engine policy.Config // optional
	// Objects: the datastore has objects of pods and namespaces. When not, nothing but their names is known.
	Objects bool
	// Needs tells the datastore what the policies in force need beyond what it tells anyway, and
	// reports whether that was read; another update follows when not. Optional: nothing more
	// is to be had.
	Needs func(pods bool, service func(model.ServiceID) bool) (known bool)
	// Moved is called when pods of this node came or went, or may have other labels. It must not wait for the
	// Enforcer, and may ask it. Optional.
	Moved func()
	// Marked is called after established connections were marked as forbidden. It must not block. Optional.
	Marked func()
	// Unidentified reports whether an endpoint without a pod name is a pod's. All its traffic is dropped, because
	// the policies that select it are unknown. Optional: such an endpoint is a container outside Kubernetes.
	Unidentified func(model.Endpoint) bool
	Flows        Flows        // optional: the connections of this network namespace
	Names        Names        // optional: rules with DNS names match nothing
	Marks        policy.Marks // required: the backend's
	// Routed returns when the kernel has the routes of blocks that SetBlocks told, so that nothing leads
	// to their addresses which pods do not have. Optional: it has them before.
	Routed func(ctx context.Context, blocks ...netip.Prefix) error
	// Patience is how long Attach waits for what was not read yet, which may be long with an API
	// server away. Then the pod starts with nothing passing. Default 3 s.
	Patience time.Duration
}

// Enforcer is the way of policy from the datastore into the kernel. Its methods may be called
// from anywhere.
type Enforcer struct {
	cfg    Config
	judge  *conntrack.Judge
	cutter *conntrack.Cutter
	start  chan struct{} // closed by Use
	wake   chan struct{} // capacity 1: standing has something
	dirty  chan struct{} // capacity 1: so has clearance

	programmed chan struct{} // see Programmed

	mu       sync.Mutex // guards what follows
	engine   *policy.Engine
	pods     *pods   // gives engine its things
	backend  Backend // nil before Use
	retire   func(context.Context) error
	encap    [2]model.EncapGuard
	gate     *gate           // between engine and backend
	missing  []string        // what is waited for, as far as the datastore names it
	synced   bool            // the backend was told InSync
	flushed  uint64          // how often the engine's changes were taken
	applied  uint64          // flushed, when the backend last had all of them
	news     chan struct{}   // closed when the backend gets changes, and replaced
	standing []*policy.Delta // handed to the backend, not to the judge yet
	urgent   bool            // standing or the gate has a change other than a pod's ADD or DEL
	addrs    *clearance
	lent     []netip.Addr // as of the last SetBlocks
	began    time.Time    // of the last change of engine
	since    time.Time    // that of the first change in standing
	changes  Changes
	failure  error     // the backend's last result
	writing  time.Time // when the backend began the change that it has not finished; zero: none

	// forgetting is held while connections are forgotten, and taken before mu: by any number of
	// Attach, which share a walk (conntrack.Table.Forget), or by one walk that nobody waits for.
	forgetting sync.RWMutex
}

// New makes an Enforcer. Nothing is enforced before Use.
func New(cfg Config) (*Enforcer, error) {
	if cfg.Log == nil {
		return nil, errors.New("enforce: Config.Log is missing")
	}
	if cfg.Flows == nil {
		cfg.Flows = conntrack.NewTable()
	}
	if cfg.Patience == 0 {
		cfg.Patience = 3 * time.Second
	}
	engine := policy.New(cfg.Engine)
	e := &Enforcer{
		cfg: cfg, judge: conntrack.NewJudge(cfg.Flows.Route), engine: engine, pods: newPods(engine, cfg.Objects),
		start: make(chan struct{}), wake: make(chan struct{}, 1), dirty: make(chan struct{}, 1), news: make(chan struct{}), addrs: newClearance(),
		gate: newGate(), programmed: make(chan struct{}),
	}
	e.pods.unidentified, e.judge.Resolved = cfg.Unidentified, e.Resolved
	var err error
	e.cutter, err = conntrack.New(conntrack.Config{
		Log: cfg.Log, Bit: cfg.Marks.Forbidden, Verdict: e.judge.Verdict, IsPod: e.judge.IsPod, Kernel: cfg.Flows, Marked: cfg.Marked,
	})
	if err != nil {
		return nil, err
	}
	return e, nil
}

func (e *Enforcer) String() string { return "policy" }

// Use says which backend enforces. It is called once. retire is called when all that was there at the
// start stands in the kernel: what another backend left of an earlier agent can go.
func (e *Enforcer) Use(b Backend, retire func(context.Context) error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.cfg.Names != nil {
		b = e.cfg.Names.Wrap(b)
		e.gate.ready = e.cfg.Names.Ready
	}
	e.backend, e.retire = b, retire
	b.SetEncapsulation(e.encap[0], e.encap[1])
	e.began = time.Now()
	close(e.start)
	e.hand()
	e.tell()
}

// SetEncapsulation says which encapsulated packets of nodes host endpoints let pass.
func (e *Enforcer) SetEncapsulation(v4, v6 model.EncapGuard) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.encap = [2]model.EncapGuard{v4, v6}
	e.judge.SetEncapsulation(v4, v6).Poke(e.cutter)
	if e.backend != nil {
		e.backend.SetEncapsulation(v4, v6)
	}
}

// SetTunnelPorts sets the UDP ports of WireGuard, which pass host endpoints in both directions.
func (e *Enforcer) SetTunnelPorts(ports []uint16) {
	e.changeExemptions(func() { e.engine.SetTunnelPorts(ports) })
}

// SetExemptMark sets the bit of the packet mark with which the host's own packets pass host endpoints, or 0.
func (e *Enforcer) SetExemptMark(mark uint32) {
	e.changeExemptions(func() { e.engine.SetExemptMark(mark) })
}

func (e *Enforcer) changeExemptions(change func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	change()
	if e.flushed > 0 { // otherwise the first update of the datastore applies them
		e.began = time.Now()
		e.flush()
	}
}

// Publish takes an update of the datastore. Updates come one after the other.
func (e *Enforcer) Publish(u *watch.PolicyUpdate) {
	began := time.Now()
	defer e.moved()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.began, e.pods.recalled = began, u.Recalled
	if err := u.Apply(e.pods); err != nil {
		// What was in force of it stays so, and Problems says why.
		e.cfg.Log.Warn("policy", "problem", err)
	}
	e.gate.inputs.policies, e.gate.inputs.recalled, e.missing = len(u.Pending) == 0, u.Recalled, u.Pending
	e.flush()
}

// flush takes the engine's changes, and gives them to the backend unless something is missing. It is called with mu held.
func (e *Enforcer) flush() { e.flushDelta(true) }

// flushAttachment is flush after a pod's ADD or DEL. Such a change affects only connections of that pod's addresses,
// and those are deleted anyway. Their check can therefore be batched, and does not compete with the next ADD for CPU.
func (e *Enforcer) flushAttachment() { e.flushDelta(false) }

func (e *Enforcer) flushDelta(urgent bool) {
	d := e.engine.Flush()
	e.urgent = e.urgent || urgent && !d.Empty()
	e.gate.hold(d)
	e.flushed++
	e.gate.inputs.references = e.cfg.Needs == nil || e.cfg.Needs(e.engine.NeedsRemotePods(), e.engine.NeedsService)
	e.hand()
	e.tell()
}

// hand gives the backend what it may have. It is called with mu held.
func (e *Enforcer) hand() {
	if e.backend == nil {
		return
	}
	deltas, open := e.gate.release()
	if !open {
		return
	}
	for _, d := range deltas {
		e.backend.Apply(d)
	}
	if len(deltas) > 0 && len(e.standing) == 0 {
		e.since = e.began
	}
	e.standing = append(e.standing, deltas...)
	if !e.synced {
		e.synced = true
		e.backend.InSync()
		signal(e.pods.grants.changed) // a grant may have ended before this agent read it
	}
	e.applied = e.flushed
	e.poke()
}

// Reconsider has all established flows judged again. It is called when rules or sets stand again that
// somebody else had taken away: flows that began meanwhile would pass for ever.
func (e *Enforcer) Reconsider() { e.cutter.Poke() }

// tell wakes who waits for the engine or the backend to know something. It is called with mu
// held.
func (e *Enforcer) tell() {
	close(e.news)
	e.news = make(chan struct{})
}

func (e *Enforcer) poke() { signal(e.wake) }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// moved is called without mu held.
func (e *Enforcer) moved() {
	if e.cfg.Moved != nil {
		e.cfg.Moved()
	}
}

// Restore says what an earlier agent attached. Its rules stay until new ones are made.
func (e *Enforcer) Restore(eps ...model.Endpoint) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, ep := range eps {
		e.gate.inherit(ep.HostInterface)
		if err := e.pods.attach(ep); err != nil {
			e.cfg.Log.Error("cannot compute the policy of a running pod; all its traffic is dropped", "attachment", ep.Key.String(), "error", err)
		}
		e.addrs.attach(ep.Key, ep.Addresses)
		e.addrs.clear(ep.Addresses) // what is there is its own
	}
}

// Recovering sets whether the identity of some running pods is still being restored. The kernel keeps its rules meanwhile.
func (e *Enforcer) Recovering(now bool) {
	e.mu.Lock()
	ended := e.gate.inputs.recovering && !now
	e.gate.inputs.recovering = now
	if ended {
		e.began = time.Now()
		e.flush()
	}
	e.mu.Unlock()
	if ended {
		e.moved()
	}
}

// Attach returns when the pod's rules are in the kernel. Where they cannot be made because
// the datastore was not read, it returns too: nothing passes by an interface without rules, in neither
// direction, and they come when it is. It fails instead if the interface name still has another pod's rules.
func (e *Enforcer) Attach(ctx context.Context, ep model.Endpoint) error {
	e.mu.Lock()
	e.began = time.Now()
	_, repeated := e.pods.attached[ep.Key]
	err := e.pods.attach(ep)
	e.flushAttachment()
	flushed := e.flushed
	e.mu.Unlock()
	e.moved()
	// No route leads to the addresses yet. What was established with who had them before would pass
	// whatever the new one's rules say.
	if err = errors.Join(err, e.forget(ctx, ep)); err != nil {
		return fmt.Errorf("policy of %s: %w", ep.HostInterface, err)
	}
	patience := time.NewTimer(e.cfg.Patience)
	defer patience.Stop()
	for late := false; ; {
		e.mu.Lock()
		b, applied, news, missing := e.backend, e.applied, e.news, e.missing
		stale := !repeated && e.gate.hasRules(ep.HostInterface)
		e.mu.Unlock()
		switch {
		case b != nil && applied >= flushed:
			return b.Wait(ctx, ep.HostInterface)
		case b != nil && late && stale:
			return fmt.Errorf("policy of %s: the interface name has outdated rules, which cannot be replaced until the datastore has synced: %w", ep.HostInterface, context.DeadlineExceeded)
		case b != nil && late:
			e.cfg.Log.Warn("a pod started before its policy is known; all its traffic is dropped until then",
				"attachment", ep.Key.String(), "interface", ep.HostInterface, "missing", missing)
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("policy of %s: %w", ep.HostInterface, ctx.Err())
		case <-patience.C:
			late = true
		case <-news:
		}
	}
}

// Detach takes the pod's rules away, and the connections of its addresses: whoever gets them next
// has nothing to do with those. With ep.Standby the connections stay, because another pod continues them. It does not wait.
func (e *Enforcer) Detach(ep model.Endpoint) {
	defer e.moved()
	e.mu.Lock()
	defer e.mu.Unlock()
	e.began = time.Now()
	e.pods.detach(ep.Key)
	e.flushAttachment()
	e.addrs.detach(ep.Key, ep.Addresses)
	if ep.Standby {
		e.addrs.spare(ep.Addresses)
	}
	signal(e.dirty)
}

// Grant says which networks the pod with this interface may send from because it is the way to them. It replaces what was
// said before.
func (e *Enforcer) Grant(link string, nets []netip.Prefix) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.began = time.Now()
	if err := e.pods.grant(link, nets); err != nil {
		e.cfg.Log.Warn("policy", "problem", err)
	}
	e.flush()
}

// retryRetire is when what another backend left is tried to be taken away again.
const retryRetire = 5 * time.Second

// Run enforces until ctx is cancelled.
func (e *Enforcer) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-e.start:
	}
	e.mu.Lock()
	backend, retire := e.backend, e.retire
	e.mu.Unlock()
	follow := func(ctx context.Context) error { return e.follow(ctx, backend, retire) }
	return task.Run(ctx, e.cfg.Log, task.Func("rules", backend.Run), e.cutter, task.Func("flows", follow), task.Func("addresses", e.clean))
}

// follow tells the judge what stands in the kernel, and whose connections it changes.
func (e *Enforcer) follow(ctx context.Context, backend Backend, retire func(context.Context) error) error {
	for begun, retired := false, false; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-e.wake:
		}
		e.mu.Lock()
		deltas, synced, since, urgent := e.standing, e.synced, e.since, e.urgent
		e.standing, e.urgent = nil, urgent && len(e.gate.held) > 0
		e.mu.Unlock()
		if len(deltas) > 0 || synced && !begun {
			// Rules that the kernel refuses are reported by the backend and tried again; flows are
			// judged by what is wanted.
			if err := e.awaitBackend(ctx, backend); ctx.Err() != nil {
				return nil
			} else if err != nil {
				e.cfg.Log.Debug("not all rules are programmed", "error", err)
			} else if len(deltas) > 0 {
				e.took(time.Since(since))
			}
			e.reconsider(deltas, urgent)
		}
		if synced && !begun {
			begun = true
			e.cutter.InSync()
			close(e.programmed)
		}
		if begun && !retired {
			// What stays knows no new pod, and lets nothing of it pass.
			err := retire(ctx)
			if retired = err == nil; !retired && ctx.Err() == nil {
				e.cfg.Log.Warn("cannot remove the previous backend's rules; retrying", "error", err)
				time.AfterFunc(retryRetire, e.poke)
			}
		}
	}
}

// reconsider has the flows judged anew that the deltas concern.
func (e *Enforcer) reconsider(deltas []*policy.Delta, urgent bool) {
	for _, d := range deltas {
		concern, err := e.judge.Apply(d)
		if err != nil {
			e.cfg.Log.Error("cannot apply a policy delta to the connection check; reloading all rules", "error", err)
			e.restart()
			return
		}
		if urgent {
			concern.Poke(e.cutter)
		} else if concern.All || len(concern.Addrs) > 0 {
			e.cutter.PokeLater(concern.Addrs...)
		}
	}
}

// restart gives the judge all rules, unless some are gathered still: they would be in it, and do
// not fit twice. The next delta comes here again.
func (e *Enforcer) restart() {
	e.mu.Lock()
	if len(e.gate.held) > 0 {
		e.mu.Unlock()
		return
	}
	whole := e.engine.Whole()
	e.standing = nil
	e.mu.Unlock()
	e.judge.Reset()
	if _, err := e.judge.Apply(whole); err != nil {
		e.cfg.Log.Error("cannot check established connections against policy; they are left unchanged", "error", err)
		return
	}
	e.cutter.Poke()
}
