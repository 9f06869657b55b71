package gobgp

import (
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	wire "github.com/causeway-net/causeway/test/bgpwire"
)

// fakeRouter is the router of a simulated lab. It is passive, speaks IPv4 unicast, and is a strict receiving speaker of
// graceful restart (RFC 4724, section 4.2).
type fakeRouter struct {
	router *router
	// latency differs among the routers, so that they do not return at the same instant.
	latency time.Duration

	mu       sync.Mutex
	listener net.Listener
	conn     *pipeEnd        // of the current session
	static   []string        // the routes that it advertises
	stale    map[string]bool // has a key for each route from the node
	expiry   *time.Timer     // of the stale routes
	events   *testLog
}

func newFakeRouter(r *router) *fakeRouter {
	return &fakeRouter{router: r, latency: time.Duration(r.l.links) * 200 * time.Millisecond, stale: map[string]bool{}, events: &testLog{}}
}

func (f *fakeRouter) start(static []string) {
	r := f.router
	capabilities := [][]byte{wire.IPv4Unicast, wire.FourOctetAS(r.asn)}
	if seconds := int(r.restartTime.Seconds()); seconds > 0 {
		capabilities = append(capabilities, wire.Capability(64, byte(seconds>>8), byte(seconds), 0, 1, 1, 0))
	}
	open := wire.Open(int(r.asn), 90, r.addr, capabilities...)
	ln := r.listen(179)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.listener = ln
	f.static = static
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go f.serve(c.(*pipeEnd), open)
		}
	}()
}

// crash closes the listener and the session, and forgets all routes.
func (f *fakeRouter) crash() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.listener.Close()
	if f.conn != nil {
		f.conn.Close()
		f.conn = nil
	}
	clear(f.stale)
}

// silence makes the router unreachable. The node does not see the session end.
func (f *fakeRouter) silence() {
	f.mu.Lock()
	f.conn.hold(true)
	f.mu.Unlock()
	f.crash()
}

func (f *fakeRouter) serve(c *pipeEnd, open []byte) {
	defer c.Close()
	_, _ = c.Write(open)
	var restart *packet.CapGracefulRestart
	established := false
	for {
		raw, err := wire.Read(c)
		if err != nil {
			f.end(c, restart)
			return
		}
		m, err := packet.ParseBGPMessage(raw)
		if err != nil {
			f.router.l.t.Errorf("router %s: %v", f.router.name, err)
			return
		}
		switch body := m.Body.(type) {
		case *packet.BGPOpen:
			restart = restartCapability(body)
			_, _ = c.Write(wire.Message(wire.TypeKeepalive))
		case *packet.BGPKeepAlive:
			if established {
				_, _ = c.Write(raw) // so that the node's hold timer does not expire
			} else {
				f.establish(c, restart)
			}
			established = true
		case *packet.BGPUpdate:
			f.receive(body)
		case *packet.BGPNotification:
			f.end(c, nil)
			return
		}
	}
}

func restartCapability(open *packet.BGPOpen) *packet.CapGracefulRestart {
	for _, parameter := range open.OptParams {
		for _, c := range parameter.(*packet.OptionParameterCapability).Capability {
			if restart, ok := c.(*packet.CapGracefulRestart); ok {
				return restart
			}
		}
	}
	return nil
}

// establish deletes the stale routes unless the node has set the F bit. Then it sends the routes and End-of-RIB.
func (f *fakeRouter) establish(c *pipeEnd, restart *packet.CapGracefulRestart) {
	const forwardingState = 0x80
	f.mu.Lock()
	defer f.mu.Unlock()
	f.conn = c
	if f.expiry != nil {
		f.expiry.Stop()
	}
	if restart == nil || len(restart.Tuples) == 0 || restart.Tuples[0].Flags&forwardingState == 0 {
		f.deleteStale("no F bit")
	}
	for _, prefix := range f.static {
		f.advertise(prefix)
	}
	if f.router.restartTime > 0 {
		f.send(packet.NewEndOfRib(packet.RF_IPv4_UC))
	}
}

// end handles the end of a connection. restart is nil if the end is not graceful.
func (f *fakeRouter) end(c *pipeEnd, restart *packet.CapGracefulRestart) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.conn != c {
		return
	}
	f.conn = nil
	f.deleteStale("second restart")
	for prefix := range f.stale {
		f.stale[prefix] = true
	}
	if restart == nil {
		f.deleteStale("session closed")
		return
	}
	f.expiry = time.AfterFunc(time.Duration(restart.Time)*time.Second, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.deleteStale("restart time expired")
	})
}

func (f *fakeRouter) receive(u *packet.BGPUpdate) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if endOfRIB, _ := u.IsEndOfRib(); endOfRIB {
		f.deleteStale("End-of-RIB")
	}
	for _, n := range u.WithdrawnRoutes {
		f.delete(n.String(), "withdrawn")
	}
	for _, n := range u.NLRI {
		if _, known := f.stale[n.String()]; !known {
			fmt.Fprintf(f.events, "%s set\n", n)
		}
		f.stale[n.String()] = false
	}
}

// replace withdraws one static route and advertises another.
func (f *fakeRouter) replace(withdraw, advertise string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, _ = f.conn.Write(wire.Update(wire.Prefix(netip.MustParsePrefix(withdraw)), nil, nil))
	f.advertise(advertise)
}

// keepStale gives the router routes of an earlier speaker on the node.
func (f *fakeRouter) keepStale(prefixes ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, prefix := range prefixes {
		f.stale[prefix] = true
	}
}

func (f *fakeRouter) has(prefix string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, ok := f.stale[prefix]
	return ok
}

// monitor is router.monitor.
func (f *fakeRouter) monitor() *testLog {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.events = &testLog{}
	return f.events
}

// The caller of the following methods must hold f.mu.

func (f *fakeRouter) deleteStale(reason string) {
	for prefix, stale := range f.stale {
		if stale {
			f.delete(prefix, reason)
		}
	}
}

func (f *fakeRouter) delete(prefix, reason string) {
	if _, known := f.stale[prefix]; known {
		fmt.Fprintf(f.events, "%s deleted: %s\n", prefix, reason)
	}
	delete(f.stale, prefix)
}

func (f *fakeRouter) advertise(prefix string) {
	internal := f.router.asn == ownASN
	r := wireRoute{prefix: netip.MustParsePrefix(prefix), hop: f.router.addr, localPref: 100}
	if !internal {
		r.path = []uint32{f.router.asn}
	}
	f.send(r.update(internal))
}

func (f *fakeRouter) send(m *packet.BGPMessage) {
	raw, err := m.Serialize()
	if err != nil {
		f.router.l.t.Errorf("router %s: %v", f.router.name, err)
	}
	_, _ = f.conn.Write(raw)
}
