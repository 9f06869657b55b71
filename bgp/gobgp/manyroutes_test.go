package gobgp

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	wire "github.com/causeway-net/causeway/test/bgpwire"
)

// receiver adds a BIRD without routes of its own. With v6 its session is link-local, and carries both families.
func (l *lab) receiver(asn uint32, v6 bool, options string, change ...func(*bgp.Peer)) *router {
	r := l.router(asn, change...)
	ends := fmt.Sprintf("local %s as %d; neighbor %s as %d; multihop;", r.addr, asn, r.far, ownASN)
	channels := "ipv4 { import all; export none; add paths rx; };"
	id := r.addr
	if v6 {
		link := "v" + r.name
		must(l.t, "ip", "-6", "addr", "add", "fe80::11/64", "dev", link, "nodad")
		r.run("ip", "-6", "addr", "add", "fe80::1/64", "dev", "eth0", "nodad")
		p := l.peer(r.addr)
		p.LocalAddr = netip.Addr{}
		p.Addr = netip.MustParseAddr("fe80::1%" + link)
		r.addr = p.Addr
		ends = fmt.Sprintf("local fe80::1 as %d; neighbor fe80::11%%eth0 as %d;", asn, ownASN)
		channels = "ipv4 { import all; export none; extended next hop on; }; ipv6 { import all; export none; };"
	}
	r.write("bird.conf", fmt.Sprintf(`router id %s;
protocol device {}
protocol bgp node { %s graceful restart on; connect delay time 1; connect retry time 2; error wait time 1, 2; %s %s }
`, id, ends, options, channels))
	return r
}

var birdTotal = regexp.MustCompile(`(?m)^(\d+) of \d+ routes`)

// count returns the number of BIRD's routes, in both families, that match a filter expression.
func (r *router) count(where string) (n int) {
	for _, m := range birdTotal.FindAllStringSubmatch(r.birdc("show route where "+where+" count"), -1) {
		routes, _ := strconv.Atoi(m[1])
		n += routes
	}
	return n
}

// TestManyRoutes advertises full UPDATEs to BIRD with every operation of a filter, at a session's start.
func TestManyRoutes(t *testing.T) { testManyRoutes(t, 1000, false) }

// TestManyRoutes_Slow also does so after a change of the filter, and after restarts of the speaker and of the agent.
// Each step has other values, so no stale route matches.
func TestManyRoutes_Slow(t *testing.T) { testManyRoutes(t, manyRoutes, true) }

func testManyRoutes(t *testing.T, routes int, changes bool) {
	t.Parallel()
	l := newLab(t)
	routers := []*router{
		l.receiver(65001, false, ""),
		l.receiver(65002, false, "enable as4 off;"),
		l.receiver(65003, true, ""),
		l.receiver(ownASN, false, "", func(p *bgp.Peer) {
			p.RRClient = true
			p.ClusterID = netip.MustParseAddr("1.0.0.1")
			p.AddPath = true
		}),
	}
	for i := range routes {
		l.advertise(fmt.Sprintf("198.18.%d.%d/32", i/256, i%256), fmt.Sprintf("2001:db8::%x/128", i+1))
	}
	// operate sets the operations of a step, and returns BIRD's expression for their result.
	operate := func(step uint32) string {
		asn := 4200000000 + step
		l.transit(
			model.FilterOperation{AddCommunity: fmt.Sprint("65000:", step)},
			model.FilterOperation{AddCommunity: fmt.Sprint("65000:1:", step)},
			model.FilterOperation{SetPriority: model.FilterPriority - 200 - int(step)},
			model.FilterOperation{Prepend: slices.Repeat([]uint32{asn}, 10)},
		)
		return fmt.Sprintf("(65000,%d) ~ bgp_community && (65000,1,%[1]d) ~ bgp_large_community && %d ~ bgp_path", step, asn)
	}
	check := func(when, where string, perFamily int) {
		t.Helper()
		for _, r := range routers {
			want := perFamily
			if r.addr.Is6() {
				want *= 2
			}
			l.eventually(fmt.Sprintf("%s: %s has %d routes, and that is the count", when, r.name, want), func() bool {
				return l.status(r.addr).Advertised == uint64(want) && r.count(where) == want && r.count("true") == want
			})
		}
	}
	all := l.want.Adverts
	where := operate(1)
	l.start()
	for _, r := range routers {
		r.startBird()
	}
	check("at the start", where, routes)
	if !changes {
		return
	}

	where = operate(2)
	l.set()
	check("after a change of the filter", where, routes)
	if n := routers[3].count("bgp_local_pref = 202"); n != routes {
		t.Errorf("%d routes have the priority", n)
	}

	l.kill()
	l.eventually("a new speaker", func() bool { return l.node.Glance().Restarts == 1 })
	check("after a crash of the speaker", where, routes)

	l.end()
	where = operate(3)
	l.start(func(c *Config) { c.Restarting = true })
	check("after a restart of the agent", where, routes)

	l.want.Adverts = all[:2]
	l.set()
	check("after withdrawals", where, 1)

	routers[0].killBird()
	l.eventually("the end of a session", func() bool {
		s := l.status(routers[0].addr)
		if s.State != "Established" && s.Advertised != 0 {
			t.Fatalf("a session that is down has routes: %+v", s)
		}
		return s.State != "Established"
	})
	if strings.Contains(l.log.String(), "failed to serialize") {
		t.Error("GoBGP dropped an UPDATE")
	}
}

// TestUnsendable replaces a route by one that fits no UPDATE to a peer without four-octet AS numbers.
func TestUnsendable(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	from4 := l.plainPeer(65001, 90)
	from6 := l.wirePeer(65001, true, func(id netip.Addr) []byte {
		return wire.Open(65001, 90, id, wire.IPv6Unicast, wire.FourOctetAS(65001))
	})
	old := l.receiver(65002, true, "enable as4 off;")
	old4 := l.receiver(65003, false, "enable as4 off;")
	current := l.receiver(65004, true, "")
	l.transit()
	l.start()
	for _, r := range []*router{old, old4, current} {
		r.startBird()
	}
	prefix4, prefix6 := prefixf("203.0.113.1/32"), prefixf("2001:db8::/48")
	advertise := func(length int) {
		path := wire.ASPath(append([]uint32{65001}, slices.Repeat([]uint32{4200000001}, length)...)...)
		from4.send(wire.Update(nil, wire.Encode(wire.Origin, path, wire.NextHop(from4.addr)), wire.Prefix(prefix4)))
		from6.send(wire.Update(nil, wire.Encode(wire.Origin, path, wire.Reach(2, from6.addr.AsSlice(), wire.Prefix(prefix6))), nil))
	}
	check := func(r *router, routes int, unsendable string) {
		t.Helper()
		l.eventually(fmt.Sprintf("%s has %d routes, and lacks %q", r.name, routes, unsendable), func() bool {
			s := l.status(r.addr)
			return s.Advertised == uint64(routes) && s.Unsendable == unsendable && r.count("true") == routes
		})
	}
	advertise(1)
	check(old, 2, "")
	check(old4, 1, "")

	advertise(700)
	check(old, 0, "203.0.113.1/32, 2001:db8::/48")
	check(old4, 0, "203.0.113.1/32")
	check(current, 2, "")
	l.reported(old, prefix6.String(), false, "do not fit an UPDATE")

	advertise(2)
	check(old, 2, "")
	advertise(700)
	check(old4, 0, "203.0.113.1/32")
	from4.send(wire.Update(wire.Prefix(prefix4), nil, nil))
	check(old4, 0, "")
	l.unharmed(from4, from6)
}

// TestLargestUpdate has routes of each size around the limit. Each must arrive or be reported.
func TestLargestUpdate(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	from := l.plainPeer(65001, 90)
	to4, to6 := l.receiver(65002, false, ""), l.receiver(65003, true, "")
	l.transit(model.FilterOperation{Prepend: []uint32{65100, 65100}})
	l.start()
	to4.startBird()
	to6.startBird()
	const largest, sizes = 4044, 50
	for i := range sizes {
		from.send(wire.Route(prefixf("203.0.113.%d/32", i), 65001, from.addr, wire.Attr(wire.Transitive, 200, make([]byte, largest-i))))
	}
	// The largest route filled its message, and has gained five AS numbers. MP_REACH_NLRI has 17 bytes more than NEXT_HOP.
	for r, unsendable := range map[*router]int{to4: 5 * 4, to6: 5*4 + 17} {
		l.eventually(fmt.Sprintf("%s lacks %d routes", r.name, unsendable), func() bool {
			s := l.status(r.addr)
			return strings.HasSuffix(s.Unsendable, fmt.Sprintf("and %d more", unsendable-5)) &&
				s.Advertised == uint64(sizes-unsendable) && r.count("true") == sizes-unsendable
		})
	}
	l.unharmed(from)
}

// TestOldCounts checks that counts are marked while the speaker does not respond.
func TestOldCounts(t *testing.T) { simulate(t, testOldCounts) }

func testOldCounts(t *testing.T, l *lab) {
	to := l.plainPeer(65001, 90)
	l.advertise("10.244.1.0/26")
	l.start()
	current := func() bool {
		s := l.status(to.addr)
		return s.Advertised == 1 && s.CountedAt.IsZero()
	}
	l.eventually("the count", current)
	l.signal(syscall.SIGSTOP)
	l.eventually("the mark", func() bool { return !l.status(to.addr).CountedAt.IsZero() })
	l.signal(syscall.SIGCONT)
	l.eventually("the count without the mark", current)
}
