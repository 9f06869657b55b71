package gobgp

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp"
)

// TestMaxPrefix checks that a peer that exceeds its prefix limit is held back and loses its routes, and that other
// peers are not affected.
func TestMaxPrefix(t *testing.T) { simulate(t, testMaxPrefix) }

func testMaxPrefix(t *testing.T, l *lab) {
	table := func(first byte, n int) (out []wireRoute) {
		for i := range n {
			out = append(out, wireRoute{prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{20, first, byte(i >> 8), byte(i)}), 32), path: []uint32{65001}, hop: netip.MustParseAddr("192.0.2.9")})
		}
		return out
	}
	const limit = 500
	over, full := l.fakePeer(65001, false, table(1, limit+1)), l.fakePeer(65001, false, table(2, limit))
	l.peer(over.addr).MaxPrefixes, l.peer(full.addr).MaxPrefixes = limit, limit
	l.start()
	l.eventually("the peer over the limit is held back", func() bool { return l.status(over.addr).State == "HeldBack" })
	s := l.status(over.addr)
	if wait := time.Until(s.HeldBack); !strings.Contains(s.HeldReason, "more than 500 routes") || wait > firstMaxPrefixHold || wait < firstMaxPrefixHold/2 || s.Deaths > 0 {
		t.Errorf("%+v", s)
	}
	l.eventually("only the other peer's routes remain", func() bool { return l.routes.len() == limit })
	if l.status(full.addr).State != "Established" || !full.firstSessionUp() {
		t.Errorf("the other session: %+v", l.status(full.addr))
	}
	// Removing the peer and adding it again releases it immediately.
	peers := l.want.Peers
	l.want.Peers = peers[1:]
	l.set()
	l.eventually("the peer's record is deleted", func() bool {
		l.node.mu.Lock()
		defer l.node.mu.Unlock()
		return len(l.node.suspects) == 0
	})
	over.setInitial(table(1, limit))
	l.want.Peers = peers
	l.set()
	l.eventually("both tables", func() bool { return l.routes.len() == 2*limit })
}

func TestRaisedLimitReleasesPeer(t *testing.T) { simulate(t, testRaisedLimitReleasesPeer) }

func testRaisedLimitReleasesPeer(t *testing.T, l *lab) {
	r := l.router(65001, func(p *bgp.Peer) { p.MaxPrefixes = 1 })
	l.start()
	r.start(keptRoute, staleRoute, "203.0.113.0/24")
	for _, limit := range []uint32{1, 2} {
		l.peer(r.addr).MaxPrefixes = limit
		l.set()
		l.eventually("held back", func() bool { return strings.Contains(l.status(r.addr).HeldReason, fmt.Sprint("more than ", limit)) })
	}
	l.peer(r.addr).MaxPrefixes = 0
	l.set()
	l.eventually("routes", func() bool { return l.status(r.addr).State == "Established" && l.routes.len() == 3 })
}

func TestMaxPrefixBackoff(t *testing.T) {
	s, a, now := suspects{}, netip.MustParseAddr("192.0.2.1"), time.Now()
	for _, want := range []time.Duration{5 * time.Minute, 10 * time.Minute, 20 * time.Minute, 40 * time.Minute, time.Hour, time.Hour} {
		until := s.holdForMaxPrefix(a, now, 1)
		if until.Sub(now) != want {
			t.Errorf("held back for %v, want %v", until.Sub(now), want)
		}
		if _, _, held := s.held(a, until.Add(-1)); !held || !s.last(a, until) {
			t.Error("the peer is not held back, or is not released afterwards")
		}
		s.admit(a, until)
		now = until.Add(time.Minute)
	}
}
