package overlay

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/felix/routing/tunnel/probe"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestAgentDown_Timing changes the encapsulation under traffic while the agent of c is down. The agent
// of b restarts in the middle of each change. No packet may be lost.
func TestAgentDown_Timing(t *testing.T) {
	t.Parallel()
	r := newRacks(t, 0)
	off, vxlan := r.snapshot(never, never, never), r.snapshot(never, always, always)
	changes := []*model.Snapshot{vxlan, off}
	if kernelHasIPIP(t, newNetNS(t)) {
		ipip := r.snapshot(always, never, never)
		changes = append(changes, ipip, vxlan, ipip, off)
	} else {
		sandbox.SkipFeature(t, "IPIP")
	}
	for i := range r.nodes {
		r.start(i, off)
	}
	r.idle(off)
	var flows []*traffic.Probe
	for family := range 2 {
		flows = append(flows, r.send(0, 2, family), r.send(2, 0, family), r.send(1, 2, family))
	}
	a, b, c := r.nodes[0], r.nodes[1], r.nodes[2]
	for step, snap := range changes {
		waitsForC := func(n *computer) {
			r.eventually(func() string {
				if w := n.over.Status().Waiting; !strings.HasSuffix(w, ": c") && !strings.Contains(w, "device on c;") {
					return fmt.Sprintf("change %d: %s waits for %q", step, n.name, w)
				}
				return ""
			})
		}
		c.stop()
		a.over.Set(snap)
		b.over.Set(snap)
		waitsForC(b)
		b.stop()
		r.start(1, snap)
		waitsForC(a)
		waitsForC(b)
		r.carries(1500, flows...) // one packet per millisecond, so this takes longer than Lead and Linger
		r.start(2, snap)
		r.idle(snap)
		r.carries(50, flows...)
		for _, f := range measure(flows...) {
			if f.lost > 0 {
				t.Errorf("change %d: %s lost %d packets", step, f.flow, f.lost)
			}
		}
		if got, direct := a.device(0, 2), snap == off; (got == "up0") != direct {
			t.Errorf("change %d: a sends to c by %s", step, got)
		}
	}
	for _, n := range r.nodes {
		if left := n.leftOver(); left != "" {
			t.Errorf("left over on %s:\n%s", n.name, left)
		}
	}
}

// remotes is a fake Probes that simulates the other nodes. A node without an entry in states does not reply.
type remotes struct {
	mu      sync.Mutex
	states  map[remoteEnd]probe.State
	sent    map[remoteEnd]probe.State
	deliver [model.Tunnels]func(probe.Message)
}

type remoteEnd struct {
	tunnel model.Tunnel
	node   netip.Addr
}

func (r *remotes) Listen(t model.Tunnel, deliver func(probe.Message)) error {
	r.deliver[t] = deliver
	return nil
}

func (r *remotes) Close(t model.Tunnel) { r.deliver[t] = nil }

func (r *remotes) Send(_ context.Context, from probe.Endpoint, messages []probe.Message) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range messages {
		end := remoteEnd{from.Tunnel, m.Peer}
		r.sent[end] = m.State
		if state, replies := r.states[end]; replies && m.Query {
			r.deliver[from.Tunnel](probe.Message{Peer: m.Peer, State: state})
		}
	}
	return nil
}

func (r *remotes) set(t model.Tunnel, node netip.Addr, s probe.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.states[remoteEnd{t, node}] = s
}

// TestFromTunnelToTunnel changes between IPIP and VXLAN. Node b confirms at once, and node c is silent.
func TestFromTunnelToTunnel(t *testing.T) {
	const ipip, vxlan = model.TunnelIPIP, model.TunnelVXLAN4
	b, c := addr("192.0.2.2"), addr("198.51.100.3")
	snapshots := map[model.Tunnel]*model.Snapshot{ipip: cluster(always, never), vxlan: cluster(never, always)}
	snapshots[vxlan].Pools[1].VXLANMode = never
	for name, tt := range map[string]struct {
		from, to  model.Tunnel
		timeout   time.Duration
		old, next probe.State // c's final reports for the old and new tunnel; 0 means no reply
	}{
		"to VXLAN, the agent returns":        {ipip, vxlan, time.Hour, probe.Drained, probe.Active},
		"to IPIP, the agent returns":         {vxlan, ipip, time.Hour, probe.Drained, probe.Active},
		"an older release removes its tunl0": {ipip, vxlan, time.Hour, probe.Absent, 0},
		"the node never replies":             {vxlan, ipip, time.Second, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, others := newNode(t), &remotes{states: map[remoteEnd]probe.State{}, sent: map[remoteEnd]probe.State{}}
				n.configure = func(cfg *Config) { cfg.Probes, cfg.Timeout = others, tt.timeout }
				others.set(tt.from, b, probe.Drained)
				others.set(tt.to, b, probe.Active)
				a := n.start()
				a.tell()
				a.Overlay.Set(snapshots[tt.from])
				a.idle(dataplane.NewOverlay(snapshots[tt.from], "a"), "")
				a.Overlay.Set(snapshots[tt.to])
				if tt.old != 0 {
					a.idle(dataplane.NewOverlay(snapshots[tt.to], "a"), "the tunnel device on c;")
					n.mu.Lock()
					toB, toC := n.routes[prefix("10.1.1.0/26")], n.routes[prefix("10.1.2.0/26")]
					n.mu.Unlock()
					if toB.Device != tt.to.Device() || toC.Device != tt.from.Device() {
						t.Errorf("route to b %+v, to c %+v", toB, toC)
					}
					others.mu.Lock()
					if s := others.sent[remoteEnd{tt.from, c}]; s != probe.Draining {
						t.Errorf("state sent to c for the old tunnel: %d, want Draining", s)
					}
					others.mu.Unlock()
					others.set(tt.from, c, tt.old)
				}
				if tt.next != 0 {
					others.set(tt.to, c, tt.next)
				}
				a.idle(dataplane.NewOverlay(snapshots[tt.to], "a"), "")
				n.check("after the change", snapshots[tt.to])
			})
		})
	}
}

// TestOffAndOnBeforeSync switches VXLAN off and on again before BGP has delivered any route. The
// routes through the tunnel are the only ones, so they must stay although no node replies.
func TestOffAndOnBeforeSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, others := newNode(t), &remotes{states: map[remoteEnd]probe.State{}, sent: map[remoteEnd]probe.State{}}
		n.configure = func(cfg *Config) { cfg.Probes = others }
		on, off := cluster(never, always), cluster(never, never)
		off.Pools[1].VXLANMode = never
		partial := cluster(never, always)
		partial.BlocksKnown, partial.Blocks = false, partial.Blocks[:1]
		a := n.start()
		for _, step := range []struct {
			snap    *model.Snapshot
			waiting string
		}{{on, ""}, {off, "the route table"}, {partial, "the blocks"}, {on, "the tunnel device on"}} {
			a.Overlay.Set(step.snap)
			a.idle(dataplane.NewOverlay(step.snap, "a"), step.waiting)
			n.mu.Lock()
			hop := n.routes[prefix("10.1.2.0/26")]
			n.mu.Unlock()
			if hop.Device != model.TunnelVXLAN4.Device() {
				t.Fatalf("while waiting for %q, the route to c is %+v", step.waiting, hop)
			}
		}
	})
}

// TestNewTunnelAfterRestart starts an agent after VXLAN was switched on. Node c has its device but no address yet.
func TestNewTunnelAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const vxlan = model.TunnelVXLAN4
		b, c := addr("192.0.2.2"), addr("198.51.100.3")
		n, others := newNode(t), &remotes{states: map[remoteEnd]probe.State{}, sent: map[remoteEnd]probe.State{}}
		n.configure = func(cfg *Config) { cfg.Probes, cfg.Restarted = others, true }
		others.set(vxlan, b, probe.Active)
		others.set(vxlan, c, probe.Draining)
		snap := cluster(never, always)
		snap.Pools[1].VXLANMode = never
		a := n.start()
		a.tell()
		a.Overlay.Set(snap)
		a.idle(dataplane.NewOverlay(snap, "a"), "the tunnel device on c;")
		n.mu.Lock()
		toB, toC := n.routes[prefix("10.1.1.0/26")], n.routes[prefix("10.1.2.0/26")]
		n.mu.Unlock()
		if toB.Device != vxlan.Device() || toC.Device == vxlan.Device() {
			t.Errorf("route to b %+v, to c %+v", toB, toC)
		}
		others.set(vxlan, c, probe.Active)
		a.idle(dataplane.NewOverlay(snap, "a"), "")
		n.check("after c has its address", snap)
	})
}

// TestNotActiveWithoutAddress checks that a node does not report Active for a device without an address, which would
// drop incoming packets.
func TestNotActiveWithoutAddress(t *testing.T) {
	const vxlan = model.TunnelVXLAN4
	b, others := addr("192.0.2.2"), &remotes{states: map[remoteEnd]probe.State{}, sent: map[remoteEnd]probe.State{}}
	o, err := New(Config{Log: slog.New(slog.DiscardHandler), Node: "a", Routes: struct{ Routes }{}, Devices: struct{ Devices }{},
		Addresses: func([]model.Tunnel) {}, Guard: func(_, _ model.EncapGuard) {}, Probes: others})
	if err != nil {
		t.Fatal(err)
	}
	want := dataplane.NewOverlay(cluster(never, always), "a")
	for address, state := range map[netip.Addr]probe.State{{}: probe.Draining, addr("10.1.0.1"): probe.Active} {
		o.now.devices.own[vxlan] = address
		o.now.handshakes[vxlan] = handshake{open: true, wanted: true, greeted: true, replies: map[netip.Addr]bool{b: true}}
		o.send(t.Context(), want, true)
		if got := others.sent[remoteEnd{vxlan, b}]; got != state {
			t.Errorf("with the address %s the node reports state %d, want %d", address, got, state)
		}
	}
}

// TestIPIPProbes needs no ipip module: both the probe and the ICMP error come from raw sockets
// and the IP layer.
func TestIPIPProbes(t *testing.T) {
	t.Parallel()
	r := newRacks(t, 0)
	a, c := prefix(r.own[0][0]).Addr(), prefix(r.own[2][0]).Addr()
	var probers [3]probe.Prober
	received := [3]chan probe.Message{0: make(chan probe.Message, 100), 2: make(chan probe.Message, 100)}
	listen := func(i int) {
		r.nodes[i].run(func() error { return probers[i].Listen(model.TunnelIPIP, func(m probe.Message) { received[i] <- m }) })
		t.Cleanup(func() { probers[i].Close(model.TunnelIPIP) })
	}
	query := func(at int, want probe.Message) {
		t.Helper()
		r.nodes[0].run(func() error {
			return probers[0].Send(t.Context(), probe.Endpoint{Tunnel: model.TunnelIPIP, Local: a}, []probe.Message{{Peer: c, State: probe.Drained, Query: true}})
		})
		select {
		case got := <-received[at]:
			if got != want {
				t.Errorf("received %+v, want %+v", got, want)
			}
		case <-time.After(time.Minute):
			t.Fatalf("did not receive %+v", want)
		}
	}
	listen(0)
	query(0, probe.Message{Peer: c, State: probe.Absent})
	listen(2)
	query(2, probe.Message{Peer: a, State: probe.Drained, Query: true})
}
