package gobgp

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/bgp"
)

// TestLinkLocalPeers uses two routers with the same link-local address on two links. One session also carries IPv4
// (RFC 8950). Routes must be exchanged in both directions, use the right link, and be re-advertised with this node as
// next hop.
func TestLinkLocalPeers(t *testing.T) { testLinkLocalPeers(t, false) }

func TestLinkLocalPeers_Slow(t *testing.T) { testLinkLocalPeers(t, true) }

func testLinkLocalPeers(t *testing.T, restarts bool) {
	t.Parallel()
	l := newLab(t)
	unnumbered := func(asn uint32, families ...string) *router {
		r := l.router(asn, func(p *bgp.Peer) { p.LocalAddr = netip.Addr{} })
		link := "v" + r.name
		must(t, "ip", "-6", "addr", "add", "fe80::11/64", "dev", link, "nodad")
		r.run("ip", "-6", "addr", "add", "fe80::1/64", "dev", "eth0", "nodad")
		p := l.peer(r.addr)
		p.Addr = netip.MustParseAddr("fe80::1%" + link)
		var static, channels strings.Builder
		for _, f := range families {
			prefix, next := fmt.Sprintf("2001:db8:%d::/48", asn-65000), ""
			if f == "ipv4" {
				prefix, next = "192.0.2.0/24", "extended next hop on;"
			}
			fmt.Fprintf(&static, "protocol static { %s; route %s blackhole; }\n", f, prefix)
			fmt.Fprintf(&channels, "%s { import all; export where source = RTS_STATIC; %s };\n", f, next)
		}
		r.write("bird.conf", fmt.Sprintf(`router id %s;
protocol device {}
%s
protocol bgp node {
  local fe80::1 as %d; neighbor fe80::11%%eth0 as %d;
  graceful restart on; connect delay time 1; connect retry time 2; error wait time 1, 2;
  %s
}
`, r.addr, &static, asn, ownASN, &channels))
		r.addr = p.Addr
		return r
	}
	l.advertise("10.244.1.0/26", "fd44::/122")
	one, two, internal := unnumbered(65001, "ipv6"), unnumbered(65002, "ipv6", "ipv4"), l.router(ownASN)
	l.startPaced(patientPace)
	one.startBird()
	two.startBird()
	internal.bird(nil, "")
	l.up(one, two, internal)
	via := func(prefix string, r *router) {
		t.Helper()
		l.eventually(prefix+" via "+r.name, func() bool { return slices.Equal(l.routes.via(prefix), []netip.Addr{r.addr}) })
	}
	via("2001:db8:1::/48", one)
	via("2001:db8:2::/48", two)
	via("192.0.2.0/24", two)
	l.eventually("own routes at the routers", func() bool {
		return one.has("fd44::/122") && two.has("fd44::/122") && two.has("10.244.1.0/26")
	})
	if d := two.details("10.244.1.0/26"); !strings.Contains(d, "fe80::11") {
		t.Errorf("next hop of an IPv4 route: %s", d)
	}
	l.eventually("the internal peer's next hop is the node", func() bool {
		return strings.Contains(internal.details("192.0.2.0/24"), "BGP.next_hop: "+internal.far.String())
	})
	if !restarts {
		return
	}

	// The routes survive a crash of the speaker.
	l.eventually("in sync", func() bool { return l.routes.syncs() == 1 })
	l.kill()
	l.eventually("in sync again", func() bool { return l.routes.syncs() == 2 })
	via("2001:db8:1::/48", one)
	via("192.0.2.0/24", two)

	// They also survive the restart of a router that rejects connections at first.
	two.crashAndRefuse()
	two.startBird()
	l.eventually("End-of-RIB", func() bool { s := l.status(two.addr); return s.State == "Established" && s.EndOfRIB })
	via("192.0.2.0/24", two)
	if lost := l.routes.lost(); len(lost) > 0 {
		t.Errorf("lost %v", lost)
	}
}
