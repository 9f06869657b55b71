package gobgp

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	newBlock     = "10.244.2.0/26" // only the agent advertises it
	foreignBlock = "10.244.9.0/26" // of another node
)

// birdOnNode runs BIRD in the place of the speaker, as Calico does. It advertises ownBlock and foreignBlock.
func (l *lab) birdOnNode(tors ...*router) (kill func()) {
	l.t.Helper()
	config := fmt.Sprintf("router id %s; protocol device {}\nprotocol static { ipv4; route %s blackhole; route %s blackhole; }\n",
		l.want.RouterID, ownBlock, foreignBlock)
	for _, r := range tors {
		config += fmt.Sprintf(`protocol bgp { local %s as %d; neighbor %s as %d; strict bind; graceful restart on;
  connect delay time 1; connect retry time 2; error wait time 1, 2; ipv4 { import none; export all; }; }
`, r.far, ownASN, r.addr, r.asn)
	}
	file := filepath.Join(l.t.TempDir(), "conf")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		l.t.Fatal(err)
	}
	cmd := exec.Command("bird", "-f", "-c", file, "-s", file+".ctl")
	cmd.Stderr = l.log
	if err := cmd.Start(); err != nil {
		l.t.Fatal(err)
	}
	kill = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	l.t.Cleanup(kill)
	return kill
}

// TestSecondRestart_Slow replaces BIRD by the speaker, as a takeover does. It kills the speaker while End-of-RIB is
// deferred for a mesh peer. The ToRs then delete the routes that are still stale (RFC 4724, section 4.2). The node's
// own block must not be among them.
func TestSecondRestart_Slow(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	tors := []*router{l.router(65001), l.router(65002)}
	l.router(ownASN, func(p *bgp.Peer) { p.Mesh = true }) // it never connects
	tors[0].frr()
	tors[1].bird(nil, "")
	killBird := l.birdOnNode(tors...)
	monitors := map[*router]*testLog{}
	for _, r := range tors {
		l.eventually("BIRD's routes at "+r.name, func() bool { return r.kernelHas(ownBlock) && r.kernelHas(foreignBlock) })
		monitors[r] = r.monitor()
	}
	killBird()
	l.restartTwice(tors, monitors)
}

// TestSecondRestart is TestSecondRestart_Slow with a router that has the stale routes from the start.
func TestSecondRestart(t *testing.T) {
	simulate(t, func(_ *testing.T, l *lab) {
		tor := l.router(65001)
		l.router(ownASN, func(p *bgp.Peer) { p.Mesh = true }) // it never connects
		tor.start()
		tor.fake.keepStale(ownBlock, foreignBlock)
		l.restartTwice([]*router{tor}, map[*router]*testLog{tor: tor.monitor()})
	})
}

// restartTwice starts the agent below ToRs that keep ownBlock and foreignBlock, and kills its first speaker.
func (l *lab) restartTwice(tors []*router, monitors map[*router]*testLog) {
	t := l.t
	l.advertise(ownBlock, newBlock)
	l.startDeferring()
	for _, r := range tors {
		l.eventually("the speaker's routes at "+r.name, func() bool { return r.kernelHas(newBlock) })
	}
	for _, r := range tors {
		if !r.kernelHas(foreignBlock) {
			t.Fatalf("%s has received End-of-RIB with the node's own routes:\n%s", r.name, monitors[r])
		}
	}
	l.kill()
	for _, r := range tors {
		l.eventually("deletion of the stale route at "+r.name, func() bool { return !r.kernelHas(foreignBlock) })
	}
	l.eventually("another speaker", func() bool { return l.node.Status().Restarts == 1 })
	l.up(tors...)
	for _, r := range tors {
		if events := monitors[r].String(); strings.Contains(events, ownBlock+" deleted") {
			t.Errorf("%s has deleted the node's block:\n%s", r.name, events)
		}
	}
}

// startDeferring starts a restarted agent that waits for all of its peers.
func (l *lab) startDeferring() {
	l.t.Helper()
	p := defaultPace
	p.gate = time.Hour
	p.window = time.Hour
	l.startPaced(p, func(c *Config) { c.Restarting = true })
	l.t.Cleanup(func() {
		l.stop()
		_ = l.inst.Load().signal(syscall.SIGKILL) // an orderly stop would wait for the gate
	})
}

// TestEarlyRoutesAreFiltered checks that export filters apply to the routes that are sent during the deferral. The peer
// has no graceful restart (osrg/gobgp#2596).
func TestEarlyRoutesAreFiltered(t *testing.T) { simulate(t, testEarlyRoutesAreFiltered) }

func testEarlyRoutesAreFiltered(t *testing.T, l *lab) {
	tor := l.fakePeer(65001, false, nil)
	l.router(ownASN) // it never connects
	rejected := netip.MustParsePrefix(newBlock)
	l.peer(tor.addr).Filters = "f"
	l.want.Filters = []model.BGPFilter{{Name: "f", ExportV4: []model.FilterRule{{CIDR: rejected, Match: model.FilterEqual}}}}
	l.advertise(ownBlock, newBlock) // equal attributes put both into one UPDATE
	l.startDeferring()
	l.eventually("the accepted route", func() bool {
		_, ok := tor.has(netip.MustParsePrefix(ownBlock))
		return ok
	})
	if _, ok := tor.has(rejected); ok {
		t.Errorf("the peer has received %s", rejected)
	}
}

// TestWithdrawAfterTheGate deletes a route after the restart gate is gone, while GoBGP still waits for the End-of-RIB
// of a connected peer (cloudnativelabs/kube-router#1323).
func TestWithdrawAfterTheGate(t *testing.T) { simulate(t, testWithdrawAfterTheGate) }

func testWithdrawAfterTheGate(t *testing.T, l *lab) {
	tor := l.router(65001)
	l.router(65002).evil().graceful.Store(true)
	tor.start()
	l.advertise(ownBlock)
	p := defaultPace
	p.gate = 4 * time.Second
	p.window = p.gate
	l.startPaced(p, func(c *Config) { c.Restarting = true })
	l.eventually("advertised", func() bool { return tor.has(ownBlock) })
	l.eventually("sync", func() bool { return l.routes.syncs() == 1 })
	l.want.Adverts = nil
	l.set()
	l.eventually("withdrawn", func() bool { return !tor.has(ownBlock) })
}
