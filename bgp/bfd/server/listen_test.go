package server

import (
	"errors"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/causeway-net/causeway/bgp/bfd"
	"github.com/causeway-net/causeway/bgp/bfd/control"
)

var addrA, addrB = netip.MustParseAddr("10.1.0.1"), netip.MustParseAddr("10.1.0.2")

// patientMult makes the detection time longer than a minute, so that no load on the machine ends a session.
const patientMult = 255

// want configures one session.
func (e *host) want(local, peer netip.Addr, link string) {
	timers := defaultTimers
	timers.Mult = patientMult
	e.agent.Set([]control.Wanted{{Peer: peer, Local: local, Link: link, Timers: timers}}, false)
}

// TestPortInUse checks that the process survives a port conflict, reports it, sends nothing, and recovers.
func TestPortInUse(t *testing.T) {
	a, b := newHosts(t)
	other, err := net.ListenPacket("udp4", ":3784")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	b.start()
	b.want(addrB, addrA, "bfd0")
	b.await("started", addrA, func(control.Session) bool { return true })
	first := a.start()
	a.want(addrA, addrB, "bfd0")
	a.await("reporting the port", addrB, func(s control.Session) bool { return strings.Contains(s.Error, "UDP port 3784 is in use") })

	// The next process finds the session in the state file.
	_ = first.Process.Signal(syscall.SIGHUP)
	_ = first.Wait()
	a.start()
	a.awaitLog("cannot listen", 2)
	if s := b.agent.Sessions()[addrA]; s.PeerDiscr != 0 {
		t.Errorf("the peer received a packet during the conflict: %+v", s)
	}

	other.Close()
	a.await("up", addrB, func(s control.Session) bool { return up(s) && s.Error == "" })
}

// TestPeerOnLinkUsesMultihopPort has a peer that behaves like FRR with ttl-security.
func TestPeerOnLinkUsesMultihopPort(t *testing.T) {
	a, b := newHosts(t)
	first := a.start()
	b.start()
	a.want(addrA, addrB, "bfd0")
	b.want(addrB, addrA, "")
	a.await("up on port 4784", addrB, func(s control.Session) bool { return up(s) && s.MultihopPort })
	before := b.await("up", addrA, up)

	a.start()
	a.awaitLog("sessions resumed", 1)
	_ = first.Process.Signal(syscall.SIGTERM)
	_ = first.Wait()
	a.requireUndisturbed(b, before)
}

// TestSameAddressOnTwoLinks has one link-local address on two links. The sessions stay apart, and a session
// recovers when its link is deleted and created again.
func TestSameAddressOnTwoLinks(t *testing.T) {
	a, b := newHosts(t)
	address := func(link string) {
		ip(t, "addr add fe80::1/64 nodad dev "+link)
		ip(t, "link set "+link+" up")
		for _, args := range []string{"addr add fe80::2/64 nodad dev " + link, "link set " + link + " up"} {
			if out, err := exec.Command("nsenter", append([]string{"-t", b.netns, "-n", "ip"}, strings.Fields(args)...)...).CombinedOutput(); err != nil {
				t.Fatalf("ip %s: %v: %s", args, err, out)
			}
		}
	}
	create := func() {
		ip(t, "link add bfd1 type veth peer name bfd1 netns "+b.netns)
		address("bfd1")
	}
	address("bfd0")
	create()
	sessions := func(local, peer string) (out []control.Wanted) {
		timers := defaultTimers
		for _, link := range []string{"bfd1", "bfd0"} {
			out = append(out, control.Wanted{Peer: netip.MustParseAddr(peer).WithZone(link), Local: netip.MustParseAddr(local).WithZone(link), Link: link, Timers: timers})
			timers.Mult = patientMult // the session on bfd0 must survive a busy machine
		}
		return out
	}
	a.start()
	b.start()
	a.agent.Set(sessions("fe80::1", "fe80::2"), false)
	b.agent.Set(sessions("fe80::2", "fe80::1"), false)
	stable, recreated := netip.MustParseAddr("fe80::2%bfd0"), netip.MustParseAddr("fe80::2%bfd1")
	a.await("up", stable, up)
	a.await("up", recreated, up)

	ip(t, "link del bfd1")
	a.await("lost", recreated, func(s control.Session) bool { return s.Failed })
	create()
	a.await("up again", recreated, up)
	if s := a.agent.Sessions()[stable]; s.State != bfd.Up || s.Losses != 0 {
		t.Errorf("the session on the other link: %+v", s)
	}
}

// TestTTLFilterFollowsSessions checks that port 4784 accepts routed packets only while a multihop session exists.
func TestTTLFilterFollowsSessions(t *testing.T) {
	s := &Server{receivers: map[listenPort]*receiver{}}
	p := listenPort{multihop: true}
	if err := s.openPort(p, false); err != nil {
		t.Fatal(err)
	}
	in := s.receivers[p]
	defer in.close()
	// Detaching fails with ENOENT if the socket has no filter.
	if err := errors.Join(s.openPort(p, true), in.allowRouted(false), s.openPort(p, true), s.openPort(p, false)); err != nil || !in.routed {
		t.Errorf("routed is %t, want true; error: %v", in.routed, err)
	}
}

// requireUndisturbed negotiates a new interval with the peer, which needs a working session, and checks
// that the peer's session has been up since before.
func (e *host) requireUndisturbed(peer *host, before control.Session) {
	e.t.Helper()
	w := e.agent.Sessions()[addrB].Wanted
	w.Timers.MinRx += defaultTimers.MinRx / 10
	e.agent.Set([]control.Wanted{w}, false)
	now := peer.await("renegotiated", addrA, func(s control.Session) bool { return s.State == bfd.Up && s.Interval == w.Timers.MinRx })
	if !now.Since.Equal(before.Since) {
		e.t.Errorf("the peer's session went down: %+v", now)
	}
}
