package wireguard

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

const (
	// settleTime passes between the removal of routes and the withdrawal of the key or the removal of a peer. It also
	// passes between the withdrawal of the last peer's key and the removal of the device. Queued packets arrive meanwhile.
	settleTime = 2 * time.Second
	// drainTimeout limits the wait for peers that keep their keys. It is longer than BGP keeps the routes of a node whose
	// agent is down.
	drainTimeout = 5 * time.Minute
)

// tunnel is the state of one IP family.
type tunnel struct {
	family  int // 0 for IPv4, 1 for IPv6
	cfg     *Config
	log     *slog.Logger
	loop    *reconcile.Loop
	filter  *owned.Reconciler
	watcher *watcher

	snap   *model.Snapshot // the source of plan
	plan   *plan
	blind  bool                  // plan was made before the device's peers were read
	config model.WireGuardDevice // while the family is in use, its last configuration
	clean  bool                  // the kernel has nothing of this family

	// The state of the kernel. A nil or empty value is read again.
	rules  ruleSpec
	routes map[routeKey]routeType
	device *device
	routed bool // the nftables table, the routing rule and the routes are programmed
	last   programmed

	end      model.WireGuardEnd // to be published
	endKnown bool
	sending  map[string]bool // the peers whose prefixes are routed to the device
	adopted  bool            // sending includes the peers of the previous agent's routes
	borrowed []netip.Addr    // see borrowed.go
	probes   *probes
	contacts map[wgtypes.Key]*contact
	rotated  time.Time            // handshakes before this time used another private key
	keyless  map[string]time.Time // since when each node has had no key

	polled, pollDue time.Time
	scanDue         time.Time // the zero time: no search for old connections is needed
	scanned         *plan     // the plan of the last call of scheduleScan
	old             oldConnections
	unclaimed       []string // see findUnclaimed
	unclaimedDue    time.Time
	fragmented      int // the uplink's MTU, if it is too small for the device's

	pruneDue time.Time // no peer is removed before this time, because the device drops a removed peer's queued packets
	stopped  time.Time // when the routes were removed
	alone    time.Time // when the last peer was removed
	next     time.Time // when the next pass is due, or the zero time
}

func newTunnel(family int, cfg *Config, loop *reconcile.Loop, w *watcher) *tunnel {
	t := &tunnel{family: family, cfg: cfg, loop: loop, watcher: w, sending: map[string]bool{}, contacts: map[wgtypes.Key]*contact{}}
	t.log = cfg.Log.With("reconciler", "wireguard", "family", t.String())
	t.filter = owned.New(owned.WireGuard[family], t.log, loop.Poke)
	return t
}

var familyNames = [2]string{"IPv4", "IPv6"}

func (t *tunnel) String() string { return familyNames[t.family] }

// inUse reports whether the family is enabled, or is still being switched off.
func (t *tunnel) inUse() bool { return t.config.Port != 0 }

// prepare computes the plan, without I/O.
func (t *tunnel) prepare(in input) {
	if unused := t.clean && !in.snap.Felix.WireGuard.Devices[t.family].Enabled; t.snap != in.snap && !unused {
		t.snap, t.plan = in.snap, newPlan(in.snap, t.cfg.Node, t.family, t.history())
		t.blind = t.device == nil
	}
	if !t.endKnown { // the previous agent's key stays published until the device was read
		t.end, t.endKnown = in.snap.Node(t.cfg.Node).WireGuard[t.family], true
	}
	if t.plan.enabled {
		t.config, t.clean = in.snap.Felix.WireGuard.Device(t.family), false
		t.stopped, t.alone, t.fragmented = time.Time{}, time.Time{}, 0
		if t.family == 1 && t.config.MTU == 0 && in.uplink > 0 && in.uplink-model.TunnelWireGuard6.Overhead() < model.MinMTUIPv6 {
			t.fragmented = in.uplink
		}
	}
}

func (t *tunnel) history() history {
	if t.device == nil {
		return history{}
	}
	h := history{t.device.peers, t.device.allowed, map[string]bool{}}
	hold := cmp.Or(t.cfg.holdTime, graceTime)
	for node, since := range t.keyless {
		c := t.contacts[t.plan.peers[node].key]
		h.expired[node] = time.Since(since) > hold && (c == nil || time.Since(c.seen) > hold)
	}
	return h
}

func (t *tunnel) apply(ctx context.Context, in input, resync bool) error {
	t.next = time.Time{}
	switch {
	case t.clean:
		t.end = model.WireGuardEnd{}
		return nil
	case t.plan.enabled:
		return t.program(ctx, in, resync)
	case !t.plan.complete && t.inUse():
		return nil
	case t.inUse():
		if drained, err := t.drain(ctx, in, resync); !drained {
			return err
		}
	}
	t.closeProbes()
	t.filter.Close()
	var r features.Removal
	remove(ctx, &r, t.family)
	if r.Err != nil {
		return r.Err
	}
	if len(r.Done) > 0 {
		t.log.Info("WireGuard removed")
	}
	*t = tunnel{
		family: t.family, cfg: t.cfg, log: t.log, loop: t.loop, filter: t.filter, watcher: t.watcher, snap: t.snap, plan: t.plan, clean: true, endKnown: true,
		sending: map[string]bool{}, contacts: map[wgtypes.Key]*contact{},
	}
	return nil
}

// program brings the kernel to the plan. It adds in the order rules, device, peers, routes, and then removes peers.
func (t *tunnel) program(ctx context.Context, in input, resync bool) error {
	if !resync && t.poll() && t.plan.unsettled {
		t.plan = newPlan(t.snap, t.cfg.Node, t.family, t.history())
	}
	p, w := t.plan, &in.snap.Felix.WireGuard
	if resync {
		t.rules, t.routes = ruleSpec{}, nil
	}
	addr := in.addrs[t.family]
	if !in.addressed {
		addr = t.end.Addr
	}
	rulesErr := errors.Join(t.addBorrowed(in.local), t.writeFilter(ctx, addr, t.mtu(in), resync), t.writeRules(ruleSpec{w.RulePriority, t.config.Name}))
	t.routed = false
	deviceErr := t.ensureDevice(in, resync)
	if t.blind && t.device != nil { // the plan depends on the device's peers
		p = newPlan(t.snap, t.cfg.Node, t.family, t.history())
		t.plan, t.blind = p, false
	}
	if t.routes == nil {
		t.last = programmed{}
	}
	if err := t.readRoutes(); err != nil {
		return errors.Join(rulesErr, deviceErr, err)
	}
	now := programmed{p, t.device, in.local, w.KeepAlive}
	growth := now.growth(t.last)
	t.last = programmed{}
	compared := cmp.Or(growth, p)
	allowed := compared.allowed()
	if deviceErr == nil && t.device != nil {
		deviceErr = t.device.addPeers(compared, allowed, w.KeepAlive)
	}
	var probeErr error
	var confirmed map[string]bool
	if t.device != nil && p.enabled {
		// A reverse path check drops the packets of a device without an address, unless their sources are routed to it.
		accepting := p.required || rulesErr == nil && deviceErr == nil && p.complete && t.device.addr.IsValid()
		if accepting || t.end.Key != "" { // peers already send to the published key, so a new one must replace it at once
			t.end = model.WireGuardEnd{Key: t.device.key.String(), Addr: t.device.addr}
		}
		confirmed = t.confirmByKey()
		if accepting {
			probeErr = t.exchangeProbes(confirmed)
		}
	}
	var left bool
	if growth == nil || len(growth.peers) > 0 || len(p.keyless)+len(t.keyless) > 0 {
		left = t.trackPeers()
	}
	if growth != nil {
		compared = p.part(confirmed, growth.claims)
	}
	routesErr := t.writeRoutes(compared.routes(t.sending, in.local), growth == nil && p.complete)
	t.routed = rulesErr == nil && routesErr == nil
	if routesErr == nil && p.complete {
		t.pruneBorrowed(in.local)
	}
	if left && !p.required { // the traffic continues in clear text
		t.pruneDue = time.Now().Add(settleTime)
	}
	if time.Now().Before(t.pruneDue) {
		t.next = earliest(t.next, t.pruneDue)
	} else if deviceErr == nil && routesErr == nil && t.device != nil && p.complete {
		if growth == nil {
			deviceErr = t.device.prunePeers(p, allowed)
		}
		if deviceErr == nil {
			t.last = now
		}
	}
	if deviceErr != nil && t.device != nil {
		t.device.stale = true
	}
	var scanErr error
	if t.routed && t.device != nil && p.enabled {
		t.scheduleScan(len(confirmed) > 0)
		scanErr = errors.Join(t.scan(ctx, addr), t.findUnclaimed())
		t.next = earliest(t.next, earliest(t.scanDue, t.unclaimedDue))
		if len(t.device.peers) > 0 {
			t.next = earliest(t.next, t.pollDue)
		}
	}
	return errors.Join(rulesErr, deviceErr, probeErr, routesErr, scanErr)
}

// trackPeers updates sending and keyless. A peer that changes its key or stops replying remains in sending, so traffic
// returns to clear text only when a node withdraws its key and no longer replies to probes.
// It reports whether a peer has left sending.
func (t *tunnel) trackPeers() (left bool) {
	p := t.plan
	if !t.adopted {
		for _, c := range p.claims {
			if t.routes[routeKey{c.prefix, metricNormal}] == toDevice || !p.required && t.routes[routeKey{c.prefix, metricFallback}] == unreachable && c.node != p.self {
				t.sending[c.node] = true
			}
		}
		t.adopted = p.complete
	}
	if p.required {
		for node := range p.peers {
			t.sending[node] = true
		}
	}
	for node := range t.sending {
		if _, ok := p.peers[node]; !ok && p.complete && !p.missing[node] || !p.enabled {
			delete(t.sending, node)
			left = true
		}
	}
	keyless := make(map[string]time.Time, len(p.keyless))
	for _, node := range p.keyless {
		keyless[node] = earliest(t.keyless[node], time.Now())
	}
	t.keyless = keyless
	return left
}

// drain takes the steps of switching off, and reports whether the device can be removed.
func (t *tunnel) drain(ctx context.Context, in input, resync bool) (bool, error) {
	t.closeProbes()
	clear(t.contacts)
	t.scanned, t.old = nil, oldConnections{}
	err := t.program(ctx, in, resync)
	if t.routes == nil || len(t.routes) > 0 {
		return false, err
	}
	if t.device == nil && errors.Is(err, errNoDevice) {
		return true, nil
	}
	now := time.Now()
	if t.stopped.IsZero() {
		t.stopped = now
		t.log.Info("WireGuard is switched off; the device accepts packets until the other nodes have stopped sending")
	}
	if t.next = t.stopped.Add(settleTime); now.Before(t.next) {
		return false, err
	}
	t.end, t.next = model.WireGuardEnd{}, t.stopped.Add(drainTimeout)
	if len(t.plan.peers) > 0 {
		t.alone = time.Time{}
	} else {
		t.alone = earliest(t.alone, now)
		t.next = earliest(t.next, t.alone.Add(settleTime))
	}
	return !now.Before(t.next), err
}
