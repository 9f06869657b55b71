package gobgp

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

func (l *lab) leave(addrs ...netip.Addr) {
	l.want.LeaveRouters(addrs, addrs)
	l.set()
}

func (l *lab) awaitVia(when, prefix string, hops ...netip.Addr) {
	l.t.Helper()
	l.eventually(fmt.Sprintf("%s: %s via %v", when, prefix, hops), func() bool { return slices.Equal(l.routes.via(prefix), hops) })
}

// awaitAttributes waits until BIRD's route to the node's block has all the texts.
func (r *router) awaitAttributes(texts ...string) {
	r.l.t.Helper()
	r.l.eventually(fmt.Sprintf("%q at %s", texts, r.name), func() bool {
		details := r.details(ownBlock)
		return !slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(details, s) })
	})
}

// TestLeftRouter leaves one of two ToRs: alone, with filters, in a drain, through restarts, and when the other one fails.
func TestLeftRouter(t *testing.T) {
	t.Parallel()
	const both, only, drained = "203.0.113.0/24", "198.51.100.0/24", "192.0.2.0/24"
	l := newLab(t)
	lossy, good := l.router(65001), l.router(65002)
	l.want.Exchange = &bgp.Exchange{} // enables the fast path
	l.advertise(ownBlock)
	l.startPaced(patientPace)
	const drain = "if net = " + drained + " then bgp_community.add((65535,0));"
	lossy.birdFilter([]string{both, drained, only}, drain)
	good.birdFilter([]string{both, drained}, drain)
	inUse := func(when string) {
		t.Helper()
		l.awaitVia(when, both, lossy.addr, good.addr)
		l.awaitVia(when, drained, lossy.addr, good.addr)
		lossy.awaitAttributes("origin: IGP", "as_path: 64512\n")
	}
	left := func(when string) {
		t.Helper()
		l.awaitVia(when, both, good.addr)
		l.awaitVia(when, drained, good.addr)
		l.awaitVia(when, only, lossy.addr)
		lossy.awaitAttributes("origin: Incomplete", "as_path: 64512 64512 64512 64512\n", "(65535,0)")
		good.awaitAttributes("origin: IGP", "as_path: 64512\n")
	}
	inUse("at first")
	want := []model.Router{{Addr: lossy.addr, ID: lossy.addr}, {Addr: good.addr, ID: good.addr}}
	if got := l.node.Routers(); !slices.Equal(got, want) {
		t.Errorf("routers %v, want %v", got, want)
	}

	l.want.LeaveRouters([]netip.Addr{lossy.addr}, nil)
	l.set()
	lossy.awaitAttributes("origin: Incomplete", "as_path: 64512\n")
	if lossy.marked(ownBlock) {
		t.Error("the first step has GRACEFUL_SHUTDOWN")
	}
	l.leave(lossy.addr)
	left("left")
	own, learned := netip.MustParsePrefix(ownBlock), netip.MustParsePrefix(both)
	for _, r := range []*router{lossy, good} {
		reasons, err := l.node.Explain(t.Context(), []netip.Prefix{own, learned}, r.addr)
		if err != nil {
			t.Fatal(err)
		}
		for _, why := range []string{reasons[own].Advertised[0].Why, reasons[learned].Received[0].Why} {
			if strings.Contains(why, "lossy uplink") != (r == lossy) {
				t.Errorf("%s: %s", r.name, why)
			}
		}
	}
	l.leave()
	inUse("returned")
	if lossy.marked(ownBlock) || good.marked(ownBlock) {
		t.Error("GRACEFUL_SHUTDOWN remains after the return")
	}

	rules := []model.FilterRule{{Accept: true, Operations: []model.FilterOperation{{SetPriority: 10}, {AddCommunity: "64512:7"}}}}
	l.want.Filters = []model.BGPFilter{{Name: "prefer", ImportV4: rules, ExportV4: rules}}
	l.peer(lossy.addr).Filters = "prefer"
	l.set()
	l.awaitVia("a filter prefers the ToR", both, lossy.addr)
	l.leave(lossy.addr)
	left("with a filter")
	lossy.awaitAttributes("(64512,7)")

	l.want.GracefulShutdown = true
	l.set()
	good.awaitAttributes("(65535,0)")
	left("in a drain")
	if flaps := l.status(lossy.addr).Flaps + l.status(good.addr).Flaps; flaps != 0 {
		t.Errorf("%d sessions ended", flaps)
	}

	l.eventually("the first sync", func() bool { return l.routes.syncs() == 1 })
	l.kill()
	l.eventually("the second sync", func() bool { return l.routes.syncs() == 2 })
	left("after the speaker's restart")

	good.birdc("disable", "node")
	l.awaitVia("the other ToR has failed", both, lossy.addr)
	if lost := l.routes.lost(); len(lost) > 0 {
		t.Errorf("lost %v", lost)
	}
}

// TestLeftRouterKeepsEgress checks that a left ToR prefers another path to a Service, but not a standby holder.
func TestLeftRouterKeepsEgress(t *testing.T) {
	byOrigin := rackKind{name: "BIRD eBGP by ORIGIN alone", asn: 65001, start: (*router).birdRack, allowOwnAS: 1}
	testLeftRouterKeepsEgress(t, append([]rackKind{byOrigin}, birdRacks...))
}

func TestLeftRouterKeepsEgress_Slow(t *testing.T) { testLeftRouterKeepsEgress(t, frrRacks) }

func testLeftRouterKeepsEgress(t *testing.T, racks []rackKind) {
	t.Parallel()
	services := map[string]string{"-4": "198.51.100.7/32", "-6": "2001:db8:5::7/128"}
	for _, c := range racks {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			first, second := newLab(t), newLab(t)
			tor := rackOf(t, c.asn, first, second)
			for rank, l := range []*lab{first, second} {
				for i := range l.want.Peers {
					l.want.Peers[i].AllowOwnAS = c.allowOwnAS
				}
				l.hold(rank, false)
				l.advertise(services["-4"], services["-6"])
				l.start()
			}
			c.start(tor, c.option, first, second)
			await := func(when string, throughFirst bool) {
				t.Helper()
				for family, prefix := range services {
					first.eventually(when+": the route to "+prefix, func() bool {
						route := tor.run("ip", family, "route", "show", "table", "all", prefix)
						through := func(l *lab) bool { return strings.Contains(route, fmt.Sprintf(" dev egress%d ", l.id)) }
						return through(second) && through(first) == throughFirst
					})
				}
				tor.awaitDelivery(first, when)
			}
			await("at first", true)
			first.leave(first.ends(1, 2)...)
			await("left", false)
			first.leave()
			await("returned", true)
		})
	}
}
