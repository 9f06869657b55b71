package gobgp

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	api "github.com/osrg/gobgp/v3/api"
	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// These tests cover the workarounds of package erratum with the real speaker and the real policies.

var checked = netip.MustParsePrefix("203.0.113.0/24")

func (l *lab) established(peers ...*fakePeer) {
	l.t.Helper()
	for _, x := range peers {
		l.eventually("session with "+x.addr.String(), func() bool { return l.status(x.addr).State == "Established" })
	}
}

func (l *lab) nextHops(what string, want ...netip.Addr) {
	l.t.Helper()
	l.eventually(what, func() bool { return slices.Equal(l.routes.via(checked.String()), want) })
}

func (l *lab) holds(what string, x *fakePeer, want bool) wireRoute {
	l.t.Helper()
	l.eventually(what, func() bool { _, ok := x.has(checked); return ok == want })
	r, _ := x.has(checked)
	return r
}

// advertise sends the checked prefix with the peer as next hop.
func (x *fakePeer) advertise(path []uint32, communities ...string) {
	x.t.Helper()
	x.flap(nil, []wireRoute{{prefix: checked, hop: x.addr, path: path, communities: communities, localPref: 100}})
}

func (l *lab) filter(x *fakePeer, f model.BGPFilter) {
	l.want.Filters = append(l.want.Filters, f)
	l.peer(x.addr).Filters = f.Name
}

// TestRefusedReplacement checks that a rejected path removes the peer's previous path, even if a filter accepts all
// routes.
func TestRefusedReplacement(t *testing.T) { simulate(t, testRefusedReplacement) }

func testRefusedReplacement(t *testing.T, l *lab) {
	tor, backup := l.fakePeer(65001, false, nil), l.fakePeer(65002, false, nil)
	l.filter(tor, model.BGPFilter{Name: "all", ImportV4: []model.FilterRule{{Accept: true}}})
	l.want.Own = []netip.Addr{l.want.RouterID}
	l.start()
	l.established(tor, backup)
	backup.advertise([]uint32{65002, 1, 2, 3})
	for why, r := range map[string]wireRoute{
		"a loop":   {path: []uint32{65001, ownASN}, hop: tor.addr},
		"AS 0":     {path: []uint32{65001, 0}, hop: tor.addr},
		"next hop": {path: []uint32{65001}, hop: l.want.RouterID},
	} {
		tor.advertise([]uint32{65001})
		l.nextHops("the valid path", tor.addr)
		r.prefix = checked
		tor.flap(nil, []wireRoute{r})
		l.nextHops("the backup after "+why, backup.addr)
		reasons, err := l.node.Explain(t.Context(), []netip.Prefix{checked}, tor.addr)
		if err != nil {
			t.Fatal(err)
		}
		if got := reasons[checked].Received; len(got) != 1 || got[0].Accepted || !strings.Contains(got[0].Why, why) || !slices.Equal(got[0].ASPath, r.path) {
			t.Errorf("%s is explained as %+v", why, got)
		}
	}
}

// TestTorsOfOneAS checks that the node's route is withdrawn from both ToRs although the next best path contains their
// AS. Before the withdrawal, that path must not replace the node's own route, which has a lower LOCAL_PREF.
func TestTorsOfOneAS(t *testing.T) { simulate(t, testTorsOfOneAS) }

func testTorsOfOneAS(t *testing.T, l *lab) {
	tor1, tor2, internal := l.fakePeer(65001, false, nil), l.fakePeer(65001, false, nil), l.fakePeer(ownASN, false, nil)
	l.want.Adverts = []bgp.Advert{{Prefix: checked, LocalPref: 50}}
	l.start()
	l.established(tor1, tor2, internal)
	marker := wireRoute{prefix: netip.MustParsePrefix("192.0.2.0/24"), hop: tor1.addr, path: []uint32{65001}}
	tor1.advertise([]uint32{65001, 65001})
	tor1.flap(nil, []wireRoute{marker})
	l.eventually("the marker", func() bool { _, ok := internal.has(marker.prefix); return ok })
	if r := l.holds("the own route", internal, true); r.localPref != 50 || len(r.path)+len(r.communities) > 0 {
		t.Errorf("an iBGP peer has %v", r)
	}
	l.holds("the own route at the second ToR", tor2, true)
	l.want.Adverts = nil
	l.set()
	l.holds("the withdrawal at the first ToR", tor1, false)
	l.holds("the withdrawal at the second ToR", tor2, false)
	l.nextHops("the ToR's path", tor1.addr)
	tor1.flap([]wireRoute{marker}, nil)
	l.eventually("the marker's withdrawal", func() bool { return l.routes.via(marker.prefix.String()) == nil })
	if slices.Contains(l.routes.lost(), checked) {
		t.Error("the shadow path removed the route from the kernel")
	}
}

// TestWellKnownCommunities checks that no filter overrides NO_EXPORT, NO_EXPORT_SUBCONFED or NO_ADVERTISE, and that a
// NO_EXPORT added by an export filter reaches the peer.
func TestWellKnownCommunities(t *testing.T) { simulate(t, testWellKnownCommunities) }

func testWellKnownCommunities(t *testing.T, l *lab) {
	const noExport, noAdvertise = "65535:65281", "65535:65282"
	source, external, internal := l.fakePeer(65001, false, nil), l.fakePeer(65002, false, nil), l.fakePeer(ownASN, false, nil)
	l.filter(external, model.BGPFilter{Name: "pass", ExportV4: []model.FilterRule{{Accept: true, Operations: []model.FilterOperation{{AddCommunity: noExport}}}}})
	l.start()
	l.established(source, external, internal)
	for _, community := range []string{noExport, "65535:65283", noAdvertise} {
		source.advertise([]uint32{65001})
		l.holds("the route without a community", internal, true)
		if r := l.holds("the route without a community", external, true); !slices.Equal(r.communities, []string{noExport}) {
			t.Errorf("the eBGP peer has %v", r)
		}
		source.advertise([]uint32{65001}, community)
		l.holds("the withdrawal for "+community, external, false)
		l.eventually(community+" at the iBGP peer", func() bool {
			r, ok := internal.has(checked)
			return ok == (community != noAdvertise) && ok == slices.Contains(r.communities, community)
		})
	}
}

func TestMEDOfTwoASes(t *testing.T) { simulate(t, testMEDOfTwoASes) }

func testMEDOfTwoASes(t *testing.T, l *lab) {
	a, b := l.fakePeer(65001, false, nil), l.fakePeer(65002, false, nil)
	l.start()
	l.established(a, b)
	for i, x := range []*fakePeer{a, b} {
		m := wireRoute{prefix: checked, hop: x.addr, path: []uint32{x.asn}}.update(false)
		u := m.Body.(*packet.BGPUpdate)
		u.PathAttributes = append(u.PathAttributes, packet.NewPathAttributeMultiExitDisc(uint32(30-10*i)))
		x.send(m)
	}
	l.nextHops("both paths", a.addr, b.addr)
	b.flap([]wireRoute{{prefix: checked}}, nil)
	l.nextHops("the remaining path", a.addr)
}

// TestAddPath checks that the node, as route reflector, reflects both ADD-PATH paths of one BIRD client to another.
func TestAddPath(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	client := func(p *bgp.Peer) { p.RRClient, p.ClusterID, p.AddPath = true, l.want.RouterID, true }
	source, receiver := l.router(ownASN, client), l.router(ownASN, client)
	hops := []netip.Addr{l.addr(1, 7), l.addr(1, 8)}
	for r, static := range map[*router]string{
		source:   fmt.Sprintf("protocol static one { ipv4; route %[1]s via %[2]s; }\nprotocol static two { ipv4; route %[1]s via %[3]s; }", checked, hops[0], hops[1]),
		receiver: "",
	} {
		r.write("bird.conf", fmt.Sprintf(`router id %[1]s;
protocol device {}
%[2]s
protocol bgp node {
  local %[1]s as %[3]d; neighbor %[4]s as %[3]d; connect delay time 1; connect retry time 2; error wait time 1, 2;
  ipv4 { import all; export where source = RTS_STATIC; next hop keep; add paths on; };
}
`, r.addr, static, ownASN, r.far))
	}
	l.start()
	source.startBird()
	receiver.startBird()
	paths := func(n int) func() bool {
		return func() bool { return strings.Count(receiver.details(checked.String()), "BGP.next_hop") == n }
	}
	l.nextHops("both paths", hops...)
	l.eventually("both paths are reflected", paths(2))
	source.birdc("disable", "one")
	l.nextHops("the second path", hops[1])
	l.eventually("one path is withdrawn", paths(1))
}

// TestExportByInterface checks that a route is withdrawn when it moves to a link that the export filter rejects. It
// also changes the filter and the links while the sessions are up.
func TestExportByInterface(t *testing.T) { simulate(t, testExportByInterface) }

func testExportByInterface(t *testing.T, l *lab) {
	first, second, edge := l.fakePeer(65001, false, nil), l.fakePeer(65002, false, nil), l.fakePeer(65003, false, nil)
	link := func(name string, x *fakePeer) bgp.Link {
		return bgp.Link{Name: name, Nets: []netip.Prefix{netip.PrefixFrom(x.addr, 32)}}
	}
	l.filter(edge, model.BGPFilter{Name: "out", ExportV4: []model.FilterRule{{Accept: true}}})
	l.start()
	l.established(first, second, edge)
	second.advertise([]uint32{65002, 7})
	l.holds("the route without an interface rule", edge, true)

	l.want.Filters = []model.BGPFilter{{Name: "out", ExportV4: []model.FilterRule{{Interface: "eth2"}, {Accept: true}}}}
	l.want.Links = []bgp.Link{link("eth1", first), link("eth2", second)}
	l.set()
	l.holds("the withdrawal for the new rule", edge, false)
	first.advertise([]uint32{65001})
	if r := l.holds("the route over eth1", edge, true); len(r.communities) > 0 {
		t.Errorf("tags left the node: %v", r)
	}
	first.flap([]wireRoute{{prefix: checked}}, nil)
	l.holds("the withdrawal after the failover to eth2", edge, false)

	l.want.Links = []bgp.Link{link("eth1", second), link("eth2", first)}
	l.set()
	l.holds("the route after its next hop moved to eth1", edge, true)
}

// TestLinkTags checks the link tags of routes from link-local peers, whose next hop does not identify the link.
func TestLinkTags(t *testing.T) {
	peer := func(addr string, asn uint32) bgp.Peer {
		return bgp.Peer{Addr: netip.MustParseAddr(addr), ASN: asn, LocalASN: ownASN}
	}
	s := &bgp.Speaker{
		Peers:   []bgp.Peer{peer("fe80::1%eth1", 65001), peer("fe80::2%eth2", ownASN), peer("fe80::3%eth3", 65001), peer("fe80::3%eth4", 65001), peer("fd00::1", 65002)},
		Links:   []bgp.Link{{Name: "eth0", Nets: []netip.Prefix{netip.MustParsePrefix("::/0")}}},
		Filters: []model.BGPFilter{{ExportV6: []model.FilterRule{{Interface: "eth1"}}}},
	}
	tags := filters(s).linkTags
	sets, policy := linkPolicy(1, tags)
	statements := newEvaluator(sets, &api.Policy{Name: "none"}, policy).imports
	for _, c := range []struct{ peer, hop, accepts, rejects string }{
		{"fe80::1", "::", "eth1 eth*", "eth1 eth*"},
		{"fe80::1", "fd00::9", "eth1 eth*", "eth1 eth*"},
		{"fe80::2", "fe80::2", "eth2 eth*", "eth2 eth*"},
		{"fe80::2", "fd00::9", "eth0 eth*", "eth0 eth*"},
		{"fe80::3", "::", "eth*", "eth3 eth*"},
		{"fd00::1", "fd00::1", "eth0 eth*", "eth0 eth*"},
	} {
		route := &policyRoute{peer: netip.MustParseAddr(c.peer), hop: netip.MustParseAddr(c.hop), large: []string{tags[1].community()}} // a forged tag
		evaluate(statements, route)
		for accept, want := range map[bool]string{true: c.accepts, false: c.rejects} {
			got := slices.DeleteFunc(strings.Fields("eth0 eth1 eth2 eth3 eth*"), func(pattern string) bool {
				return !slices.ContainsFunc(matchingTags(tags, model.FilterRule{Interface: pattern, Accept: accept}), func(tag string) bool { return slices.Contains(route.large, tag) })
			})
			if strings.Join(got, " ") != want {
				t.Errorf("from %s via %s, accept %v: rules for %v match, want %s", c.peer, c.hop, accept, got, want)
			}
		}
	}
}

// TestImportByInterface checks that an interface rule uses the next hop of MP_REACH_NLRI, even if the UPDATE also has a
// NEXT_HOP.
func TestImportByInterface(t *testing.T) { simulate(t, testImportByInterface) }

func testImportByInterface(t *testing.T, l *lab) {
	x := l.fakePeer(65001, true, nil)
	l.want.Links = []bgp.Link{{Name: "eth1", Nets: []netip.Prefix{netip.MustParsePrefix("fd00:1::/64")}}}
	l.filter(x, model.BGPFilter{Name: "in", ImportV6: []model.FilterRule{{Interface: "eth1"}}})
	l.start()
	l.established(x)
	for _, n := range []string{"1", "2"} {
		m := wireRoute{prefix: netip.MustParsePrefix("2001:db8:" + n + "::/48"), hop: netip.MustParseAddr("fd00:" + n + "::1"), path: []uint32{65001}}.update(false)
		u := m.Body.(*packet.BGPUpdate)
		u.PathAttributes = append(u.PathAttributes, packet.NewPathAttributeNextHop("198.51.100.9"))
		x.send(m)
	}
	l.eventually("the route over another link", func() bool { return l.routes.via("2001:db8:2::/48") != nil })
	if l.routes.len() != 1 {
		t.Errorf("routes: %v", l.routes)
	}
}

// TestImportFromLinkLocalIBGP checks that a link-local next hop belongs to the session's link, even if another link has
// the default route.
func TestImportFromLinkLocalIBGP(t *testing.T) {
	for hop, link := range map[string]string{"fe80::2": "eth1", "::": "eth1", "fd00::9": "eth0"} {
		for _, pattern := range []string{"eth0", "eth1"} {
			c := classify(&bgp.Speaker{
				Peers:   []bgp.Peer{{Addr: netip.MustParseAddr("fe80::2%eth1"), ASN: ownASN, LocalASN: ownASN, Filters: "in"}},
				Links:   []bgp.Link{{Name: "eth0", Nets: []netip.Prefix{netip.MustParsePrefix("::/0")}}},
				Filters: []model.BGPFilter{{Name: "in", ImportV6: []model.FilterRule{{Interface: pattern}}}},
			})
			sets, policy := c.filters.addFilters(importPolicy(1, c))
			accepted, _ := evaluate(newEvaluator(sets, &api.Policy{Name: "none"}, policy).imports, &policyRoute{
				prefix: netip.MustParsePrefix("2001:db8::/32"), peer: netip.MustParseAddr("fe80::2"), hop: netip.MustParseAddr(hop), from: api.Conditions_ROUTE_TYPE_INTERNAL,
			})
			if accepted == (pattern == link) {
				t.Errorf("next hop %s, a rule that rejects %s: accepted is %v", hop, pattern, accepted)
			}
		}
	}
}
