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

// generator produces random filters and routes of one family. It draws from few values, so that filters often match.
type generator struct {
	*rand.Rand
	v6                bool
	nets              []netip.Prefix
	hops              []netip.Addr
	asns              []uint32
	plain, large, any []string
	priorities        []int
	decided           bgp.Verdict // the filters' verdict in the last call of expected
}

func newGenerator(r *rand.Rand, v6 bool) *generator {
	w := &generator{Rand: r, v6: v6, asns: []uint32{65001, 65002, 4200000001}, plain: []string{"1:1", "1:2", gracefulShutdown}, large: []string{"1:1:1", "1:1:2"}, priorities: []int{512, 1024, bgp.ExternalPriority}}
	w.any = slices.Concat(w.plain, w.large)
	nets, hops := "10.0.0.0/8 10.16.0.0/12 10.16.0.0/16 10.17.0.0/16 0.0.0.0/0", "192.0.2.9 198.51.100.9 203.0.113.9"
	if v6 {
		nets, hops = "2001:db8::/32 2001:db8:10::/44 2001:db8:10::/48 2001:db8:11::/48 ::/0", "2001:db8:a::9 2001:db8:b::9 2001:db8:c::9"
	}
	for _, s := range strings.Fields(nets) {
		w.nets = append(w.nets, netip.MustParsePrefix(s))
	}
	for _, s := range strings.Fields(hops) {
		w.hops = append(w.hops, netip.MustParseAddr(s))
	}
	return w
}

func pick[T any](w *generator, list []T) T { return list[w.IntN(len(list))] }

func some[T any](w *generator, list []T, most int) (out []T) {
	for range w.IntN(most + 1) {
		out = append(out, pick(w, list))
	}
	return out
}

// links returns the links on which the next hops are reached.
func (w *generator) links() []bgp.Link {
	near := func(a netip.Addr) netip.Prefix { p, _ := a.Prefix(a.BitLen() * 3 / 4); return p }
	return []bgp.Link{{Name: "eth0", Nets: []netip.Prefix{near(w.hops[0]), w.nets[4]}}, {Name: "eth1", Nets: []netip.Prefix{near(w.hops[1])}}}
}

func (w *generator) link(hop netip.Addr) string {
	if hop == w.hops[1] {
		return "eth1"
	}
	return "eth0" // the third next hop is reached through the default route
}

// routes returns n random routes for a peer. No other peer gets the same prefixes.
func (w *generator) routes(n, peer int, asn uint32) (out []wireRoute) {
	seen := map[netip.Prefix]bool{}
	for len(out) < n {
		in := pick(w, w.nets[:4])
		bytes := in.Addr().AsSlice()
		at := in.Bits() / 8
		bytes[at] |= byte(w.IntN(1 << (8 - in.Bits()%8)))
		bytes[at+1] = byte(w.IntN(256))
		bytes[len(bytes)/2] = byte(peer)<<6 | byte(w.IntN(64))
		a, _ := netip.AddrFromSlice(bytes)
		p, _ := a.Prefix(min(len(bytes)*4+8+w.IntN(6), a.BitLen()))
		if seen[p] {
			continue
		}
		seen[p] = true
		r := wireRoute{prefix: p, hop: pick(w, w.hops), communities: some(w, w.any, 2), path: some(w, []uint32{65001, 65002, 65003, 4200000001}, 2), localPref: 100}
		if asn != ownASN {
			r.path = slices.Insert(r.path, 0, asn)
		}
		slices.Sort(r.communities)
		r.communities = slices.Compact(r.communities)
		out = append(out, r)
	}
	return out
}

func (w *generator) rule() model.FilterRule {
	prepend := append([]uint32{65003}, w.asns...)
	r := model.FilterRule{Accept: w.IntN(2) == 0}
	if w.IntN(2) == 0 {
		r.CIDR, r.Match = pick(w, w.nets), pick(w, []model.FilterMatch{model.FilterIn, model.FilterIn, model.FilterNotIn, model.FilterEqual, model.FilterNotEqual})
		if w.IntN(2) == 0 {
			half := r.CIDR.Addr().BitLen() / 2
			r.Lengths = &model.FilterLengths{Min: w.IntN(half + 14), Max: half + 7 + w.IntN(8)}
		}
	}
	if w.IntN(4) == 0 {
		r.Remote = true
	}
	if w.IntN(4) == 0 {
		r.Interface = pick(w, []string{"eth0", "eth1", "*1", "e*0", "*", "wan*"})
	}
	if w.IntN(6) == 0 {
		r.PeerType = pick(w, []model.FilterPeer{model.FilterEBGP, model.FilterIBGP})
	}
	if w.IntN(3) == 0 {
		r.Community = pick(w, w.any)
	}
	if w.IntN(4) == 0 {
		if r.ASPath = append(some(w, []uint32{ownASN}, 1), some(w, w.asns, 2)...); len(r.ASPath) == 0 {
			r.ASPath = nil
		}
	}
	if w.IntN(4) == 0 {
		r.Priority = pick(w, w.priorities)
	}
	if r.Accept {
		for range w.IntN(4) {
			r.Operations = append(r.Operations, pick(w, []model.FilterOperation{
				{AddCommunity: pick(w, w.any)}, {Prepend: append(some(w, prepend, 3), pick(w, prepend))}, {SetPriority: pick(w, w.priorities)},
			}))
		}
	}
	return r
}

func (w *generator) filter(name string) model.BGPFilter {
	f := model.BGPFilter{Name: name}
	for range w.IntN(5) {
		f.ImportV4 = append(f.ImportV4, w.rule())
	}
	for range w.IntN(5) {
		f.ExportV4 = append(f.ExportV4, w.rule())
	}
	if w.v6 {
		f.ImportV4, f.ImportV6, f.ExportV4, f.ExportV6 = nil, f.ImportV4, nil, f.ExportV4
	}
	return f
}

// expected returns the route that the peer to should receive when from advertises r, and false if it should receive
// none. A nil from means that this node originates r. With a nil to, only the import is evaluated.
func (w *generator) expected(s *bgp.Speaker, from, to *bgp.Peer, r wireRoute) (wireRoute, bool) {
	w.decided = bgp.Verdict{}
	in := bgp.Route{Prefix: r.prefix, ASPath: r.path, Communities: r.communities, Priority: s.Priority4}
	r.localPref = 100
	prefer := func(v bgp.Verdict, export bool) {
		if v.Filter == "" || v.Rule < 0 {
			return
		}
		for _, o := range s.Filter(v.Filter).Rules(export, w.v6)[v.Rule].Operations {
			if o.SetPriority != 0 {
				r.localPref = uint32(model.FilterPriority - o.SetPriority)
			}
		}
	}
	if from != nil {
		in.Origin, in.Priority, in.Link = bgp.External, bgp.ExternalPriority, w.link(r.hop)
		if from.IBGP() {
			in.Origin, in.Priority = bgp.Internal, 0
		}
		v := s.Decide(from, false, in)
		w.decided = v
		if !v.Accept {
			return wireRoute{}, false
		}
		in = v.Route
		prefer(v, false)
		if !from.IBGP() && slices.Contains(in.Communities, gracefulShutdown) {
			r.localPref = shutdownLocalPref
		}
		if to == nil {
			return wireRoute{}, true
		}
		w.decided = bgp.Verdict{}
		if from.IBGP() && to.IBGP() || slices.Contains(in.ASPath, to.ASN) { // split horizon (RFC 4271, section 9.2), or an AS loop
			return wireRoute{}, false
		}
	}
	if !to.IBGP() {
		in.ASPath = append([]uint32{ownASN}, in.ASPath...)
	}
	v := s.Decide(to, true, in)
	w.decided = v
	inside := slices.ContainsFunc(s.Exchange.Inside, func(p netip.Prefix) bool { return p.Bits() <= r.prefix.Bits() && p.Contains(r.prefix.Addr()) })
	if !v.Accept || v.Filter == "" && (in.Origin == bgp.External && !to.IBGP() || in.Origin != bgp.Own && !inside) {
		return wireRoute{}, false
	}
	prefer(v, true)
	if !to.IBGP() {
		r.localPref = 0
	}
	out := wireRoute{path: v.Route.ASPath, communities: slices.Sorted(slices.Values(v.Route.Communities)), localPref: r.localPref}
	return out, true
}

// TestRandomFilters compares the speaker's handling of random routes and filters with the behaviour that Calico
// documents (bgp.Speaker.Decide). It uses two eBGP peers and one iBGP peer, whose sessions must stay up.
func TestRandomFilters(t *testing.T) {
	runSimulated(t, "IPv4", func(t *testing.T, l *lab) { filterWalk(t, l, false) })
	runSimulated(t, "IPv6", func(t *testing.T, l *lab) { filterWalk(t, l, true) })
}

func filterWalk(t *testing.T, l *lab, v6 bool) {
	const each, rounds = 40, 20
	t.Logf("seed %d", sandbox.Seed())
	w := newGenerator(rand.New(rand.NewPCG(sandbox.Seed(), map[bool]uint64{true: 6}[v6])), v6)
	var peers []*fakePeer
	for i, asn := range []uint32{65001, 65002, ownASN} {
		peers = append(peers, l.fakePeer(asn, w.v6, w.routes(each, i+1, asn)))
	}
	// The last peer's first route is a marker that shows when the filters of a round have been applied.
	last := peers[2]
	marker := last.initial[0]
	last.initial[0].path, last.initial[0].communities = nil, nil
	for _, r := range w.routes(each, 0, ownASN) {
		l.want.Adverts = append(l.want.Adverts, bgp.Advert{Prefix: r.prefix, Communities: r.communities})
	}
	l.want.Exchange = &bgp.Exchange{Inside: w.nets[3:4]}
	l.want.Links, l.want.Priority4, l.want.Priority6 = w.links(), 1024, 1024
	compared, passed := 0, 0
	for round := range rounds {
		sign := fmt.Sprintf("7:%d", round+1)
		first := model.FilterRule{Accept: true, CIDR: marker.prefix, Match: model.FilterEqual}
		signed := first
		signed.Operations = []model.FilterOperation{{AddCommunity: sign}}
		l.want.Filters = []model.BGPFilter{w.filter("a"), w.filter("b"), {
			Name: "marker", ImportV4: []model.FilterRule{signed}, ImportV6: []model.FilterRule{signed}, ExportV4: []model.FilterRule{first}, ExportV6: []model.FilterRule{first},
		}}
		for i := range l.want.Peers {
			l.want.Peers[i].Filters = "marker" + pick(w, []string{"", ",a", ",b", ",a,b", ",b,a", ",a,none"})
		}
		if round == 0 {
			l.start()
		} else {
			l.set()
		}
		l.eventually("round "+sign, func() bool { r, _ := peers[0].has(marker.prefix); return slices.Contains(r.communities, sign) })
		want := l.want
		wrong := func() (out []string) {
			all, yes := 0, 0
			check := func(from *bgp.Peer, r wireRoute) {
				for _, p := range peers {
					to := l.peer(p.addr)
					if to == from || r.prefix == marker.prefix {
						continue
					}
					exp, sent := w.expected(&want, from, to, r)
					got, ok := p.has(r.prefix)
					if all++; sent {
						yes++
					}
					if sent != ok || sent && got.String() != exp.String() {
						source := "own"
						if from != nil {
							source = from.Addr.String()
						}
						out = append(out, fmt.Sprintf("%s (%v via %v) from %s to %s: %v %v, want %v %v", r.prefix, r, r.hop, source, to.Addr, ok, got, sent, exp))
					}
				}
			}
			for _, a := range want.Adverts {
				check(nil, wireRoute{prefix: a.Prefix, communities: a.Communities})
			}
			for _, p := range peers {
				from := l.peer(p.addr)
				for _, r := range p.initial {
					check(from, r)
					if _, in := w.expected(&want, from, nil, r); r.prefix != marker.prefix && in != (l.routes.via(r.prefix.String()) != nil) {
						out = append(out, fmt.Sprintf("%s from %s: imported %v, want %v", r.prefix, from.Addr, !in, in))
					}
				}
			}
			if len(out) == 0 {
				compared, passed = compared+all, passed+yes
			}
			return out
		}
		var bad []string
		converged := func() bool {
			if bad = wrong(); len(bad) == 0 {
				bad = w.checkExplain(l, &want, peers)
			}
			return len(bad) == 0
		}
		if !l.reached(time.Minute, converged) {
			for _, p := range want.Peers {
				t.Logf("%s: %s", p.Addr, p.Filters)
			}
			for _, f := range want.Filters {
				t.Logf("filter %s: import %+v %+v, export %+v %+v", f.Name, f.ImportV4, f.ImportV6, f.ExportV4, f.ExportV6)
			}
			t.Fatalf("round %d: %d verdicts differ, such as\n%s", round, len(bad), strings.Join(bad[:min(len(bad), 8)], "\n"))
		}
	}
	t.Logf("%d verdicts in %d rounds, %d routes advertised", compared, rounds, passed)
	for _, p := range peers {
		if !p.firstSessionUp() {
			t.Errorf("the session with %s went down", p.addr)
		}
	}
}
