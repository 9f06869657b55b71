package overlay

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/felix/routing/tunnel/probe"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func (n *node) kernelRoutes() (routes []model.Route, _ error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for p, hop := range n.routes {
		routes = append(routes, model.Route{Prefix: p, NextHops: []model.NextHop{hop}})
	}
	return routes, nil
}

func (n *node) routeTo(p netip.Prefix) model.NextHop {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.routes[p]
}

// TestResumeBehindRouter restarts the agent while VXLAN is switched on and node c is not ready. The route to c leads to
// a router, so only its block identifies c. The agent reads the blocks after its first snapshot.
func TestResumeBehindRouter(t *testing.T) {
	const vxlan = model.TunnelVXLAN4
	b, c, blockOfC, router := addr("192.0.2.2"), addr("198.51.100.3"), prefix("10.1.2.0/26"), model.NextHop{Addr: addr("192.0.2.254")}
	for name, tt := range map[string]struct {
		inherited bool
		state     probe.State // 0 means no reply
		delay     time.Duration
	}{
		"inherited device":        {true, probe.Draining, 0},
		"slow datastore":          {true, probe.Draining, absentFor + time.Second},
		"new device, c is silent": {false, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, others := newNode(t), &remotes{states: map[remoteEnd]probe.State{}, sent: map[remoteEnd]probe.State{}}
				restarted := false
				n.configure = func(cfg *Config) { cfg.Probes, cfg.Restarted, cfg.KernelRoutes = others, restarted, n.kernelRoutes }
				for p := range n.learned {
					n.learned[p] = router
				}
				others.set(vxlan, b, probe.Active)
				others.set(vxlan, c, tt.state)
				after := cluster(never, always)
				after.Pools[1].VXLANMode = never
				partial := *after
				partial.Blocks, partial.BlocksKnown = nil, false
				a := n.start()
				apply := func(snap *model.Snapshot) {
					a.Overlay.Set(snap)
					a.idle(dataplane.NewOverlay(snap, "a"), "the tunnel device on c;")
				}
				a.tell()
				if apply(cluster(never, never)); tt.inherited {
					apply(after)
				}
				a.stop()
				restarted = true
				a = n.start()
				apply(&partial)
				due := time.Now().Add(tt.delay)
				sandbox.Until(t, "passes without the blocks", func() bool { a.loop.Poke(); return time.Now().After(due) })
				if apply(after); n.routeTo(blockOfC) != router {
					t.Fatalf("the route to c is %+v before c has confirmed", n.routeTo(blockOfC))
				}
				others.set(vxlan, c, probe.Active)
				sandbox.Until(t, "the route to c uses the tunnel", func() bool { return n.routeTo(blockOfC).Device == vxlan.Device() })
			})
		})
	}
}

// TestInheritedDevice restarts the agent twice while node c is not ready: before any route to c has used the new VXLAN
// device, and afterwards. The routes to c must keep their path both times.
func TestInheritedDevice(t *testing.T) {
	const vxlan = model.TunnelVXLAN4
	b, c, blockOfC := addr("192.0.2.2"), addr("198.51.100.3"), prefix("10.1.2.0/26")
	for name, tt := range map[string]struct {
		ipip  model.EncapMode
		state probe.State // 0 means no reply
	}{
		"c has no tunnel address":            {never, probe.Draining},
		"c has no tunnel address, from IPIP": {always, probe.Draining},
		"c is silent":                        {never, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, others := newNode(t), &remotes{states: map[remoteEnd]probe.State{}, sent: map[remoteEnd]probe.State{}}
				restarted := false
				n.configure = func(cfg *Config) { cfg.Probes, cfg.Restarted, cfg.KernelRoutes = others, restarted, n.kernelRoutes }
				before, after := cluster(tt.ipip, never), cluster(never, always)
				after.Pools[1].VXLANMode = never
				want := dataplane.NewOverlay(after, "a")
				others.set(vxlan, b, probe.Active)
				others.set(vxlan, c, tt.state)
				others.set(model.TunnelIPIP, b, probe.Drained)
				a := n.start()
				a.tell()
				a.Overlay.Set(before)
				a.idle(dataplane.NewOverlay(before, "a"), "")
				old := n.routeTo(blockOfC)
				a.Overlay.Set(after)
				a.idle(want, "the tunnel device on c;")
				restart := func() {
					a.stop()
					restarted = true
					a = n.start()
					a.Overlay.Set(after)
				}

				restart()
				if tt.state == 0 {
					a.idle(want, "the other nodes' devices")
				} else {
					a.idle(want, "the tunnel device on c;")
				}
				a.tell()
				if got := n.routeTo(blockOfC); got != old {
					t.Fatalf("BGP's route to c is %+v, want %+v", got, old)
				}
				a.idle(want, "the tunnel device on c;")
				if got := n.routeTo(blockOfC); got != old {
					t.Fatalf("the route to c is %+v, want %+v", got, old)
				}
				others.set(vxlan, c, probe.Active)
				others.set(model.TunnelIPIP, c, probe.Drained)
				a.idle(want, "")
				n.check("after c has confirmed", after)

				others.set(vxlan, c, probe.Draining) // as a restarted agent reports until IPAM has its address
				restart()
				a.idle(want, "")
				a.tell()
				n.check("after a restart with the tunnel in use", after)
			})
		})
	}
}

// TestKernelRoutes reads real routes. Only c has a route that bypasses the tunnel; its gateways are routers.
func TestKernelRoutes(t *testing.T) {
	t.Parallel()
	ns := newNetNS(t)
	for _, command := range []string{
		"link add up0 up type veth peer name far0", "link set far0 up", "addr add 192.0.2.1/24 dev up0",
		"link add vxlan.calico up type vxlan id 4096 dstport 4789",
		"route add 10.1.1.0/26 via 10.1.1.1 dev vxlan.calico onlink proto 82",
		"route add 10.1.2.0/26 proto 82 nexthop via 192.0.2.253 nexthop via 192.0.2.254",
		"route add 10.1.2.9 via 10.1.2.1 dev vxlan.calico onlink proto static",
	} {
		ns.ip(command)
	}
	var routes []model.Route
	ns.run(func() (err error) { routes, err = KernelRoutes(route.DefaultProtocol); return err })
	snap := cluster(never, always)
	got := unmovedNodes(routes, dataplane.NewOverlay(snap, "a"), dataplane.PreviousOverlay(snap, "a", tunnels{}))
	if len(routes) != 2 || len(got) != 1 || !got[addr("198.51.100.3")] {
		t.Errorf("unmoved nodes %v of the routes %+v, want only c", got, routes)
	}
}

// TestAddressChangedBeforeStart starts an agent after a peer's tunnel address has changed. The old neighbour must stay
// until no route uses it.
func TestAddressChangedBeforeStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, before, after := newNode(t), cluster(never, always), cluster(never, always)
		after.Nodes[2].Tunnels[model.TunnelVXLAN4].Addr = addr("10.1.2.7")
		for _, snap := range []*model.Snapshot{before, after} {
			a := n.start()
			a.Overlay.Set(snap)
			want := dataplane.NewOverlay(snap, "a")
			a.idle(want, "")
			a.tell()
			sandbox.Until(t, "the old peers are removed", func() bool {
				n.mu.Lock()
				defer n.mu.Unlock()
				return len(n.devices[model.TunnelVXLAN4]) == 2
			})
			a.idle(want, "")
			n.check("after the start", snap)
			a.stop()
		}
	})
}
