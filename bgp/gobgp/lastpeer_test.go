package gobgp

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp"
)

func TestReleaseLast(t *testing.T) {
	peer := func(addr string) bgp.Peer { return bgp.Peer{Addr: netip.MustParseAddr(addr)} }
	tor1, tor2, tor6, node1, node2, pod := peer("10.0.0.1"), peer("10.0.0.2"), peer("fd00::1"), peer("10.0.0.11"), peer("10.0.0.12"), peer("10.244.0.1")
	node1.Mesh, node2.Mesh, pod.Workload = true, true, "lab/router"
	type peers = []bgp.Peer
	for name, c := range map[string]struct{ crashed, working, down, want peers }{
		"the only peer":              {crashed: peers{tor1}, want: peers{tor1}},
		"the other router works":     {crashed: peers{tor1}, working: peers{tor2}},
		"the other router is down":   {crashed: peers{tor1}, down: peers{tor2}, want: peers{tor1}},
		"both routers":               {crashed: peers{tor1, tor2}, want: peers{tor1, tor2}},
		"only another family works":  {crashed: peers{tor1}, working: peers{tor6}, want: peers{tor1}},
		"only nodes and a pod work":  {crashed: peers{tor1}, working: peers{node1, pod}, want: peers{tor1}},
		"a node beside another node": {crashed: peers{node1}, working: peers{node2}},
		"a pod":                      {crashed: peers{pod}},
	} {
		s, now := suspects{}, time.Now()
		for _, p := range slices.Concat(c.crashed, c.crashed) {
			s.convict(p.Addr, now, "panic")
		}
		s.releaseLast(slices.Concat(c.crashed, c.working, c.down), func(p bgp.Peer) bool { return slices.Contains(c.working, p) }, now)
		for _, p := range c.crashed {
			if _, _, held := s.held(p.Addr, now); held == slices.Contains(c.want, p) {
				t.Errorf("%s: %s is held back: %t", name, p.Addr, held)
			}
		}
	}
	s, now := suspects{}, time.Now()
	s.convict(tor1.Addr, now, "panic")
	s.holdForMaxPrefix(tor1.Addr, now, 10)
	if got := s.releaseLast(peers{tor1}, func(bgp.Peer) bool { return false }, now); got != nil {
		t.Errorf("released %v, which exceeded its prefix limit", got)
	}
}

// TestAllPeersKill has two routers that both crash the speaker, as one route through both would. The node keeps its
// routes, and recovers without a hold when the cause is gone.
func TestAllPeersKill(t *testing.T) { simulate(t, testAllPeersKill) }

func testAllPeersKill(t *testing.T, l *lab) {
	routers := []*router{l.router(65001), l.router(65002)}
	l.start()
	var peers []*evil
	for _, r := range routers {
		peers = append(peers, r.evil())
	}
	l.eventually("the route", func() bool { return len(l.routes.via("198.18.0.0/24")) == 2 && l.routes.syncs() == 1 })
	for _, e := range peers {
		e.turn()
	}
	l.within(2*time.Minute, "two crashes by each peer", func() bool {
		a, b := l.status(routers[0].addr), l.status(routers[1].addr)
		return min(a.Deaths, b.Deaths) >= 2 || max(a.Deaths, b.Deaths) >= 4
	})
	for _, e := range peers {
		e.bad.Store(false)
	}
	l.eventually("a session", func() bool { s := l.node.Status(); return s.Synced && len(l.node.Established()) > 0 })
	if lost := l.routes.lost(); len(lost) > 0 {
		t.Errorf("the node dropped %v", lost)
	}
}
