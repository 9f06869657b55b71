package gobgp

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

var egressPrefixes = []netip.Prefix{netip.MustParsePrefix("203.0.113.1/32"), netip.MustParsePrefix("2001:db8:e::1/128")}

// hold makes the node a holder of egressPrefixes.
func (l *lab) hold(rank int, draining bool) {
	l.want.Egress, l.want.Adverts, l.want.GracefulShutdown = egressPrefixes, nil, draining
	for _, p := range egressPrefixes {
		l.want.Adverts = append(l.want.Adverts, bgp.Advert{Prefix: p, Padding: 8 * rank})
	}
	if draining {
		l.want.DemoteEgress()
	}
	if l.node != nil {
		l.set()
	}
}

// ends returns the addresses of one end of a dual-stack link, in the order of egressPrefixes.
func (l *lab) ends(link, host int) []netip.Addr {
	return []netip.Addr{l.addr(link, host), netip.MustParseAddr(fmt.Sprintf("fd00:e:%d:%d::%d", l.id, link, host))}
}

func (l *lab) session(local, remote netip.Addr, asn uint32, node string) {
	l.want.Peers = append(l.want.Peers, bgp.Peer{
		Addr: remote, Port: 179, ASN: asn, LocalASN: l.want.ASN, LocalAddr: local, Multihop: asn != l.want.ASN, RestartTime: bgp.DefaultRestartTime,
		HoldTime: bgp.DefaultHoldTime, Keepalive: bgp.DefaultHoldTime / 3, NextHopMode: model.NextHopAuto, Node: node, Mesh: node != "",
	})
	if !slices.Contains(l.want.ListenAddrs, local) {
		l.want.ListenAddrs = append(l.want.ListenAddrs, local)
	}
}

// rackOf returns a router that has a dual-stack link and two sessions with each node.
func rackOf(t *testing.T, asn uint32, nodes ...*lab) *router {
	r := &router{l: nodes[0], name: fmt.Sprint("tor", nodes[0].id), addr: nodes[0].addr(1, 2), asn: asn, dir: t.TempDir()}
	sandbox.AddNetNS(t, r.name)
	for _, l := range nodes {
		link := fmt.Sprint("egress", l.id)
		must(t, "ip", "link", "add", link, "type", "veth", "peer", "name", link, "netns", r.name)
		for i, options := range []string{"/24", "/64 nodad"} {
			local, remote := l.ends(1, 1)[i], l.ends(1, 2)[i]
			must(t, "ip", strings.Fields(fmt.Sprint("addr add dev ", link, " ", local, options))...)
			r.run(strings.Fields(fmt.Sprint("ip addr add dev ", link, " ", remote, options))...)
			l.session(local, remote, asn, "")
		}
		must(t, "ip", "link", "set", link, "up")
		r.run("ip", "link", "set", link, "up")
	}
	return r
}

// rackKind is a kind of ToR.
type rackKind struct {
	name       string
	asn        uint32
	start      func(*router, string, ...*lab)
	option     string // of start
	allowOwnAS int    // of the nodes' sessions
}

var (
	birdRacks = []rackKind{
		{name: "BIRD eBGP", asn: 65001, start: (*router).birdRack},
		{name: "BIRD iBGP", asn: ownASN, start: (*router).birdRack, option: "rr client;"},
	}
	frrRacks = []rackKind{
		{name: "FRR eBGP", asn: 65001, start: (*router).frrRack, option: "as-override"},
		{name: "FRR iBGP", asn: ownASN, start: (*router).frrRack, option: "route-reflector-client"},
	}
)

// frrRack starts FRR with ECMP. option is set on every neighbour.
func (r *router) frrRack(option string, nodes ...*lab) {
	config := fmt.Sprintf("router bgp %d\n bgp router-id %s\n no bgp ebgp-requires-policy\n no bgp default ipv4-unicast\n bgp bestpath as-path multipath-relax\n", r.asn, r.addr)
	for _, l := range nodes {
		for i, family := range []string{"ipv4", "ipv6"} {
			config += fmt.Sprintf(" neighbor %[1]s remote-as %[2]d\n neighbor %[1]s timers connect 1\n address-family %[3]s unicast\n  neighbor %[1]s activate\n  neighbor %[1]s %[4]s\n exit-address-family\n",
				l.ends(1, 1)[i], ownASN, family, option)
		}
	}
	r.startFRR(config)
}

// birdRack starts BIRD with ECMP. option is set in every session. BIRD ignores GRACEFUL_SHUTDOWN.
func (r *router) birdRack(option string, nodes ...*lab) {
	r.write("bird.conf", r.birdRackConfig(option, nodes...))
	r.startBird()
}

const birdSession = "protocol bgp { local %s as %d; neighbor %s as %d; direct; connect delay time 1; connect retry time 2; error wait time 1, 2; %s %s { import all; export all; }; }\n"

func (r *router) birdRackConfig(option string, nodes ...*lab) string {
	config := fmt.Sprintf("router id %s;\nprotocol device {}\n", r.addr)
	for i, family := range []string{"ipv4", "ipv6"} {
		config += fmt.Sprintf("protocol kernel { %s { export all; }; merge paths on; }\n", family)
		for _, l := range nodes {
			config += fmt.Sprintf(birdSession, l.ends(1, 2)[i], r.asn, l.ends(1, 1)[i], l.want.ASN, option, family)
		}
	}
	return config
}

// awaitDelivery waits until the router's kernel routes both egress addresses to the node, and to no other.
func (r *router) awaitDelivery(to *lab, when string) {
	r.l.t.Helper()
	labWait.Eventually(r.l.t, func() string {
		for i, family := range []string{"-4", "-6"} {
			out, _ := exec.Command("ip", family, "-n", r.name, "route", "show", egressPrefixes[i].String()).CombinedOutput()
			if strings.Count(string(out), " dev ") != 1 || !strings.Contains(string(out), fmt.Sprintf(" dev egress%d ", to.id)) {
				return fmt.Sprintf("%s: want a route over egress%d, got %q", when, to.id, out)
			}
		}
		return ""
	})
}

// awaitEgressRoutes waits until the node's routes to the egress addresses have the next hops via; nil means no routes.
func (l *lab) awaitEgressRoutes(via []netip.Addr, when string) {
	l.t.Helper()
	l.eventually(fmt.Sprintf("%s: routes via %v", when, via), func() bool {
		return slices.Equal(slices.Concat(l.routes.via(egressPrefixes[0].String()), l.routes.via(egressPrefixes[1].String())), via)
	})
}

// TestEgressOrder checks which of two holders a ToR prefers, and the holders' own routes to the address.
func TestEgressOrder(t *testing.T) { testEgressOrder(t, birdRacks) }

func TestEgressOrder_Slow(t *testing.T) { testEgressOrder(t, frrRacks) }

func testEgressOrder(t *testing.T, racks []rackKind) {
	t.Parallel()
	for _, c := range racks {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			first, second := newLab(t), newLab(t)
			tor := rackOf(t, c.asn, first, second)
			active := func(a, standby *lab, when string) {
				t.Helper()
				tor.awaitDelivery(a, when)
				switch {
				case c.asn == ownASN:
					standby.awaitEgressRoutes(a.ends(1, 1), when)
					a.awaitEgressRoutes(nil, when)
				case c.option == "as-override":
					standby.awaitEgressRoutes(standby.ends(1, 2), when)
				default: // the ToR's path has the nodes' AS
					standby.awaitEgressRoutes(nil, when)
				}
			}
			first.hold(0, false)
			second.hold(1, false)
			second.start()
			c.start(tor, c.option, first, second)
			tor.awaitDelivery(second, "only the standby runs")
			first.start()
			active(first, second, "both run")
			first.hold(0, true)
			active(second, first, "the first drains")
			second.hold(1, true)
			active(first, second, "both drain")
			second.hold(1, false)
			active(second, first, "the second has returned")
			first.hold(0, false)
			active(first, second, "both have returned")

			leaving, cancel := context.WithCancel(t.Context())
			first.wg.Go(func() { first.node.Leave(leaving, time.Hour) })
			active(second, first, "the first shuts down and has not withdrawn yet")
			cancel()
		})
	}
}

// TestEgressASPerRack_Slow checks the order across two racks that have an AS each, and iBGP between node and ToR.
func TestEgressASPerRack_Slow(t *testing.T) {
	t.Parallel()
	first, second := newLab(t), newLab(t)
	second.want.ASN = ownASN + 1
	nodes, tors := []*lab{first, second}, []*router{rackOf(t, first.want.ASN, first), rackOf(t, second.want.ASN, second)}
	// In each ToR, the link to the other rack is named like the link to that rack's node.
	tors[0].run("ip", "link", "add", fmt.Sprint("egress", second.id), "type", "veth", "peer", "name", fmt.Sprint("egress", first.id), "netns", tors[1].name)
	for n, tor := range tors {
		link, config := fmt.Sprint("egress", nodes[1-n].id), tor.birdRackConfig("", nodes[n])
		for i, options := range []string{"/24", "/64 nodad"} {
			local, remote := first.ends(2, 1+n)[i], first.ends(2, 2-n)[i]
			tor.run(strings.Fields(fmt.Sprint("ip addr add dev ", link, " ", local, options))...)
			config += fmt.Sprintf(birdSession, local, tor.asn, remote, tors[1-n].asn, "", []string{"ipv4", "ipv6"}[i])
		}
		tor.run("ip", "link", "set", link, "up")
		tor.write("bird.conf", config)
		tor.startBird()
	}
	active := func(a *lab, when string) {
		t.Helper()
		for _, tor := range tors {
			tor.awaitDelivery(a, when)
		}
	}
	second.hold(1, false)
	second.start()
	active(second, "only the standby runs")
	first.hold(0, false)
	first.start()
	active(first, "both run")
	first.hold(0, true)
	active(second, "the first drains")
	first.hold(0, false)
	active(first, "the first has returned")
}

// TestEgressReadvertised checks the order among nodes, and at a ToR that peers only with a third node.
func TestEgressReadvertised(t *testing.T) { testEgressReadvertised(t, false) }

func TestEgressReflected_Slow(t *testing.T) { testEgressReadvertised(t, true) }

func testEgressReadvertised(t *testing.T, reflector bool) {
	t.Parallel()
	first, second, border := newLab(t), newLab(t), newLab(t)
	tor := rackOf(t, 65001, border)
	nodes := []*lab{first, second, border}
	for _, l := range nodes {
		for i, own := range l.ends(0, 1) {
			must(t, "ip", "addr", "add", own.String(), "dev", "lo")
			for _, other := range nodes {
				if other == l || reflector && l != border && other != border {
					continue
				}
				l.session(own, other.ends(0, 1)[i], ownASN, fmt.Sprint("node", other.id))
				if p := l.peer(other.ends(0, 1)[i]); reflector && l == border {
					p.RRClient, p.ClusterID = true, l.want.RouterID
				}
			}
		}
	}
	first.hold(0, false)
	second.hold(1, false)
	for _, l := range nodes {
		l.startPaced(patientPace)
	}
	tor.birdRack("", border)
	torPadding := func(want int, when string) {
		t.Helper()
		border.eventually(fmt.Sprintf("%s: padding %d at the ToR", when, want), func() bool {
			out := tor.birdc("show", "route", "all")
			return strings.Count(out, "BGP.as_path: 64512"+strings.Repeat(" 4294967294", want)+"\n") == 2
		})
	}
	active := func(a, standby *lab, padding int, when string) {
		t.Helper()
		border.awaitEgressRoutes(a.ends(0, 1), when)
		standby.awaitEgressRoutes(a.ends(0, 1), when)
		a.awaitEgressRoutes(nil, when)
		torPadding(padding, when)
	}
	active(first, second, 0, "both run")

	before := len(second.routes.lost())
	syncs := second.routes.syncs()
	second.kill()
	second.eventually("the standby's speaker is back", func() bool { return second.routes.syncs() > syncs })
	if lost := second.routes.lost()[before:]; len(lost) > 0 {
		t.Errorf("a speaker restart removed the standby's routes to %v", lost)
	}

	first.hold(0, true)
	active(second, first, 8, "the first drains")

	// The ToR now has a session with one holder, which is a standby.
	border.hold(2, false)
	torPadding(16, "the border node holds the address")
	border.awaitEgressRoutes(second.ends(0, 1), "the border node holds the address")
	border.want.Egress, border.want.Adverts = nil, nil
	border.set()
	active(second, first, 8, "the border node has released the address")

	// A BGPFilter applies as to any route.
	reject := []model.FilterRule{{}}
	border.want.Filters = []model.BGPFilter{{Name: "none", ExportV4: reject, ExportV6: reject}}
	for _, a := range border.ends(1, 2) {
		border.peer(a).Filters = "none"
	}
	border.set()
	border.eventually("the filter withdraws the routes", func() bool { return !strings.Contains(tor.birdc("show", "route", "all"), "BGP.as_path") })
}
