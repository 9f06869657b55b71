package gobgp

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp"
)

// silence makes the router drop all packets. Its link stays up.
func (r *router) silence() {
	r.run("nft", "table inet dead { chain i { type filter hook prerouting priority 0; policy drop; }; chain o { type filter hook postrouting priority 0; policy drop; }; }")
}

const longRestart = "graceful restart time 3600;"

// TestHoldTimerExpires checks that a silent peer's routes are removed when the hold timer expires, without waiting for
// its restart time.
func TestHoldTimerExpires(t *testing.T) { simulate(t, testHoldTimerExpires) }

func testHoldTimerExpires(t *testing.T, l *lab) {
	r := l.router(65001)
	r.restartTime = time.Hour
	r.start(keptRoute)
	l.start()
	l.eventually("the route", func() bool { return l.routes.len() == 1 && l.routes.syncs() == 1 })
	time.Sleep(2 * bgp.DefaultHoldTime)
	if s := l.status(r.addr); s.Flaps != 0 {
		t.Fatalf("a session with KEEPALIVEs has ended: %+v", s)
	}

	// The last KEEPALIVE is at most a third of the hold time old.
	r.fake.silence()
	time.Sleep(bgp.DefaultHoldTime*2/3 - time.Second)
	if l.routes.len() != 1 {
		t.Error("the route was removed before the hold timer had expired")
	}
	l.within(bgp.DefaultHoldTime/3+2*time.Second, "no route", func() bool { return l.routes.len() == 0 })
	l.eventually("the reason", func() bool { return strings.Contains(l.status(r.addr).Why, "sent NOTIFICATION: Hold Timer Expired") })
	r.start(keptRoute)
	l.eventually("the route again", func() bool { return l.routes.len() == 1 && l.status(r.addr).EndOfRIB })

	// When the session goes down the next time, graceful restart applies again.
	r.crashAndRefuse()
	if lost := l.routes.lost(); len(lost) != 1 {
		t.Errorf("removed %v", lost)
	}
}

func TestHoldTimerExpires_Slow(t *testing.T) {
	t.Parallel()
	setUp := func(t *testing.T, form string) (*lab, directRouter) {
		t.Parallel()
		l := newLab(t)
		r := l.directRouter(form, func(p *bgp.Peer) { p.HoldTime, p.Keepalive = 12*time.Second, time.Second })
		r.configure(longRestart + "keepalive time 1;")
		r.startBird()
		return l, r
	}
	t.Run("plain GoBGP", func(t *testing.T) {
		l, r := setUp(t, "IPv4")
		s := l.startPlain()
		l.eventually("the route", func() bool { return s.routes(r.addr) == 1 })
		r.silence()
		l.eventually("a graceful restart", func() bool { return s.peer(r.addr).GetGracefulRestart().GetPeerRestarting() && s.routes(r.addr) == 1 })
	})
	for _, form := range []string{"IPv4", "link-local"} {
		t.Run(form, func(t *testing.T) {
			l, r := setUp(t, form)
			l.start()
			l.eventually("the route", func() bool { return l.routes.len() == 1 && l.routes.syncs() == 1 })
			r.silence()
			l.eventually("no route", func() bool { return l.routes.len() == 0 })
			l.eventually("the reason", func() bool { return strings.Contains(l.status(r.addr).Why, "sent NOTIFICATION: Hold Timer Expired") })
			r.run("nft", "delete table inet dead")
			l.eventually("the route again", func() bool { return l.routes.len() == 1 && l.status(r.addr).EndOfRIB })

			// When the session goes down the next time, graceful restart applies again.
			r.crashAndRefuse()
			if lost := l.routes.lost(); len(lost) != 1 {
				t.Errorf("removed %v", lost)
			}
		})
	}
}

// TestCarrierLoss checks that a directly connected peer's routes are removed when its link goes down, and do not return
// without a new session.
func TestCarrierLoss(t *testing.T) { testCarrierLoss(t, "IPv4", "", func(directRouter) {}) }

func TestCarrierLoss_Slow(t *testing.T) {
	t.Parallel()
	t.Run("link-local with a password", func(t *testing.T) { testCarrierLoss(t, "link-local", "lab-only", func(directRouter) {}) })
	t.Run("in graceful restart", func(t *testing.T) { testCarrierLoss(t, "IPv6", "", func(r directRouter) { r.crashAndRefuse() }) })
}

// testCarrierLoss calls before when the route is installed, and then takes the link down.
func testCarrierLoss(t *testing.T, form, password string, before func(directRouter)) {
	t.Parallel()
	l := newLab(t)
	r := l.directRouter(form, func(p *bgp.Peer) { p.Password, p.HoldTime = password, time.Hour })
	extra := longRestart + "hold time 3600;"
	if password != "" {
		extra += withPassword
	}
	r.configure(extra)
	r.run("sysctl", "-qw", "net.ipv6.conf.eth0.keep_addr_on_down=1")
	r.startBird()
	l.start()
	l.eventually("the route", func() bool { return l.routes.len() == 1 && l.routes.syncs() == 1 })
	before(r)
	r.silence()
	r.run("ip", "link", "set", "eth0", "down")
	l.eventually("no route", func() bool { return l.routes.len() == 0 })
	l.eventually("the reason", func() bool { return l.status(r.addr).Why == "link v"+r.name+" is down" })
	r.run("ip", "link", "set", "eth0", "up")
	l.eventually("the link is back", func() bool { return !strings.Contains(l.status(r.addr).Why, "is down") })
	if s := l.status(r.addr); l.routes.len() != 0 || s.State == "Established" || s.Flaps != 1 {
		t.Errorf("routes %v, status %+v", l.routes, s)
	}
}

// TestSpareRouterAfterCarrierLoss checks that a less preferred path is used while the best path's link is down.
func TestSpareRouterAfterCarrierLoss(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	best, spare := l.router(65001), l.router(65002)
	best.bird([]string{keptRoute}, longRestart)
	spare.birdFilter([]string{keptRoute}, "bgp_path.prepend(65002);")
	l.start()
	via := func(r *router) {
		t.Helper()
		l.eventually("the route via "+r.name, func() bool { return slices.Equal(l.routes.via(keptRoute), []netip.Addr{r.addr}) })
	}
	l.up(best, spare)
	for range 2 {
		via(best)
		l.eventually("sync", func() bool { return l.routes.syncs() == 1 })
		must(t, "ip", "link", "set", "v"+best.name, "down")
		via(spare)
		must(t, "ip", "link", "set", "v"+best.name, "up")
	}
	via(best)
}

// recreateLink replaces the link of a link-local router with a new one of the same name. tries receives one value for
// each connection over the new link.
func (r directRouter) recreateLink() (tries <-chan struct{}) {
	t, link := r.l.t, "v"+r.name
	must(t, "ip", "link", "del", link)
	must(t, "ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", r.name)
	must(t, "ip", "link", "set", link, "addrgenmode", "none")
	must(t, "ip", "link", "set", link, "up")
	must(t, "ip", "addr", "add", "fe80::11/64", "dev", link, "nodad")
	r.run("ip", "link", "set", "eth0", "up")
	r.run("ip", "addr", "add", "fe80::1/64", "dev", "eth0", "nodad")
	tries, _ = r.refuse(179)
	return tries
}

// TestPlainGoBGPKeepsOldLink_Slow shows the defect that erratum/zonecache.go corrects. The test is not parallel,
// because other tests would refresh this process's cache of interface indexes.
func TestPlainGoBGPKeepsOldLink_Slow(t *testing.T) {
	l := newLab(t)
	r := l.directRouter("link-local", func(*bgp.Peer) {})
	s := l.startPlain()
	failures := func() int { return strings.Count(s.log.String(), "failed to connect") }
	l.eventually("an attempt over the old link", func() bool { return failures() > 0 })
	tries := r.recreateLink()
	before := failures()
	l.eventually("two attempts with the old index", func() bool { return failures() >= before+2 })
	if len(tries) > 0 {
		t.Error("GoBGP uses the new link")
	}
}

// TestLinkIsCreatedAgain_Slow checks that a link-local peer is reached over a new link of the same name.
func TestLinkIsCreatedAgain_Slow(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	r := l.directRouter("link-local", func(*bgp.Peer) {})
	r.configure("passive on;")
	r.startBird()
	l.start()
	l.eventually("the route", func() bool { return l.routes.len() == 1 && l.routes.syncs() == 1 })
	r.killBird()
	tries := r.recreateLink()
	l.eventually("a connection over the new link", func() bool { return len(tries) > 0 })
	l.eventually("the link is up", func() bool { return !strings.Contains(l.status(r.addr).Why, "is down") })
}

// TestNotificationBeforeEstablished checks that the status names the NOTIFICATION with which either side rejects an
// OPEN.
func TestNotificationBeforeEstablished(t *testing.T) {
	t.Parallel()
	setUp := func(t *testing.T, change func(*bgp.Peer)) (*lab, *router) {
		t.Parallel()
		l := newLab(t)
		r := l.router(65001, change)
		r.bird(nil, "")
		return l, r
	}
	wrongLocalAS := func(p *bgp.Peer) { p.LocalASN = 64999 }
	t.Run("plain GoBGP", func(t *testing.T) {
		l, r := setUp(t, wrongLocalAS)
		s := l.startPlain()
		l.eventually("a NOTIFICATION", func() bool { return s.peer(r.addr).GetState().GetMessages().GetReceived().GetNotification() > 0 })
		if strings.Contains(s.log.String(), "received notification") {
			t.Error("GoBGP logs the NOTIFICATION itself")
		}
	})
	for want, change := range map[string]func(*bgp.Peer){
		"received NOTIFICATION: OPEN Message Error, Bad Peer AS (2/2)": wrongLocalAS,
		"sent NOTIFICATION: OPEN Message Error, Bad Peer AS (2/2)":     func(p *bgp.Peer) { p.ASN = 65009 },
	} {
		t.Run(strings.Fields(want)[0], func(t *testing.T) {
			l, r := setUp(t, change)
			l.start()
			l.eventually(want, func() bool { return strings.HasPrefix(l.status(r.addr).Why, want) })
		})
	}
}
