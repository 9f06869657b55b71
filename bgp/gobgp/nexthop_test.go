package gobgp

import (
	"net/netip"
	"slices"
	"testing"

	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// TestNextHopBesideReach checks that a route in MP_REACH_NLRI uses that attribute's next hop. A NEXT_HOP in the same
// UPDATE applies only to the routes outside MP_REACH_NLRI (RFC 4760, section 3).
func TestNextHopBesideReach(t *testing.T) { simulate(t, testNextHopBesideReach) }

func testNextHopBesideReach(t *testing.T, l *lab) {
	const other = "198.51.100.9"
	peers := map[bool]*fakePeer{false: l.fakePeer(65001, false, nil), true: l.fakePeer(65002, true, nil)}
	l.start()
	for _, c := range []struct {
		prefix, hop, plain string // plain: a prefix of the same UPDATE, outside MP_REACH_NLRI
		reachFirst         bool
	}{
		{prefix: "2001:db8:1::/48", hop: "fd00::1"},
		{prefix: "2001:db8:2::/48", hop: "fd00::2", reachFirst: true},
		{prefix: "203.0.113.0/26", hop: "fd00::3"}, // RFC 8950
		{prefix: "203.0.113.64/26", hop: "198.51.100.4", plain: "203.0.113.128/26"},
	} {
		p := netip.MustParsePrefix(c.prefix)
		x := peers[p.Addr().Is6()]
		l.eventually("the session is up", func() bool { return l.status(x.addr).State == "Established" })
		var nlri packet.AddrPrefixInterface = packet.NewIPAddrPrefix(uint8(p.Bits()), p.Addr().String())
		if p.Addr().Is6() {
			nlri = packet.NewIPv6AddrPrefix(uint8(p.Bits()), p.Addr().String())
		}
		attrs := []packet.PathAttributeInterface{
			packet.NewPathAttributeOrigin(0),
			packet.NewPathAttributeAsPath([]packet.AsPathParamInterface{packet.NewAs4PathParam(packet.BGP_ASPATH_ATTR_TYPE_SEQ, []uint32{x.asn})}),
			packet.NewPathAttributeNextHop(other),
			packet.NewPathAttributeMpReachNLRI(c.hop, []packet.AddrPrefixInterface{nlri}),
		}
		if c.reachFirst { // the order of RFC 7606, section 5.1
			slices.Reverse(attrs)
		}
		want := map[netip.Prefix]netip.Addr{p: netip.MustParseAddr(c.hop)}
		var plain []*packet.IPAddrPrefix
		if q, err := netip.ParsePrefix(c.plain); err == nil {
			plain, want[q] = append(plain, packet.NewIPAddrPrefix(uint8(q.Bits()), q.Addr().String())), netip.MustParseAddr(other)
		}
		x.send(packet.NewBGPUpdateMessage(nil, attrs, plain))
		for prefix, hop := range want {
			l.eventually(prefix.String(), func() bool { return len(l.routes.via(prefix.String())) > 0 })
			if got := l.routes.via(prefix.String()); !slices.Equal(got, []netip.Addr{hop}) {
				t.Errorf("%s leads to %s, want %s", prefix, got, hop)
			}
			learned, err := l.node.Learned(t.Context(), []netip.Prefix{prefix})
			if got := learned[prefix]; err != nil || len(got) != 1 || got[0].NextHop != hop {
				t.Errorf("%s is shown as %+v, %v; want it to lead to %s", prefix, got, err, hop)
			}
		}
	}
}

// TestReachWithoutNextHop sends an MP_REACH_NLRI with an empty next hop. Its routes must not be
// installed, not even with the UPDATE's NEXT_HOP. The session and its other routes must not be affected.
func TestReachWithoutNextHop(t *testing.T) { simulate(t, testReachWithoutNextHop) }

func testReachWithoutNextHop(t *testing.T, l *lab) {
	x := l.fakePeer(65001, true, nil)
	l.start()
	l.eventually("the session is up", func() bool { return l.status(x.addr).State == "Established" })
	good := wireRoute{prefix: netip.MustParsePrefix("2001:db8:1::/48"), path: []uint32{x.asn}, hop: netip.MustParseAddr("fd00::1")}
	bad := good.update(false)
	update := bad.Body.(*packet.BGPUpdate)
	update.PathAttributes = append(update.PathAttributes[:2], packet.NewPathAttributeNextHop("198.51.100.9"),
		// AFI, SAFI, length of the next hop, reserved, 2001:db8::/32 (RFC 4760, section 3)
		packet.NewPathAttributeUnknown(packet.BGP_ATTR_FLAG_OPTIONAL, packet.BGP_ATTR_TYPE_MP_REACH_NLRI, []byte{0, 2, 1, 0, 0, 32, 0x20, 1, 0xd, 0xb8}))
	x.send(bad)
	x.send(good.update(false))
	l.eventually("the valid route", func() bool { return len(l.routes.via(good.prefix.String())) > 0 })
	if l.routes.len() != 1 || !x.firstSessionUp() {
		t.Errorf("routes %v; the first session is up: %v", l.routes, x.firstSessionUp())
	}
}

func (x *fakePeer) send(m *packet.BGPMessage) {
	x.t.Helper()
	b, err := m.Serialize()
	if err == nil {
		x.mu.Lock()
		_, err = x.conn.Write(b)
		x.mu.Unlock()
	}
	if err != nil {
		x.t.Fatal(err)
	}
}
