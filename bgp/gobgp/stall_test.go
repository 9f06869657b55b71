package gobgp

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
	"github.com/causeway-net/causeway/internal/model"
)

func TestDeadlineExcludesStalls(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(1000+s), 0) }
	var s stalls
	for _, second := range []int{0, 1, 2, 10, 11} { // a stall from 3 to 10
		s.beat(at(second), time.Second)
	}
	for _, x := range []struct {
		name             string
		now, start, wait int
		want             time.Time
	}{
		{"over before the stall", 11, 0, 2, at(2)},
		{"spans the stall", 11, 0, 6, at(13)},
		{"begins in the stall", 11, 5, 1, at(11)},
		{"begins after the stall", 11, 11, 6, at(17)},
		{"a stall that no heartbeat has recorded yet", 60, 11, 6, at(65).Add(minStall)},
	} {
		if got := s.deadlineAt(at(x.now), at(x.start), time.Duration(x.wait)*time.Second); !got.Equal(x.want) {
			t.Errorf("%s: deadline after %v, want %v", x.name, got.Sub(at(0)), x.want.Sub(at(0)))
		}
	}
}

func (l *lab) signal(s syscall.Signal) {
	l.t.Helper()
	if err := l.inst.Load().signal(s); err != nil {
		l.t.Fatal(err)
	}
}

// reportedStall returns the duration of the stall in the node's status, or 0.
func (l *lab) reportedStall() time.Duration {
	_, text, _ := strings.Cut(l.node.Glance().Error, "has not responded for ")
	stall, _ := time.ParseDuration(text) // 0 without a report
	return stall
}

// TestSpeakerStallsAtRestart stops a restarted speaker for longer than pace.gate, pace.window and callTimeout. No route
// may be lost.
func TestSpeakerStallsAtRestart(t *testing.T) { simulate(t, testSpeakerStallsAtRestart) }

func testSpeakerStallsAtRestart(t *testing.T, l *lab) {
	a, b := l.router(65001), l.router(65002)
	l.advertise("10.244.1.0/26")
	l.start()
	a.start(keptRoute)
	b.start(staleRoute)
	x := l.watched(a, b)
	l.eventually("routes", func() bool { return l.routes.len() == 2 })
	x.watch()
	l.kill()
	l.eventually("peers are added again", func() bool { return strings.Count(l.log.String(), "peer added") >= 4 })
	l.signal(syscall.SIGSTOP)
	l.eventually("the stall is reported", func() bool { return l.reportedStall() >= 12*time.Second })
	l.signal(syscall.SIGCONT)
	l.eventually("sync", func() bool { return l.routes.syncs() == 2 && l.node.Glance().Error == "" })
	x.over("10.244.2.0/26")
}

func TestHungSpeakerIsReplaced(t *testing.T) { simulate(t, testHungSpeakerIsReplaced) }

func TestHungSpeakerIsReplaced_Slow(t *testing.T) {
	t.Parallel()
	testHungSpeakerIsReplaced(t, newLab(t))
}

func testHungSpeakerIsReplaced(t *testing.T, l *lab) {
	r := l.router(65001)
	l.advertise("10.244.1.0/26")
	p := patientPace
	p.hung = callTimeout
	l.startPaced(p)
	r.start(keptRoute)
	x := l.watched(r)
	x.watch()
	l.signal(syscall.SIGSTOP)
	l.eventually("sync of a new speaker", func() bool { return l.routes.syncs() == 2 })
	x.over("10.244.2.0/26")
}

// TestIfDown deletes a peer with an established session, with and without the precondition erratum.IfDown.
func TestIfDown(t *testing.T) { simulate(t, testIfDown) }

func testIfDown(t *testing.T, l *lab) {
	peer := l.fakePeer(65001, false, nil)
	l.start()
	l.eventually("session", func() bool { return l.status(peer.addr).State == "Established" })
	conn, err := l.inst.Load().Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	client, addr := api.NewGobgpApiClient(conn), peer.addr.String()
	if _, err := client.DeletePeer(erratum.IfDown(t.Context(), addr), &api.DeletePeerRequest{Address: addr}); !erratum.IsUp(err) || !peer.firstSessionUp() {
		t.Fatalf("corrected: error %v, session kept: %t", err, peer.firstSessionUp())
	}
	if _, err := client.DeletePeer(t.Context(), &api.DeletePeerRequest{Address: addr}); err != nil {
		t.Fatal(err)
	}
	l.eventually("plain GoBGP ends the session", func() bool { return !peer.firstSessionUp() })
}

// transitRouters adds two routers. An export filter lets the node re-advertise the second router's routes to the first.
func (l *lab) transitRouters() (first, second *router) {
	first, second = l.router(65001, func(p *bgp.Peer) { p.Filters = "f" }), l.router(65002)
	l.want.Filters = []model.BGPFilter{{Name: "f", ExportV4: []model.FilterRule{{Accept: true}}}}
	l.advertise("10.244.1.0/26")
	return first, second
}

// TestRestartDoesNotWaitForAbsentPeer checks that End-of-RIB is not deferred for a peer that had no session under the
// previous agent.
func TestRestartDoesNotWaitForAbsentPeer(t *testing.T) {
	simulate(t, testRestartDoesNotWaitForAbsentPeer)
}

func testRestartDoesNotWaitForAbsentPeer(t *testing.T, l *lab) {
	tor, absent := l.transitRouters()
	file := filepath.Join(t.TempDir(), "absent-peers")
	withFile := func(c *Config) { c.AbsentFile = file }
	p := defaultPace
	p.window = time.Second
	l.startPaced(p, withFile)
	tor.start(keptRoute)
	x := l.watched(tor)
	x.watch()
	l.eventually("the absent peer is saved", func() bool {
		saved, err := loadAbsent(file)
		return err == nil && len(saved) == 1 && saved[absent.addr]
	})
	l.end()
	p.gate, p.window = time.Hour, time.Hour
	l.startPaced(p, withFile, func(c *Config) { c.Restarting = true })
	l.up(tor)
	l.eventually("the gate is released", func() bool { return strings.Contains(l.log.String(), "sync finished") })
	x.over("10.244.2.0/26")
	absent.start()
	l.eventually("the peer is no longer absent", func() bool { _, err := os.Stat(file); return os.IsNotExist(err) })
}

// TestStopWhileEndOfRIBIsDeferred stops the agent while one peer has reconnected and the node waits for the other.
func TestStopWhileEndOfRIBIsDeferred(t *testing.T) { simulate(t, testStopWhileEndOfRIBIsDeferred) }

func testStopWhileEndOfRIBIsDeferred(t *testing.T, l *lab) {
	tor, _ := l.transitRouters()
	p := defaultPace
	p.window = time.Second
	l.startPaced(p)
	tor.start(keptRoute)
	x := l.watched(tor)
	x.watch()
	for range 2 {
		l.end()
		l.start(func(c *Config) { c.Restarting = true })
		l.up(tor)
	}
	x.over("10.244.2.0/26")
}

// TestWithdrawDuringDeferral checks that a route that is deleted while GoBGP suppresses updates is withdrawn
// afterwards.
func TestWithdrawDuringDeferral(t *testing.T) { simulate(t, testWithdrawDuringDeferral) }

func testWithdrawDuringDeferral(t *testing.T, l *lab) {
	tor := l.router(65001)
	l.router(65002)
	l.advertise("10.244.1.0/26")
	tor.start()
	l.start(func(c *Config) { c.Restarting = true })
	l.eventually("advertised", func() bool { return tor.has("10.244.1.0/26") })
	l.want.Adverts = nil
	l.set()
	l.eventually("withdrawn", func() bool { return !tor.has("10.244.1.0/26") })
}
