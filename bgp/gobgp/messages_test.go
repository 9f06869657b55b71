package gobgp

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/sanitize"
	"github.com/causeway-net/causeway/internal/model"
	wire "github.com/causeway-net/causeway/test/bgpwire"
	"github.com/causeway-net/causeway/test/sandbox"
)

var updateCount = flag.Int("updates", 3600, "number of messages of TestRandomUpdates_Slow")

// wirePeer is a peer that sends the bytes that a test gives it.
type wirePeer struct {
	l        *lab
	addr     netip.Addr
	sessions atomic.Int32

	mu           sync.Mutex
	conn         net.Conn                    // nil without a session
	routes       map[string][]wire.Attribute // by the encoded prefix, of the UPDATEs with one IPv4 prefix
	notification []byte
}

func (l *lab) wirePeer(asn uint32, v6 bool, open func(id netip.Addr) []byte) *wirePeer {
	at, listener := l.listenAsPeer(asn, v6)
	p := &wirePeer{l: l, addr: at, routes: map[string][]wire.Attribute{}}
	id := l.addr(201, l.links)
	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			if wire.Establish(c, open(id)) == nil {
				p.serve(c)
			}
			c.Close()
		}
	}()
	return p
}

// plainPeer adds a peer of IPv4 unicast with four-octet AS numbers.
func (l *lab) plainPeer(asn uint32, holdTime int, capabilities ...[]byte) *wirePeer {
	return l.wirePeer(asn, false, func(id netip.Addr) []byte {
		return wire.Open(int(asn), holdTime, id, append(capabilities, wire.IPv4Unicast, wire.FourOctetAS(asn))...)
	})
}

func (p *wirePeer) serve(c net.Conn) {
	p.mu.Lock()
	p.conn = c
	p.mu.Unlock()
	p.sessions.Add(1)
	for {
		msg, err := wire.Read(c)
		p.mu.Lock()
		switch {
		case err != nil:
			p.conn = nil
			p.mu.Unlock()
			return
		case wire.Kind(msg) == wire.TypeKeepalive:
			go func() { _, _ = c.Write(msg) }()
		case wire.Kind(msg) == wire.TypeNotification:
			p.notification = msg[wire.HeaderLength:]
		case wire.Kind(msg) == wire.TypeUpdate:
			withdrawn, attributes, announced := wire.Split(msg)
			delete(p.routes, string(withdrawn))
			if len(announced) == 5 {
				p.routes[string(announced)] = attributes
			}
		}
		p.mu.Unlock()
	}
}

func (p *wirePeer) send(messages ...[]byte) {
	p.l.t.Helper()
	var c net.Conn
	p.l.eventually("a session with "+p.addr.String(), func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		c = p.conn
		return c != nil
	})
	if _, err := c.Write(slices.Concat(messages...)); err != nil {
		p.l.t.Fatal(err)
	}
}

func (p *wirePeer) received(prefix netip.Prefix) []wire.Attribute {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.routes[string(wire.Prefix(prefix))]
}

// transit makes the node re-advertise all routes to all peers, after the operations in each direction.
func (l *lab) transit(operations ...model.FilterOperation) {
	all := []model.FilterRule{{Accept: true, Operations: operations}}
	l.want.Filters = []model.BGPFilter{{Name: "all", ImportV4: all, ImportV6: all, ExportV4: all, ExportV6: all}}
	for i := range l.want.Peers {
		l.want.Peers[i].Filters = "all"
	}
}

// unharmed checks that the speaker has not restarted, and that each peer has its first session.
func (l *lab) unharmed(peers ...*wirePeer) {
	l.t.Helper()
	if s := l.node.Status(); s.Restarts != 0 || s.Error != "" {
		l.t.Fatalf("the speaker restarted %d times: %s%s", s.Restarts, s.LastDeath, s.Error)
	}
	for _, p := range peers {
		if n, s := p.sessions.Load(), l.status(p.addr); n != 1 || s.State != "Established" {
			l.t.Fatalf("%d sessions with %+v", n, s)
		}
	}
}

// TestUnusualAttributes replaces a route by one with each sample's attributes.
func TestUnusualAttributes(t *testing.T) { simulate(t, testUnusualAttributes) }

func testUnusualAttributes(t *testing.T, l *lab) {
	from, to := l.plainPeer(wire.SampleAS, 90), l.plainPeer(65002, 90)
	l.transit()
	l.start()
	to.send()
	hop := netip.MustParseAddr("198.51.100.1")
	var repairs [][]byte
	for i, s := range wire.Samples {
		prefix, marker := prefixf("203.0.113.%d/32", i), prefixf("192.0.2.%d/32", i)
		from.send(wire.Route(prefix, wire.SampleAS, hop))
		l.eventually(s.Name+": the plain route", func() bool { return to.received(prefix) != nil })
		from.send(wire.Route(prefix, wire.SampleAS, hop, s.Attributes...), wire.Route(marker, wire.SampleAS, hop))
		l.eventually(s.Name+": the next route", func() bool { return to.received(marker) != nil && l.routes.via(marker.String()) != nil })
		if installed := l.routes.via(prefix.String()) != nil; installed == s.Withdrawn {
			t.Errorf("%s: installed: %t", s.Name, installed)
		}
		want, got := s.Attributes[0], to.received(prefix)
		if exported := !s.Withdrawn && len(want.Value) < 4000; exported != (got != nil) {
			t.Errorf("%s: re-advertised: %x", s.Name, got)
		}
		if s.Passed && !slices.ContainsFunc(got, func(a wire.Attribute) bool { return a.Type == want.Type && bytes.Equal(a.Value, want.Value) }) {
			t.Errorf("%s: re-advertised with %x", s.Name, got)
		}
		repairs = append(repairs, wire.Route(prefix, wire.SampleAS, hop))
	}
	l.eventually("the malformed routes in the status", func() bool { return strings.Contains(l.status(from.addr).Malformed, "ORIGIN has the value 3") })
	from.send(repairs...)
	l.eventually("no malformed routes in the status", func() bool { return l.status(from.addr).Malformed == "" })
	l.unharmed(from, to)
}

func prefixf(format string, args ...any) netip.Prefix {
	return netip.MustParsePrefix(fmt.Sprintf(format, args...))
}

// largestOperations add as many bytes to a route as one filter rule can.
var largestOperations = slices.Repeat([]model.FilterOperation{{Prepend: slices.Repeat([]uint32{4200000001}, 10)}}, 10)

// TestLargeAttributes has routes that grow beyond a message on their way through the node. Plain GoBGP panics.
func TestLargeAttributes(t *testing.T) { simulate(t, testLargeAttributes) }

func testLargeAttributes(t *testing.T, l *lab) {
	from, to := l.plainPeer(65001, 90), l.plainPeer(ownASN, 90)
	l.transit(largestOperations...)
	l.start()
	to.send()
	for i, size := range []int{4044, 3500, 3100, 2960} {
		from.send(wire.Route(prefixf("203.0.113.%d/32", i), 65001, from.addr, wire.Attr(wire.Transitive, 200, make([]byte, size))))
	}
	l.eventually("all routes, and the smallest at the other peer", func() bool {
		return l.routes.len() == 4 && to.received(prefixf("203.0.113.3/32")) != nil || l.node.Glance().Restarts > 0
	})
	l.unharmed(from, to)
}

// TestManyCommunities originates the largest route that bgp.WithoutOversized keeps, and one at which GoBGP panics.
func TestManyCommunities(t *testing.T) { simulate(t, testManyCommunities) }

func testManyCommunities(t *testing.T, l *lab) {
	to := l.plainPeer(65001, 90)
	l.transit(largestOperations...)
	adverts := []bgp.Advert{{Prefix: prefixf("203.0.113.0/32")}, {Prefix: prefixf("203.0.113.1/32"), Padding: 56}}
	for i, count := range []int{1100, bgp.MaxCommunityBytes / 4} {
		for n := range count {
			adverts[i].Communities = append(adverts[i].Communities, fmt.Sprint("65000:", 1000+n))
		}
	}
	l.want.Adverts, _ = bgp.WithoutOversized(adverts)
	l.start()
	l.eventually("the smaller route", func() bool { return to.received(adverts[1].Prefix) != nil || l.node.Glance().Restarts > 0 })
	l.unharmed(to)
}

// TestSessionReset checks the NOTIFICATION for messages that end a session, and that graceful restart keeps no route.
func TestSessionReset(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	cases := []struct {
		msg, notification []byte
		reason            string
	}{
		{wire.Message(98), []byte{1, 3, 98}, `Bad Message Type (1/3), "unknown message type 98"`},
		{wire.Open(65001, 90, l.addr(0, 9)), []byte{5, 3, 1}, "(5/3)"},
		{wire.Update(nil, []byte{0x80, 14, 3, 0, 1, 1}, nil), []byte{3, 9, 0x80, 14, 3, 0, 1, 1}, "MP_REACH_NLRI is malformed"},
	}
	var peers []*wirePeer
	for range cases {
		peers = append(peers, l.plainPeer(65001, 90, wire.Capability(64, 0, 120, 0, 1, 1, 0x80)))
	}
	l.start()
	for i, c := range cases {
		p, prefix := peers[i], prefixf("203.0.113.%d/32", i)
		p.send(wire.Route(prefix, 65001, p.addr))
		l.eventually("the route", func() bool { return l.routes.via(prefix.String()) != nil })
		p.send(c.msg)
		l.eventually("the NOTIFICATION, and no route", func() bool {
			p.mu.Lock()
			defer p.mu.Unlock()
			return bytes.Equal(p.notification, c.notification) && l.routes.via(prefix.String()) == nil
		})
		l.eventually("the reason", func() bool {
			return strings.Contains(describeNotification(lastNotification(l.inst.Load().Instance, p.addr), l.peer(p.addr), l.node.began), c.reason)
		})
	}
	l.unharmed()
}

// TestUnusualOpen has peers whose OPEN breaks plain GoBGP's session or API.
func TestUnusualOpen(t *testing.T) { simulate(t, testUnusualOpen) }

func testUnusualOpen(t *testing.T, l *lab) {
	peers := []*wirePeer{
		l.plainPeer(65001, 0),
		l.plainPeer(65002, 90, wire.Capability(73, 2, 0xff, 0xfe, 0)),
		l.plainPeer(65003, 90, wire.Capability(200, make([]byte, 255)...)),
		l.plainPeer(65004, 90, wire.Capability(75, 0, 0), wire.Capability(73, 200, 'a')),
	}
	own := netip.MustParsePrefix("10.244.0.1/32")
	l.advertise(own.String())
	l.start()
	for i, p := range peers {
		p.send(wire.Route(prefixf("203.0.113.%d/32", i), uint32(65001+i), p.addr))
		l.eventually("a route in each direction", func() bool { return p.received(own) != nil && l.status(p.addr).Received == 1 })
	}
	l.unharmed(peers...)
}

// TestUpdateOfTTL changes a TTL over the API, as the gobgp CLI does.
func TestUpdateOfTTL(t *testing.T) { simulate(t, testUpdateOfTTL) }

func testUpdateOfTTL(t *testing.T, l *lab) {
	p := l.plainPeer(65001, 90)
	l.start()
	p.send()
	conn, err := l.inst.Load().Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	changed := apiPeer(*l.peer(p.addr), false)
	changed.EbgpMultihop.MultihopTtl = 5
	if _, err := api.NewGobgpApiClient(conn).UpdatePeer(t.Context(), &api.UpdatePeerRequest{Peer: changed}); err != nil {
		t.Fatal(err)
	}
	l.eventually("a new session", func() bool { return p.sessions.Load() > 1 })
	l.unharmed()
}

// TestRandomUpdates sends random UPDATEs on sessions of every kind, and lets the node re-advertise them with the
// largest additions that a filter can make. A third of the UPDATEs are damaged.
// Simulated time stands still while the speaker works, so a slow machine does not make it unresponsive.
func TestRandomUpdates(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) { testRandomUpdates(t, l, 1200) })
}

func TestRandomUpdates_Slow(t *testing.T) {
	simulate(t, func(t *testing.T, l *lab) { testRandomUpdates(t, l, *updateCount) })
}

func testRandomUpdates(t *testing.T, l *lab, count int) {
	seed := sandbox.Seed()
	t.Logf("seed %d, %d messages", seed, count)
	var peers []*wirePeer
	var generators []*wire.Generator
	for i := range 12 {
		g := &wire.Generator{Rand: rand.New(rand.NewPCG(seed, uint64(i))), ASN: uint32(65001 + i), FourOctet: i%4 < 2, AddPath: i%3 == 0}
		if g.Internal = i >= 8; g.Internal {
			g.ASN = ownASN
		}
		p := l.wirePeer(g.ASN, i%2 == 1, g.Open)
		config := l.peer(p.addr)
		config.RRClient, config.ClusterID, config.AddPath = g.Internal, l.want.RouterID, g.AddPath && g.Internal
		peers, generators = append(peers, p), append(generators, g)
	}
	l.transit(largestOperations...)
	l.start()
	const batch = 100
	for round := 0; round*batch < count; round++ {
		p, g := peers[round%len(peers)], generators[round%len(peers)]
		// Damage that would end the session is left out. A session takes seconds to return.
		var model sanitize.Session
		model.Send(wire.Open(ownASN, 90, l.want.RouterID, wire.IPv4Unicast, wire.IPv6Unicast, wire.AddPath))
		for _, msg := range [][]byte{g.Open(l.want.RouterID), wire.Message(wire.TypeKeepalive)} {
			_, _ = model.Receive(nil, msg)
		}
		var messages [][]byte
		for len(messages) < batch {
			msg := g.Next().Message
			if len(messages)%3 == 0 {
				msg = g.Damage(msg)
			}
			if _, fault := model.Receive(nil, msg); fault == nil {
				messages = append(messages, msg)
			}
		}
		p.send(messages...)
		if round%len(peers) == len(peers)-1 {
			l.awaitMarkers(peers, generators, round)
		}
	}
	l.awaitMarkers(peers, generators, -1)
	l.unharmed(peers...)
	prefixes, err := l.node.Prefixes(t.Context(), model.RouteQuery{})
	if err == nil {
		_, err = l.node.Explain(t.Context(), prefixes[:min(len(prefixes), 300)], netip.Addr{})
	}
	if err != nil || len(prefixes) < 100 {
		t.Errorf("%d prefixes: %v", len(prefixes), err)
	}
}

// awaitMarkers returns when the node has processed the peers' messages.
func (l *lab) awaitMarkers(peers []*wirePeer, generators []*wire.Generator, round int) {
	l.t.Helper()
	for i, p := range peers {
		g := generators[i]
		marker, afi, hop := prefixf("100.64.0.%d/32", i), 1, netip.AddrFrom4([4]byte{10, byte(round >> 16), byte(round >> 8), byte(round)})
		if p.addr.Is6() {
			marker, afi, hop = prefixf("fd64::%d/128", i), 2, netip.AddrFrom16([16]byte(slices.Concat([]byte{0xfd}, make([]byte, 11), hop.AsSlice())))
		}
		nlri := wire.Prefix(marker)
		if g.AddPath {
			nlri = append(wire.U32(1), nlri...)
		}
		p.send(wire.Update(nil, wire.Encode(wire.Origin, wire.ASPath(), wire.Reach(afi, hop.AsSlice(), nlri)), nil))
		l.eventually("the marker of "+p.addr.String(), func() bool {
			return slices.Contains(l.routes.via(marker.String()), hop) || l.node.Glance().Restarts > 0
		})
		l.unharmed()
	}
}
