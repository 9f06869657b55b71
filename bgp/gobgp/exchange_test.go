package gobgp

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/bgp"
)

func exchange(router netip.Addr, inside ...string) *bgp.Exchange {
	e := &bgp.Exchange{Routers: []netip.Addr{router}}
	for _, p := range inside {
		e.Inside = append(e.Inside, netip.MustParsePrefix(p))
	}
	for _, r := range []string{"0.0.0.0/0", "::/0"} {
		e.Toward = append(e.Toward, bgp.Range{Prefix: netip.MustParsePrefix(r)})
	}
	e.Toward = append(e.Toward, bgp.Range{Prefix: netip.MustParsePrefix("198.51.100.0/24"), Max: 32}) // a rack
	return e
}

// TestExchange checks which routes of an eBGP peer the node re-advertises to another node: routes inside the pools and
// routes to nodes. It also changes the pools.
func TestExchange(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	tor, reflector := l.router(65001), l.router(ownASN, func(p *bgp.Peer) { p.Node = "reflector" })
	const pod, plain, rack, all = "10.244.7.0/26", "203.0.113.0/24", "198.51.100.0/24", "0.0.0.0/0"
	l.want.Exchange = exchange(tor.addr, "10.244.0.0/16", "fd00::/48")
	l.start()
	tor.bird([]string{pod, plain, rack, all}, "")
	reflector.bird([]string{"10.244.8.0/26"}, "")
	l.up(tor, reflector)
	l.eventually("the node has all routes", func() bool { return l.routes.len() == 5 })
	l.eventually("pool and node routes are re-advertised", func() bool { return reflector.has(pod) && reflector.has(rack) && reflector.has(all) })
	if reflector.has(plain) {
		t.Error("the rest of the ToR's table was re-advertised")
	}
	l.want.Exchange = exchange(tor.addr, "10.244.0.0/16", "203.0.113.0/24")
	l.set()
	l.eventually("an added range is re-advertised", func() bool { return reflector.has(plain) })
	l.want.Exchange = exchange(tor.addr, "10.244.0.0/16")
	l.set()
	l.eventually("a removed range is withdrawn", func() bool { return !reflector.has(plain) })
	if !reflector.has(pod) || !reflector.has(rack) || l.routes.len() != 5 {
		t.Errorf("other routes changed with it: %v", l.routes)
	}
}

// TestUntrustedMeshPeer checks that a host with a mesh session can attract traffic only for prefixes inside the pools.
func TestUntrustedMeshPeer(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	untrusted, reflector := l.router(ownASN, func(p *bgp.Peer) { p.Node, p.Mesh = "untrusted", true }), l.router(ownASN)
	const pod, plain, rack, all = "10.244.7.0/26", "203.0.113.0/24", "198.51.100.11/32", "0.0.0.0/0"
	l.want.Exchange = exchange(reflector.addr, "10.244.0.0/16")
	l.start()
	untrusted.bird([]string{pod, plain, rack, all}, "")
	reflector.bird([]string{"192.0.2.0/24"}, "")
	l.up(untrusted, reflector)
	l.eventually("the pod block and the router's route", func() bool { return l.routes.via(pod) != nil && l.routes.via("192.0.2.0/24") != nil })
	l.eventually("all routes are received", func() bool { return l.status(untrusted.addr).Received == 4 })
	if l.routes.len() != 2 {
		t.Errorf("too many routes were accepted: %v", l.routes)
	}
	// Routes to nodes are accepted if their next hop is a configured router.
	l.want.Exchange = exchange(untrusted.addr, "10.244.0.0/16")
	l.set()
	l.eventually("the routes to nodes", func() bool { return l.routes.via(rack) != nil && l.routes.via(all) != nil })
	if l.routes.via(plain) != nil {
		t.Errorf("routes %v", l.routes)
	}
	// A pool that is added after its routes were received makes them acceptable.
	l.want.Exchange = exchange(reflector.addr, "10.244.0.0/16", "203.0.113.0/24")
	l.set()
	l.eventually("a new pool's routes", func() bool { return l.routes.via(plain) != nil && l.routes.via(all) == nil })
}
