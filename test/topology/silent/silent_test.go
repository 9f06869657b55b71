// Package silent makes a mesh node and multihop BGP peers drop all packets while their links stay up. BFD must detect
// the failure, and anycast traffic must move to the remaining server. The scenarios run in order, and each restores the
// fabric.
package silent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/anycast"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

func TestSilent_Timing(t *testing.T) {
	f := &fabric{Fabric: build(t), bfd: map[string]*exec.Cmd{}}
	for _, n := range f.Agents() {
		f.bfd[n.Name()] = operator.StartBFD(t, n)
	}
	f.serve(t)
	for _, s := range []struct {
		name string
		run  func(*testing.T, *fabric)
	}{
		{"01 nodes have BFD with each other, and with routers behind routers", up},
		{"02 a node drops all packets, and a multihop peer drops incoming packets", func(t *testing.T, f *fabric) { f.die(t, "frr", "prerouting") }},
		{"03 with fast timers, a multihop peer drops outgoing packets", fast},
		{"04 BFD processes, agents and a speaker are replaced", replaced},
	} {
		if !t.Run(s.name, func(t *testing.T) { s.run(t, f) }) {
			t.FailNow() // later scenarios depend on this one
		}
	}
}

type fabric struct {
	*scenario.Fabric
	bfd    map[string]*exec.Cmd // by node name
	client *lab.Pod             // on n1
}

// serve attaches the pods and starts the anycast servers on n2, n3 and both routers.
func (f *fabric) serve(t *testing.T) {
	t.Helper()
	ctx := scenario.Context(t, time.Minute)
	for _, n := range f.Agents() {
		if err := n.AwaitCNI(ctx); err != nil {
			t.Fatal(err)
		}
		var o lab.PodOptions
		if n.Name() != "n1" {
			o.IPs = ofNodes
		}
		p, err := n.AddPod(ctx, n.Name()+"-pod", o)
		if err != nil {
			t.Fatal(err)
		}
		if n.Name() == "n1" {
			f.client = p
			continue
		}
		for _, a := range ofNodes {
			anycast.Serve(t, p, a, n.Name())
		}
	}
	for _, name := range []string{"frr", "bird"} {
		for _, a := range ofRouters {
			anycast.Serve(t, f.Node(name), a, name)
		}
	}
}

// peersOf returns the expected BGP peers of a node.
func peersOf(node string) []netip.Addr {
	var out []netip.Addr
	for name, a := range nodes {
		if name != node {
			out = append(out, a...)
		}
	}
	if node == "n1" {
		for _, a := range loopbacks {
			out = append(out, a...)
		}
	}
	return out
}

// alive waits until all BGP and BFD sessions are up and n1 has two next hops for each anycast address.
func (f *fabric) alive(t *testing.T) {
	t.Helper()
	ctx := scenario.Context(t, 3*time.Minute)
	for _, n := range f.Agents() {
		operator.Await(t, 2*time.Minute, n, "sessions with BFD", func(st status.Status) error { return operator.BFDUp(st, peersOf(n.Name())...) })
	}
	hops := [2]pair{parse("10.40.0.1", "fd00:40::1"), parse("10.40.0.2", "fd00:40::2")}
	for i, v6 := range []bool{false, true} {
		scenario.Eventually(t, 10*time.Second, "both next hops are in use", func() error {
			rs, err := operator.RoutesOf(ctx, f.Node("n1"), v6)
			if err != nil {
				return err
			}
			if err := rs.Via(netip.PrefixFrom(ofNodes[i], ofNodes[i].BitLen()), nodes["n2"][i], nodes["n3"][i]); err != nil {
				return err
			}
			return rs.Via(netip.PrefixFrom(ofRouters[i], ofRouters[i].BitLen()), hops[0][i], hops[1][i])
		})
	}
}

func up(t *testing.T, f *fabric) {
	f.alive(t)
	for _, p := range operator.Status(t, f.Node("n1")).Peers {
		if want := p.Resource != "mesh"; p.BFD.Multihop != want || p.BFD.Detection != 900*time.Millisecond {
			t.Errorf("%s: %+v, want multihop %t and 900ms", p.Address, p.BFD, want)
		}
	}
}

// startClients starts eight flows from n1's pod to each address of to.
func (f *fabric) startClients(t *testing.T, to pair) []*anycast.Client {
	t.Helper()
	var out []*anycast.Client
	for _, a := range to {
		client := anycast.StartClient(t, f.client, a, 8)
		scenario.Eventually(t, 10*time.Second, "answers", client.Answered)
		out = append(out, client)
	}
	return out
}

// moved waits until the server name replies on all flows, then logs and checks the longest outage.
func moved(t *testing.T, clients []*anycast.Client, name string) {
	t.Helper()
	for _, a := range clients {
		scenario.Eventually(t, 30*time.Second, name+" answers", a.AnsweredBy(name))
	}
	for _, a := range clients {
		// Without BFD, detection takes the BGP hold time of 90 s.
		if _, outage := a.Stop(t); outage > lab.Slow(30*time.Second) {
			t.Errorf("the longest outage of a flow was %s", outage)
		}
	}
}

// die makes the node that serves n1's pod drop all packets, and makes a router drop packets at one hook. It checks the
// failover and restores both.
func (f *fabric) die(t *testing.T, router, hook string) {
	t.Helper()
	ctx := scenario.Context(t, 3*time.Minute)
	backups := map[string]string{"n2": "n3", "n3": "n2", "frr": "bird", "bird": "frr"}
	mesh, routed := f.startClients(t, ofNodes), f.startClients(t, ofRouters)
	node := mesh[0].By()
	operator.Silence(ctx, t, f.Node(node), "prerouting", "postrouting")
	operator.Silence(ctx, t, f.Node(router), hook)
	moved(t, mesh, backups[node])
	moved(t, routed, backups[router])
	for _, n := range []string{"n1", backups[node]} {
		operator.Await(t, 10*time.Second, f.Node(n), node+" is detected as down", func(st status.Status) error { return operator.BFDDown(st, nodes[node]...) })
	}
	operator.Await(t, 10*time.Second, f.Node("n1"), router+" is detected as down", func(st status.Status) error { return operator.BFDDown(st, loopbacks[router]...) })
	operator.Unsilence(ctx, t, f.Node(node))
	operator.Unsilence(ctx, t, f.Node(router))
	f.alive(t)
}

// fastTimers gives BFD a detection time of 240 ms.
const fastTimers = `apiVersion: projectcalico.org/v3
kind: BFDConfiguration
metadata: {name: default}
spec: {interfaces: [{matchPattern: "*", minimumSendInterval: 80ms, minimumRecvInterval: 80ms}]}
`

// detects waits until all BFD sessions have the detection time d.
func (f *fabric) detects(t *testing.T, d time.Duration) {
	t.Helper()
	for _, n := range f.Agents() {
		operator.Await(t, 30*time.Second, n, "other timers", func(st status.Status) error {
			for _, p := range st.Peers {
				if p.BFD == nil || p.BFD.Detection != d {
					return fmt.Errorf("%s: %s: BFD %s, want %s", st.Node, p.Address, p.BFD, d)
				}
			}
			return nil
		})
	}
}

// fast shortens the timers of established BFD sessions, checks a failover, and restores the timers.
func fast(t *testing.T, f *fabric) {
	var files []string
	for _, n := range f.Agents() {
		files = append(files, filepath.Join(f.Shared(n.Name()), "fast.yaml"))
	}
	for _, file := range files {
		if err := os.WriteFile(file, []byte(fastTimers), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	f.detects(t, 240*time.Millisecond)
	f.die(t, "bird", "postrouting")
	for _, file := range files {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	f.detects(t, 900*time.Millisecond)
	f.alive(t)
}

// routerView is the routers' view of their BFD sessions: FRR's counters of down events, and the times at which BIRD's
// sessions came up.
type routerView struct {
	lost  []string
	since []time.Time
}

// equal reports whether no session failed between two readings. BIRD derives the times from the wall clock, so they can
// differ by a millisecond.
func (h routerView) equal(o routerView) bool {
	return slices.Equal(h.lost, o.lost) && slices.EqualFunc(h.since, o.since, func(a, b time.Time) bool { return a.Sub(b).Abs() < 100*time.Millisecond })
}

func (f *fabric) readRouters(ctx context.Context, t *testing.T) (out routerView) {
	t.Helper()
	counters, err := f.Node("frr").Exec(ctx, "vtysh", "-c", "show bfd peers counters")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(counters) {
		if strings.Contains(line, "Session down events") {
			out.lost = append(out.lost, strings.TrimSpace(line))
		}
	}
	sessions, err := f.Node("bird").Exec(ctx, "birdc", "show", "bfd", "sessions")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(sessions) {
		if x := strings.Fields(line); len(x) > 3 && x[2] == "Up" { // address, interface, state, since
			at, err := time.Parse("15:04:05.000", x[3])
			if err != nil {
				t.Fatal(err)
			}
			out.since = append(out.since, at)
		}
	}
	if len(out.lost) != 2 || len(out.since) != 2 {
		t.Fatalf("want two BFD sessions on each router:\n%s%s", counters, sessions)
	}
	return out
}

// replaced replaces all BFD processes, kills one agent, stops another gracefully, and kills a speaker. No BFD session
// may go down at either end, and no packet may be lost.
func replaced(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, 3*time.Minute)
	agents := f.Agents()
	before, viewBefore := operator.PathsOf(t, agents...), f.readRouters(ctx, t)
	clients := append(f.startClients(t, ofNodes), f.startClients(t, ofRouters)...)
	for _, n := range agents {
		f.bfd[n.Name()] = operator.ReplaceBFD(t, n, f.bfd[n.Name()])
	}
	// Restart one agent at a time: graceful restart retains routes only while the peer stays up (RFC 4724).
	for i, end := range []func(*lab.Daemon) error{
		func(d *lab.Daemon) error { return d.Kill(ctx) },
		func(d *lab.Daemon) error { return errors.Join(d.Signal(ctx, syscall.SIGTERM), d.Wait(ctx)) },
	} {
		agent, since := agents[i].Daemon("agent"), operator.SinceOf(operator.Status(t, agents[i]))
		if err := end(agent); err != nil {
			t.Fatal(err)
		}
		if err := agent.Start(ctx); err != nil {
			t.Fatal(err)
		}
		operator.Await(t, time.Minute, agents[i], "new sessions", since.Anew)
		f.alive(t)
	}
	st := operator.Status(t, agents[2])
	if _, err := agents[2].Exec(ctx, "kill", "-9", fmt.Sprint(st.Speaker.PID)); err != nil {
		t.Fatal(err)
	}
	operator.Await(t, time.Minute, agents[2], "new sessions", operator.SinceOf(st).Anew)
	f.alive(t)
	for _, a := range clients {
		a.LostNothing(t)
	}
	before.Undisturbed(t, agents...)
	if now := f.readRouters(ctx, t); !now.equal(viewBefore) {
		sandbox.Interrupted(t, sandbox.PausedSince(before.Read), "the routers' BFD sessions are %v, were %v", now, viewBefore)
	}
}
