package server

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp/bfd"
	"github.com/causeway-net/causeway/bgp/bfd/control"
	"github.com/causeway-net/causeway/test/sandbox"
)

const within = time.Minute

var defaultTimers = bfd.Timers{MinTx: 300 * time.Millisecond, MinRx: 300 * time.Millisecond, Mult: 3}

// host is one end of the test link, with its BFD processes and an agent's client.
type host struct {
	t     *testing.T
	dir   string
	netns string // PID of a process in the host's namespace; empty for the test's namespace
	agent *control.Client
	poke  chan struct{}

	stopAgent func()

	mu  sync.Mutex
	log bytes.Buffer
}

func (e *host) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	defer e.changed()
	return e.log.Write(p)
}

func (e *host) changed() {
	select {
	case e.poke <- struct{}{}:
	default:
	}
}

// awaitLog waits until the host's processes have logged line at least the given number of times.
func (e *host) awaitLog(line string, times int) {
	e.t.Helper()
	limit := time.After(within)
	for {
		e.mu.Lock()
		n := strings.Count(e.log.String(), line)
		e.mu.Unlock()
		if n >= times {
			return
		}
		select {
		case <-e.poke:
		case <-limit:
			e.t.Fatalf("%q was logged %d times, want %d", line, n, times)
		}
	}
}

func ip(t *testing.T, args string) {
	t.Helper()
	if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s: %v: %s", args, err, out)
	}
}

// newHosts creates two hosts that are joined by a veth pair, named "bfd0" at both ends.
func newHosts(t *testing.T) (a, b *host) {
	t.Helper()
	hold := exec.Command("sleep", "infinity")
	sandbox.Isolate(hold)
	runtime.LockOSThread() // Pdeathsig fires when the parent thread exits
	if err := hold.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = hold.Process.Kill(); _ = hold.Wait(); runtime.UnlockOSThread() })
	there := strconv.Itoa(hold.Process.Pid)
	ip(t, "link add bfd0 type veth peer name bfd0 netns "+there)
	t.Cleanup(func() { _ = exec.Command("ip", "link", "del", "bfd0").Run() })
	for _, c := range []string{"addr add 10.1.0.9/24 dev bfd0", "addr add 10.1.0.1/24 dev bfd0", "addr add fd01::1/64 dev bfd0 nodad", "link set bfd0 up"} {
		ip(t, c)
	}
	for _, c := range []string{"addr add 10.1.0.2/24 dev bfd0", "addr add fd01::2/64 dev bfd0 nodad", "link set lo up", "link set bfd0 up"} {
		if out, err := exec.Command("nsenter", append([]string{"-t", there, "-n", "ip"}, strings.Fields(c)...)...).CombinedOutput(); err != nil {
			t.Fatalf("ip %s: %v: %s", c, err, out)
		}
	}
	mk := func(netns string) *host {
		e := &host{t: t, dir: t.TempDir(), netns: netns, poke: make(chan struct{}, 1)}
		e.startAgent()
		t.Cleanup(func() {
			e.stopAgent()
			if t.Failed() {
				t.Logf("log of %s:\n%s", e.dir, &e.log)
			}
		})
		return e
	}
	return mk(""), mk(there)
}

// startAgent starts a client without sessions.
func (e *host) startAgent() {
	agent := control.NewClient(control.Config{Socket: e.dir + "/" + control.SocketName, Log: slog.New(slog.DiscardHandler), Changed: e.changed})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = agent.Run(ctx) })
	e.agent = agent
	e.stopAgent = func() {
		cancel()
		running.Wait()
	}
}

// start starts a BFD process on the host.
func (e *host) start() *exec.Cmd {
	e.t.Helper()
	argv := []string{os.Args[0], "bfd", e.dir}
	if e.netns != "" {
		argv = append([]string{"nsenter", "-t", e.netns, "-n"}, argv...)
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stderr = e
	if err := cmd.Start(); err != nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return cmd
}

// await waits until ok returns true for the session with peer, and returns that session.
func (e *host) await(what string, peer netip.Addr, ok func(control.Session) bool) control.Session {
	e.t.Helper()
	limit := time.After(within)
	for {
		s, there := e.agent.Sessions()[peer]
		if there && ok(s) {
			return s
		}
		select {
		case <-e.poke:
		case <-limit:
			e.t.Fatalf("%s: not %s within %s: %+v", peer, what, within, s)
		}
	}
}

func up(s control.Session) bool { return s.State == bfd.Up && !s.Polling }

// TestSessions_Timing brings up single-hop IPv4, multihop IPv6 and link-local sessions between two processes. They
// must survive a handover, a crash and a partial configuration. A stopped peer must be detected, and a removed session
// must send AdminDown.
func TestSessions_Timing(t *testing.T) {
	a, b := newHosts(t)
	linkLocal := func(e *host) netip.Addr {
		argv := []string{"ip", "-6", "-o", "addr", "show", "dev", "bfd0", "scope", "link"}
		if e.netns != "" {
			argv = append([]string{"nsenter", "-t", e.netns, "-n"}, argv...)
		}
		out, err := exec.Command(argv[0], argv[1:]...).Output()
		if err != nil || len(strings.Fields(string(out))) < 4 {
			t.Fatalf("no link-local address: %v: %s", err, out)
		}
		return netip.MustParsePrefix(strings.Fields(string(out))[3]).Addr().WithZone("bfd0")
	}
	addr := netip.MustParseAddr
	// 10.1.0.1 is not the primary address of its interface.
	ours := []netip.Addr{addr("10.1.0.1"), addr("fd01::1"), linkLocal(a)}
	theirs := []netip.Addr{addr("10.1.0.2"), addr("fd01::2"), linkLocal(b)}
	want := func(local, peers []netip.Addr, timers bfd.Timers) (out []control.Wanted) {
		for i, p := range peers {
			w := control.Wanted{Peer: p, Local: local[i], Link: "bfd0", Timers: timers}
			if i == 1 {
				w.Link = "" // multihop
			}
			out = append(out, w)
		}
		return out
	}
	first := a.start()
	peer := b.start()
	// Use a long detection time: a process may take seconds to start on a busy machine.
	tolerant := defaultTimers
	tolerant.Mult = 50
	a.agent.Set(want(ours, theirs, tolerant), false)
	b.agent.Set(want(theirs, ours, defaultTimers), false)
	for _, p := range theirs {
		if s := a.await("up", p, up); s.Interval != defaultTimers.MinTx || s.Detection != 3*defaultTimers.MinRx {
			t.Errorf("%s: negotiated %s and %s", p, s.Interval, s.Detection)
		}
	}
	for _, p := range ours {
		b.await("up", p, up)
	}
	if !a.agent.NoRealtime() {
		t.Error("NoRealtime is false for a process without real-time priority")
	}
	// Changed timers apply only after a Poll Sequence with the peer, which proves that the session works.
	requireNoLoss := func(what string) {
		t.Helper()
		tolerant.MinRx += 10 * time.Millisecond
		a.agent.Set(want(ours, theirs, tolerant), false)
		for _, p := range theirs {
			a.await("agreed "+what, p, func(s control.Session) bool { return up(s) && s.Timers == tolerant })
		}
		for _, p := range ours {
			if s := b.agent.Sessions()[p]; s.Losses > 0 || s.State != bfd.Up {
				t.Errorf("%s: the peer's session with %s: %s, %d losses (%s)", what, p, s.State, s.Losses, s.Loss)
			}
		}
	}

	// A new process starts while the old one runs, and then the old one exits.
	second := a.start()
	a.awaitLog("handed the sessions over", 1)
	a.awaitLog("sessions resumed", 1)
	_ = first.Process.Signal(syscall.SIGTERM)
	_ = first.Wait()
	requireNoLoss("after a handover")
	// If the new process exits, the previous one resumes the sessions.
	short := a.start()
	a.awaitLog("handed the sessions over", 2)
	_ = short.Process.Signal(syscall.SIGTERM)
	_ = short.Wait()
	a.awaitLog("sessions resumed", 3)
	requireNoLoss("after a handover and back")
	// The process crashes and is restarted at once.
	_ = second.Process.Kill()
	_ = second.Wait()
	a.start()
	a.awaitLog("sessions resumed", 4)
	requireNoLoss("after a crash")

	a.agent.Set(nil, true)
	requireNoLoss("after a partial configuration")

	_ = peer.Process.Signal(syscall.SIGSTOP)
	for _, p := range theirs {
		if s := a.await("lost", p, func(s control.Session) bool { return s.Failed }); s.Losses != 1 || s.Loss.Diag != bfd.DiagExpired || !s.Loss.Independent {
			t.Errorf("%s: %+v", p, s)
		}
	}
	_ = peer.Process.Signal(syscall.SIGCONT)
	for _, p := range theirs {
		a.await("up again", p, up)
	}
	for _, p := range ours {
		b.await("up again", p, up)
	}

	a.agent.Set(want(ours, theirs, tolerant)[1:], false)
	if s := b.await("down", ours[0], func(s control.Session) bool { return s.State != bfd.Up }); s.PeerState != bfd.AdminDown || s.Failed {
		t.Errorf("the peer of a removed session did not receive AdminDown: %+v", s)
	}
}
