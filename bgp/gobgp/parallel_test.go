package gobgp

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/bgp"
)

// TestParallelLinks uses a router with the same link-local address on two links to the node, like a switch with one MAC
// address. Its routes must use exactly the links whose sessions are up.
func TestParallelLinks(t *testing.T) {
	r, peers, via := parallelLinks(t)
	r.birdc("disable", "node0")
	via("the link that is left", peers[1])
}

// parallelLinks returns when the route uses both links. via waits for the route's next hops.
func parallelLinks(t *testing.T) (r *router, peers []netip.Addr, via func(what string, want ...netip.Addr)) {
	t.Parallel()
	l := newLab(t)
	r = l.router(65001, func(p *bgp.Peer) { p.LocalAddr = netip.Addr{} })
	first := "v" + r.name
	second := first + "b"
	must(t, "ip", "link", "add", second, "type", "veth", "peer", "name", "eth1", "netns", r.name)
	t.Cleanup(func() { must(t, "ip", "link", "del", second) })
	must(t, "ip", "link", "set", second, "up")
	r.run("ip", "link", "set", "eth1", "up")
	protocols := ""
	for i, link := range []string{first, second} {
		far := fmt.Sprintf("eth%d", i)
		must(t, "ip", "-6", "addr", "add", "fe80::11/64", "dev", link, "nodad")
		r.run("ip", "-6", "addr", "add", "fe80::1/64", "dev", far, "nodad")
		peers = append(peers, netip.MustParseAddr("fe80::1%"+link))
		protocols += fmt.Sprintf(`protocol bgp node%d {
  local fe80::1 as 65001; neighbor fe80::11%%%s as %d;
  graceful restart off; connect delay time 1; connect retry time 2; error wait time 1, 2;
  ipv6 { import all; export where source = RTS_STATIC; };
}
`, i, far, ownASN)
	}
	p := *l.peer(r.addr)
	l.want.Peers = nil
	for _, a := range peers {
		p.Addr = a
		l.want.Peers = append(l.want.Peers, p)
	}
	r.write("bird.conf", fmt.Sprintf("router id %s;\nprotocol device {}\nprotocol static { ipv6; route 2001:db8::/48 blackhole; }\n%s", r.addr, protocols))
	l.start()
	r.startBird()
	via = func(what string, want ...netip.Addr) {
		t.Helper()
		l.eventually(what, func() bool { return slices.Equal(l.routes.via("2001:db8::/48"), want) })
	}
	for _, a := range peers {
		l.eventually(a.String(), func() bool { return l.status(a).State == "Established" })
	}
	via("both links", peers...)
	return r, peers, via
}

// TestParallelLinks_Slow ends each session from each side, and lets it return.
func TestParallelLinks_Slow(t *testing.T) {
	r, peers, via := parallelLinks(t)
	l := r.l
	for i, other := range []int{1, 0} {
		r.birdc("disable", fmt.Sprintf("node%d", i))
		via("the link that is left", peers[other])
		r.birdc("enable", fmt.Sprintf("node%d", i))
		via("both links again", peers...)
	}
	both := l.want.Peers
	for i := range both {
		l.want.Peers = both[i : i+1]
		l.set()
		via("the peer that is left", peers[i])
		l.want.Peers = both
		l.set()
		via("both peers again", peers...)
	}
}
