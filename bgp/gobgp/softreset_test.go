package gobgp

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestFilterChanges changes the filters of a ToR with a large table and of a route reflector. Newly rejected routes
// must be withdrawn and newly accepted ones advertised, without a session reset. The reflector's export filter must not
// affect the other iBGP peer.
func TestFilterChanges(t *testing.T) { simulate(t, testFilterChanges) }

func testFilterChanges(t *testing.T, l *lab) {
	const routes, changes = 4000, 6
	table := make([]wireRoute, routes)
	for i := range table {
		table[i] = wireRoute{prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{20, byte(i >> 16), byte(i >> 8), byte(i)}), 32), path: []uint32{65001}, hop: netip.MustParseAddr("192.0.2.9")}
	}
	tor, reflector, other := l.fakePeer(65001, false, table), l.fakePeer(ownASN, false, nil), l.fakePeer(ownASN, false, nil)
	l.start()
	count := func(x *fakePeer) int { x.mu.Lock(); defer x.mu.Unlock(); return len(x.received) }
	l.eventually("the table is everywhere", func() bool { return l.routes.len() == routes && count(reflector) == routes && count(other) == routes })
	low := netip.MustParsePrefix("20.0.0.0/22") // contains 1024 of the routes
	for i := range changes {
		f := model.BGPFilter{Name: "f"}
		in, out := routes, routes
		switch i % 3 {
		case 0:
			f.ImportV4, in, out = []model.FilterRule{{CIDR: low, Match: model.FilterIn}}, routes-1024, routes-1024
		case 1:
			f.ExportV4, out = []model.FilterRule{{CIDR: low, Match: model.FilterNotIn}}, 1024
		}
		l.want.Filters = []model.BGPFilter{f}
		l.peer(tor.addr).Filters, l.peer(reflector.addr).Filters = "f", "f"
		l.set()
		l.eventually(fmt.Sprintf("change %d: %d routes here, %d at the reflector, %d at the other", i, in, out, in), func() bool {
			return l.routes.len() == in && count(reflector) == out && count(other) == in
		})
	}
	for _, x := range []*fakePeer{tor, reflector, other} {
		if !x.firstSessionUp() {
			t.Errorf("the session with %s went down", x.addr)
		}
	}
}

// TestMissingFilter checks that a missing filter rejects all routes until it is created. Removing the filter together
// with its peer must not leak routes to that peer.
func TestMissingFilter(t *testing.T) { simulate(t, testMissingFilter) }

func testMissingFilter(t *testing.T, l *lab) {
	initial := []wireRoute{{prefix: netip.MustParsePrefix("192.0.2.0/24"), path: []uint32{65001}, hop: netip.MustParseAddr("198.51.100.9")}}
	tor := l.fakePeer(65001, false, initial)
	own := netip.MustParsePrefix("10.244.1.0/26")
	l.advertise(own.String())
	l.peer(tor.addr).Filters = "later"
	l.start()
	l.eventually("the route is received", func() bool { return l.status(tor.addr).Received == 1 })
	if _, ok := tor.has(own); ok || l.routes.len() > 0 {
		t.Errorf("a missing filter lets routes pass: %v here, %v there", l.routes, ok)
	}
	l.want.Filters = []model.BGPFilter{{Name: "later", ExportV4: []model.FilterRule{{Accept: true}}}}
	l.set()
	l.eventually("both routes pass", func() bool { _, ok := tor.has(own); return ok && l.routes.len() == 1 })
	l.want.Filters = []model.BGPFilter{{Name: "later", ExportV4: []model.FilterRule{{}}}}
	l.set()
	l.eventually("our route is withdrawn", func() bool { _, ok := tor.has(own); return !ok && l.routes.len() == 1 })
	l.want.Filters, l.want.Peers = nil, []bgp.Peer{}
	l.set()
	l.eventually("the session ends", func() bool { return !tor.firstSessionUp() })
	if _, ok := tor.has(own); ok {
		t.Error("the route was advertised while the peer was being removed")
	}
}

// TestRandomFiltersUnderFlaps repeatedly changes the filters of two ToRs with the same prefixes, and of a route
// reflector, while routes flap. After each change all routes must match the model. No peer supports route refresh
// (RFC 2918).
func TestRandomFiltersUnderFlaps(t *testing.T) {
	runSimulated(t, "IPv4", func(t *testing.T, l *lab) { flapWalk(t, l, false) })
	runSimulated(t, "IPv6", func(t *testing.T, l *lab) { flapWalk(t, l, true) })
}

// TestRandomFiltersUnderFlaps_Slow uses the speaker process, whose timers also fire while it works.
func TestRandomFiltersUnderFlaps_Slow(t *testing.T) {
	t.Parallel()
	flapWalk(t, newLab(t), false)
}

// flapModel is the lab of flapWalk, with the state from which the expected routes are computed.
type flapModel struct {
	*lab
	tors      [2]*fakePeer
	reflector *fakePeer
	prefixes  []netip.Prefix
	inside    netip.Prefix        // the range that is advertised to the reflector without a filter
	down      [2]map[int]struct{} // for each ToR, the indexes in prefixes that it has withdrawn
	routes    [2][]wireRoute      // the routes of each ToR
}

func newFlapModel(l *lab, v6 bool) *flapModel {
	w := &flapModel{lab: l, inside: netip.MustParsePrefix("20.0.0.0/17")}
	hops := [2]string{"192.0.2.1", "192.0.2.2"}
	if v6 {
		w.inside, hops = netip.MustParsePrefix("2001:db8::/33"), [2]string{"2001:db8:ffff::1", "2001:db8:ffff::2"}
	}
	for i := range 200 {
		a := netip.AddrFrom4([4]byte{20, 0, byte(i)})
		if v6 {
			a = netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, byte(i)})
		}
		w.prefixes = append(w.prefixes, netip.PrefixFrom(a, w.inside.Bits()+7))
	}
	for i, hop := range hops {
		w.down[i] = map[int]struct{}{}
		for _, p := range w.prefixes {
			w.routes[i] = append(w.routes[i], wireRoute{prefix: p, path: []uint32{65001 + uint32(i)}, hop: netip.MustParseAddr(hop)})
		}
		w.tors[i] = w.fakePeer(65001+uint32(i), v6, w.routes[i])
	}
	w.reflector = w.fakePeer(ownASN, v6, nil)
	w.want.Exchange = &bgp.Exchange{Inside: []netip.Prefix{w.inside}}
	for i, x := range []*fakePeer{w.tors[0], w.tors[1], w.reflector} {
		w.peer(x.addr).Filters = string(rune('a' + i))
	}
	return w
}

// rules returns random rules for one filter: no rules, reject all, or reject or accept a range.
func (w *flapModel) rules(r *rand.Rand) []model.FilterRule {
	bits := w.inside.Bits() + r.IntN(6)
	cidr := netip.PrefixFrom(w.prefixes[r.IntN(len(w.prefixes))].Addr(), bits).Masked()
	some := model.FilterRule{CIDR: cidr, Match: []model.FilterMatch{model.FilterIn, model.FilterNotIn}[r.IntN(2)], Accept: r.IntN(2) == 0}
	if some.Accept && r.IntN(2) == 0 {
		some.Operations = []model.FilterOperation{{AddCommunity: "1:1"}}
	}
	return [][]model.FilterRule{nil, {{}}, {some}, {some, {}}, {some, {Accept: true}}}[r.IntN(5)]
}

// flap makes a random ToR withdraw some prefixes and advertise some withdrawn ones again.
func (w *flapModel) flap(r *rand.Rand) {
	i := r.IntN(2)
	var withdraw, advertise []wireRoute
	for range 20 {
		at := r.IntN(len(w.prefixes))
		if _, down := w.down[i][at]; down {
			delete(w.down[i], at)
			advertise = append(advertise, w.routes[i][at])
		} else if !slices.ContainsFunc(advertise, func(x wireRoute) bool { return x.prefix == w.prefixes[at] }) {
			w.down[i][at] = struct{}{}
			withdraw = append(withdraw, w.routes[i][at])
		}
	}
	w.tors[i].flap(withdraw, advertise)
}

// mismatches returns the differences between the actual routes and the model.
func (w *flapModel) mismatches() (out []string) {
	for i, p := range w.prefixes {
		var hops []netip.Addr
		var paths []uint32
		for j, x := range w.tors {
			route := bgp.Route{Prefix: p, Origin: bgp.External, ASPath: w.routes[j][i].path, Priority: bgp.ExternalPriority}
			if _, down := w.down[j][i]; !down && w.want.Decide(w.peer(x.addr), false, route).Accept {
				hops, paths = append(hops, w.routes[j][i].hop), append(paths, x.asn)
			}
		}
		if got := w.lab.routes.via(p.String()); !slices.Equal(got, hops) {
			out = append(out, fmt.Sprintf("%s leads to %v, want %v", p, got, hops))
		}
		v := w.want.Decide(w.peer(w.reflector.addr), true, bgp.Route{Prefix: p, Origin: bgp.External, Priority: bgp.ExternalPriority})
		want := len(hops) > 0 && v.Accept && (v.Filter != "" || w.inside.Contains(p.Addr()))
		if got, has := w.reflector.has(p); has != want || has && !slices.Contains(paths, got.path[0]) {
			out = append(out, fmt.Sprintf("the reflector has %s: %v %v, want %v of %v", p, has, got, want, paths))
		}
	}
	return out
}

func flapWalk(t *testing.T, l *lab, v6 bool) {
	t.Logf("seed %d", sandbox.Seed())
	r := rand.New(rand.NewPCG(sandbox.Seed(), 0))
	w := newFlapModel(l, v6)
	for i := range 40 {
		w.want.Filters = nil
		for _, name := range []string{"a", "b", "c"} {
			f := model.BGPFilter{Name: name, ImportV4: w.rules(r), ExportV4: w.rules(r)}
			if v6 {
				f = model.BGPFilter{Name: name, ImportV6: f.ImportV4, ExportV6: f.ExportV4}
			}
			w.want.Filters = append(w.want.Filters, f)
		}
		if i == 0 {
			w.start()
			w.eventually("all routes are received", func() bool {
				return w.status(w.tors[0].addr).Received == uint64(len(w.prefixes)) && w.status(w.tors[1].addr).Received == uint64(len(w.prefixes)) && w.reflector.firstSessionUp()
			})
		} else {
			w.flap(r)
			w.set()
			w.flap(r)
		}
		var bad []string
		if !l.reached(time.Minute, func() bool { bad = w.mismatches(); return len(bad) == 0 }) {
			t.Fatalf("change %d, filters %+v: %d differ, such as\n%s", i, w.want.Filters, len(bad), strings.Join(bad[:min(len(bad), 8)], "\n"))
		}
	}
	for _, x := range []*fakePeer{w.tors[0], w.tors[1], w.reflector} {
		if !x.firstSessionUp() {
			t.Errorf("the session with %s went down", x.addr)
		}
	}
}
