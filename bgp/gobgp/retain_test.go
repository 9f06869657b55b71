package gobgp

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

const keptRoute, staleRoute = "192.0.2.0/24", "198.51.100.0/24"

// crashAndRefuse kills the router and closes the node's next two connections, like a daemon that is not configured yet.
func (r *router) crashAndRefuse() {
	r.l.t.Helper()
	r.crash()
	tries, stop := r.refuse(179)
	defer stop()
	r.l.eventually("two connections", func() bool { return len(tries) >= 2 })
}

// returnsWithFewer restarts the router without staleRoute, and checks that no other route was ever removed.
func returnsWithFewer(l *lab, r *router) {
	r.start(keptRoute)
	l.eventually("the stale route is removed", func() bool { return l.routes.via(staleRoute) == nil })
	if lost := fmt.Sprint(l.routes.lost()); lost != "["+staleRoute+"]" {
		l.t.Errorf("removed %s", lost)
	}
}

// TestFailedConnectionInRestart checks that a restarting peer's routes survive failed connections (RFC 4724,
// section 4.2). They are removed when the peer returns without them, is deleted, or gets another filter.
func TestFailedConnectionInRestart(t *testing.T) {
	removed := func(l *lab) {
		l.set()
		l.eventually("its routes are removed", func() bool { return l.routes.len() == 0 })
	}
	for name, end := range map[string]func(*lab, *router){
		"it returns":    returnsWithFewer,
		"it is deleted": func(l *lab, _ *router) { l.want.Peers = nil; removed(l) },
		"it is filtered": func(l *lab, _ *router) {
			l.want.Filters = []model.BGPFilter{{Name: "f", ImportV4: []model.FilterRule{{}}}}
			removed(l)
		},
	} {
		runSimulated(t, name, func(t *testing.T, l *lab) {
			r := l.router(65001, func(p *bgp.Peer) { p.Filters = "f" })
			l.want.Filters = []model.BGPFilter{{Name: "f"}}
			l.start()
			r.start(keptRoute, staleRoute)
			l.eventually("its routes", func() bool { return l.routes.len() == 2 && l.routes.syncs() == 1 })
			r.crashAndRefuse()
			if lost := l.routes.lost(); len(lost) > 0 {
				t.Fatalf("removed %v", lost)
			}
			end(l, r)
		})
	}
}

// shortSession accepts one connection, establishes the session and ends it with a Cease of the given subcode.
func (r *router) shortSession(subcode byte) {
	t := r.l.t
	t.Helper()
	flaps := r.l.status(r.addr).Flaps
	ln := r.listen(179)
	timeout := time.AfterFunc(time.Minute, func() { ln.Close() })
	defer timeout.Stop()
	c, err := ln.Accept()
	ln.Close()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	caps := []byte{1, 4, 0, 1, 0, 1, 64, 6, 0x8f, 0xff, 0, 1, 1, 0x80} // IPv4 unicast; graceful restart with the R and F bits
	open := append([]byte{4, byte(r.asn >> 8), byte(r.asn), 0, 90}, r.addr.AsSlice()...)
	open = append(append(open, byte(len(caps)+2), 2, byte(len(caps))), caps...)
	if _, err := c.Write(slices.Concat(message(msgOpen, open), message(msgKeepalive, nil), message(3, []byte{6, subcode}))); err != nil {
		t.Fatal(err)
	}
	r.l.eventually("the session ends", func() bool { return r.l.status(r.addr).Flaps > flaps })
}

// TestCollisionInRestart checks that a restarting peer's routes survive a session that is closed by a connection
// collision. They are removed when a session is closed with another NOTIFICATION.
func TestCollisionInRestart(t *testing.T) { simulate(t, testCollisionInRestart) }

func testCollisionInRestart(t *testing.T, l *lab) {
	r := l.router(65001)
	l.start()
	r.restartTime = time.Hour
	r.start(keptRoute)
	l.eventually("its route", func() bool { return l.routes.len() == 1 && l.routes.syncs() == 1 })
	r.crash()
	l.eventually("the session is down", func() bool { return l.status(r.addr).Flaps == 1 })
	for range 2 { // GoBGP holds the route before the first collision, and the agent before the second
		r.shortSession(7)
	}
	tries, stop := r.refuse(179)
	l.eventually("the next connection", func() bool { return len(tries) > 0 })
	stop()
	if lost := l.routes.lost(); len(lost) > 0 {
		t.Fatalf("removed %v", lost)
	}
	r.shortSession(2)
	l.eventually("its route is removed", func() bool { return l.routes.len() == 0 })
}

func TestRetainedRoutesExpire(t *testing.T) { simulate(t, testRetainedRoutesExpire) }

func testRetainedRoutesExpire(t *testing.T, l *lab) {
	r := l.router(65001)
	l.start()
	r.start(staleRoute)
	l.eventually("its route", func() bool { return l.routes.len() == 1 && l.routes.syncs() == 1 })
	expiry := time.Now().Add(r.restartTime)
	r.crashAndRefuse()
	time.Sleep(time.Until(expiry) - time.Second)
	if l.routes.len() != 1 {
		t.Error("its route was removed before the restart time had expired")
	}
	l.within(5*time.Second, "its route is removed", func() bool { return l.routes.len() == 0 })
}

// TestPeersAbsentAtRestart checks that a restarted speaker retains the routes through a mesh peer that reconnects late,
// but not the routes through a router.
func TestPeersAbsentAtRestart(t *testing.T) { simulate(t, testPeersAbsentAtRestart) }

func testPeersAbsentAtRestart(t *testing.T, l *lab) {
	node, tor := l.router(ownASN, func(p *bgp.Peer) { p.Mesh = true }), l.router(65001)
	quick := defaultPace
	quick.gate, quick.window = time.Second, time.Second
	l.startPaced(quick)
	node.start(keptRoute, staleRoute)
	tor.start("203.0.113.0/24")
	l.eventually("routes", func() bool { return l.routes.len() == 3 && l.routes.syncs() == 1 })
	node.crash()
	tor.crash()
	l.kill()
	l.eventually("in sync again", func() bool { return l.routes.syncs() == 2 })
	if lost := fmt.Sprint(l.routes.lost()); lost != "[203.0.113.0/24]" {
		t.Fatalf("removed %s", lost)
	}
	l.routes.mu.Lock()
	l.routes.deleted = nil
	l.routes.mu.Unlock()
	returnsWithFewer(l, node)
}

// TestEndOfRIBOfEachFamily checks that a session with two families is complete only after the second End-of-RIB.
func TestEndOfRIBOfEachFamily(t *testing.T) {
	t.Parallel()
	log := slog.New(slog.DiscardHandler)
	peer := netip.MustParseAddr("fe80::1%eth1")
	l := &life{
		r: New(Config{Log: log}), log: log, loop: (&reconcile.Loop{Log: log}).Init(),
		sessions: map[netip.Addr]*session{}, linkLocal: map[netip.Addr]linkLocalPeer{peer: {hasRoutes: true}},
	}
	l.takePeer(&api.Peer{State: &api.PeerState{NeighborAddress: peer.String(), SessionState: api.PeerState_ESTABLISHED}})
	for _, v6 := range []bool{false, true} {
		l.takeEOR(&api.Path{NeighborIp: "fe80::1", Family: familyOf(v6)})
		if got := l.peerSettled(peer, time.Now()); got != v6 {
			t.Errorf("after End-of-RIB of %s: complete is %t", familyOf(v6), got)
		}
	}
}
