package gobgp

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestBadPeerDoesNotBlockSync checks that one unusable peer does not prevent the table from syncing after an agent
// restart, and that updates from the other peers still arrive.
func TestBadPeerDoesNotBlockSync(t *testing.T) {
	runSimulated(t, "its interface does not exist", func(t *testing.T, l *lab) {
		s := testBadPeer(t, l, netip.MustParseAddr("fe80::1%absent"), closedPort)
		if !strings.Contains(s.LastError, "no such network interface") {
			t.Errorf("the status lacks the reason: %+v", s)
		}
	})
	runSimulated(t, "it is unreachable", func(t *testing.T, l *lab) { testBadPeer(t, l, l.addr(99, 1), closedPort) })
	runSimulated(t, "it sends no End-of-RIB", func(t *testing.T, l *lab) {
		r := l.router(65009)
		r.evil().graceful.Store(true)
		l.want.Peers = nil // testBadPeer adds it
		testBadPeer(t, l, r.addr, 179)
	})
}

// TestLocalPeerDoesNotBlockSync_Slow has a peer at an address of the node, where the restart gate has its socket.
func TestLocalPeerDoesNotBlockSync_Slow(t *testing.T) {
	t.Parallel()
	t.Run("it is a daemon of this host", func(t *testing.T) {
		t.Parallel()
		l := newLab(t)
		testBadPeer(t, l, l.addr(1, 1), closedPort)
	})
	t.Run("it has the loopback address", func(t *testing.T) {
		t.Parallel()
		testBadPeer(t, newLab(t), netip.MustParseAddr("127.0.0.1"), closedPort)
	})
}

// testBadPeer returns the last status of the bad peer.
func testBadPeer(t *testing.T, l *lab, bad netip.Addr, port uint16) PeerStatus {
	a, b := l.router(65001), l.router(65002)
	l.want.Peers = append(l.want.Peers, bgp.Peer{
		Addr: bad, Port: port, ASN: 65009, LocalASN: ownASN, Multihop: true, RestartTime: bgp.DefaultRestartTime,
		HoldTime: bgp.DefaultHoldTime, Keepalive: bgp.DefaultHoldTime / 3, NextHopMode: model.NextHopAuto, Resource: "trouble",
	})
	l.start(func(c *Config) { c.Restarting = true })
	a.start("192.0.2.0/24")
	b.start("198.51.100.0/24")
	l.up(a, b)
	l.eventually("sync", func() bool { return l.routes.syncs() == 1 })
	l.eventually("both routes", func() bool {
		return len(l.routes.via("192.0.2.0/24")) == 1 && len(l.routes.via("198.51.100.0/24")) == 1
	})
	if a.fake != nil {
		a.fake.replace("192.0.2.0/24", "203.0.113.0/24")
	} else {
		a.birdConfig([]string{"203.0.113.0/24"}, "")
		a.birdc("configure")
	}
	l.eventually("the changed routes", func() bool {
		return l.routes.via("192.0.2.0/24") == nil && len(l.routes.via("203.0.113.0/24")) == 1
	})
	if strings.Contains(l.log.String(), "no restart gate") {
		t.Error("the peers returned without the gate")
	}
	return l.status(bad)
}

// TestPortTaken checks that the status names the remedy if another process uses the BGP port, and that the speaker
// starts once the port is free.
func TestPortTaken(t *testing.T) {
	t.Parallel()
	other, err := net.Listen("tcp4", "0.0.0.0:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	l := newLab(t)
	l.want.ListenPort, l.want.ListenAddrs = other.Addr().(*net.TCPAddr).AddrPort().Port(), []netip.Addr{netip.IPv4Unspecified()}
	l.start()
	l.eventually("the reason", func() bool { return strings.Contains(l.node.Status().Error, "bindMode NodeIP") })
	other.Close()
	l.eventually("a speaker that listens", func() bool { s := l.node.Status(); return s.Error == "" && s.Synced })
}

// TestStaleRoutesAfterPeerRestart checks that a route is removed if the peer does not advertise it again after its
// restart, whether it reconnects with or without graceful restart (RFC 4724, section 4.2).
func TestStaleRoutesAfterPeerRestart(t *testing.T) {
	runSimulated(t, "graceful", func(t *testing.T, l *lab) { testStaleRoutes(t, l, bgp.DefaultRestartTime) })
	runSimulated(t, "not graceful", func(t *testing.T, l *lab) { testStaleRoutes(t, l, 0) })
}

func TestStaleRoutesAfterPeerRestart_Slow(t *testing.T) {
	t.Parallel()
	for name, restartTime := range map[string]time.Duration{"graceful": bgp.DefaultRestartTime, "not graceful": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testStaleRoutes(t, newLab(t), restartTime)
		})
	}
}

// testStaleRoutes restarts a router, which returns with the given restart time.
func testStaleRoutes(t *testing.T, l *lab, restartTime time.Duration) {
	r := l.router(65001)
	l.advertise("10.244.1.0/26")
	l.start()
	const stays, goes = "192.0.2.0/24", "198.51.100.0/24"
	r.start(stays, goes)
	l.up(r)
	l.eventually("both routes", func() bool { return l.routes.len() == 2 })
	r.crash()
	l.eventually("the session is down", func() bool { return l.status(r.addr).State != "Established" })
	if l.routes.len() != 2 {
		t.Errorf("routes were dropped at once: %v", l.routes)
	}
	r.restartTime = restartTime
	r.start(stays)
	l.eventually("the stale route is removed", func() bool { return l.routes.via(goes) == nil })
	l.eventually("both sides have the remaining routes", func() bool { return len(l.routes.via(stays)) == 1 && r.has("10.244.1.0/26") })
}

// TestListensWhenConfigured checks that the first accepted connection receives an OPEN. A peer whose connection is
// accepted and then closed may drop the routes that it holds for our graceful restart.
func TestListensWhenConfigured(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	r := l.router(65001)
	for i := range 500 { // adding these routes lengthens the time between StartBgp and AddPeer
		l.advertise(fmt.Sprintf("10.%d.%d.0/26", 200+i/256, i%256))
	}
	done := make(chan error, 1)
	go func() {
		var c net.Conn
		err := sandbox.Wait{Timeout: sandbox.NoTimeout}.Poll(t.Context(), func() (err error) {
			c, err = dialIn(r.name, net.JoinHostPort(r.far.String(), "179"))
			return err
		})
		if err == nil {
			_, _, err = readMessage(c)
			c.Close()
		}
		done <- err
	}()
	l.start(func(c *Config) { c.Restarting = true })
	select {
	case err := <-done:
		if err != nil {
			t.Errorf("the first connection was accepted and closed: %v", err)
		}
	case <-time.After(4 * time.Minute):
		t.Error("the speaker does not listen")
	}
}

// dialIn connects from a network namespace.
func dialIn(ns, addr string) (c net.Conn, err error) {
	err = sandbox.Do(ns, func() (err error) { c, err = net.DialTimeout("tcp", addr, time.Second); return err })
	return c, err
}

// slowly lets each speaker process run only 10% of the time, as on an overloaded node.
func slowly(l *lab) func(*Config) {
	return func(c *Config) {
		start := c.Start
		c.Start = func(ctx context.Context) (Instance, error) {
			inst, err := start(ctx)
			if err != nil {
				return nil, err
			}
			speaker, err := os.FindProcess(l.inst.Load().pid) // uses a pidfd, so a reused PID is never signalled
			if err != nil {
				return nil, err
			}
			go func() {
				for signal := syscall.SIGSTOP; ; {
					select {
					case <-inst.Died():
						return
					default:
					}
					_ = speaker.Signal(signal)
					if signal == syscall.SIGSTOP {
						signal = syscall.SIGCONT
						time.Sleep(90 * time.Millisecond)
					} else {
						signal = syscall.SIGSTOP
						time.Sleep(10 * time.Millisecond)
					}
				}
			}()
			return inst, nil
		}
	}
}

// TestKilledStarved_Timing checks that a restart of a CPU-starved speaker loses no routes, although the peers try to
// connect before they are configured.
func TestKilledStarved_Timing(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	a, b, c := l.router(65001), l.router(65002), l.router(65003)
	l.advertise("10.244.1.0/26")
	l.start(slowly(l))
	a.frr("192.0.2.0/24")
	b.bird([]string{"203.0.113.0/24"}, "connect retry time 1;")
	c.bird([]string{"198.51.100.0/24"}, "connect retry time 1;")
	x := l.watched(a, b, c)
	x.watch()
	for i := range 4 {
		x.again()
		l.eventually("sync", func() bool { return l.routes.syncs() == i+2 })
		x.over(fmt.Sprintf("10.244.%d.0/26", i+2))
	}
}
