// Package twotors runs two nodes under an FRR ToR and a BIRD ToR, with BFD on every session. The scenarios run in
// order, and each restores the fabric.
package twotors

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
	"github.com/causeway-net/causeway/test/topology/uplinks"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

func TestTwoToRs_Timing(t *testing.T) {
	f := &fabric{Fabric: &uplinks.Fabric{Fabric: scenario.Up(t, "two-tors"), Far: "n2", Peers: peers, BFD: true}, bfd: map[string]*exec.Cmd{}}
	for _, n := range f.Agents() {
		f.bfd[n.Name()] = operator.StartBFD(t, n)
	}
	f.AddPods(t, 1)
	for _, s := range []struct {
		name string
		run  func(*testing.T, *fabric)
	}{
		{"01 FRR and BIRD have BFD with the nodes", up},
		{"02 a ToR is dead, its links are not", func(t *testing.T, f *fabric) { f.Silent(t, "tor1", 0, "prerouting") }},
		{"03 a ToR's packets are lost one way", func(t *testing.T, f *fabric) { f.Silent(t, "tor2", 1, "postrouting") }},
		{"04 agent, speaker and BFD process are replaced", replaced},
		{"05 the next BFD process starts late", lateSuccessor},
	} {
		if !t.Run(s.name, func(t *testing.T) { s.run(t, f) }) {
			t.FailNow() // later scenarios depend on this one
		}
	}
}

type fabric struct {
	*uplinks.Fabric
	bfd map[string]*exec.Cmd // by node name
}

// peers returns the ToRs' addresses on their links to a node.
func peers(n *lab.Node, v6 bool) ([]netip.Addr, error) {
	node := strings.TrimPrefix(n.Name(), "n")
	if v6 {
		return []netip.Addr{netip.MustParseAddr("fd00:1:" + node + "::1"), netip.MustParseAddr("fd00:2:" + node + "::1")}, nil
	}
	return []netip.Addr{netip.MustParseAddr("10.1." + node + ".0"), netip.MustParseAddr("10.2." + node + ".0")}, nil
}

func up(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, time.Minute)
	f.AwaitHealthy(t)
	f.PodsTalk(t, 20*time.Second)
	out, err := f.Node("tor1").Exec(ctx, "vtysh", "-c", "show bfd peers")
	if err != nil || strings.Count(out, "Status: up") != 4 {
		t.Errorf("FRR's sessions: %v\n%s", err, out)
	}
	out, err = f.Node("tor2").Exec(ctx, "birdc", "show", "bfd", "sessions")
	if err != nil || strings.Count(out, " Up ") != 4 {
		t.Errorf("BIRD's sessions: %v\n%s", err, out)
	}
	for _, n := range f.Agents() {
		for _, p := range operator.Status(t, n).Peers {
			if p.BFD.Detection != 900*time.Millisecond || p.BFD.Interval != 300*time.Millisecond || p.BFD.Multihop {
				t.Errorf("%s %s: negotiated %+v", n, p.Address, p.BFD)
			}
		}
	}
}

// replaced restarts n1's agent, n1's BFD process and n2's speaker at the same time. No BFD session may go down, and no
// packet may be lost.
func replaced(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, 2*time.Minute)
	n1, n2 := f.Node("n1"), f.Node("n2")
	before := operator.PathsOf(t, n1, n2)
	streams := f.Streams(ctx, t)

	st := operator.Status(t, n2)
	since := operator.SinceOf(st)
	if _, err := n2.Exec(ctx, "kill", "-9", fmt.Sprint(st.Speaker.PID)); err != nil {
		t.Fatal(err)
	}
	agent := n1.Daemon("agent")
	if err := agent.Kill(ctx); err != nil {
		t.Fatal(err)
	}
	f.bfd["n1"] = operator.ReplaceBFD(t, n1, f.bfd["n1"])
	if err := agent.Start(ctx); err != nil {
		t.Fatal(err)
	}
	operator.Await(t, 30*time.Second, n2, "new sessions", since.Anew)
	f.AwaitHealthy(t)
	streams.Afterwards(t, time.Second) // longer than the ToRs' BFD detection time
	streams.LostNothing(t)
	before.Undisturbed(t, n1, n2)
}

// lateSuccessor starts n2's next BFD process only after the old one has exited, as for a deleted pod whose replacement
// is slow. FRR 8 and BIRD 2.0 would reset BGP on AdminDown. No packet may be lost, and the timers must return.
func lateSuccessor(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, 2*time.Minute)
	n2 := f.Node("n2")
	before := operator.PathsOf(t, n2)
	streams := f.Streams(ctx, t)

	old := f.bfd["n2"]
	if err := old.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := old.Wait(); err != nil {
		t.Fatal(err)
	}
	streams.Afterwards(t, 1500*time.Millisecond) // longer than the ToRs' usual detection time
	f.bfd["n2"] = operator.StartBFD(t, n2)
	f.AwaitHealthy(t)
	streams.LostNothing(t)
	before.Undisturbed(t, n2)

	scenario.Eventually(t, 10*time.Second, "the ToRs have the usual detection time", func() error {
		out, err := f.Node("tor1").Exec(ctx, "vtysh", "-c", "show bfd peers")
		if err != nil || strings.Count(out, "Detect-multiplier: 3\n") != 8 || strings.Count(out, "Transmission interval: 300ms") != 8 {
			return errors.Join(err, fmt.Errorf("FRR:\n%s", out))
		}
		out, err = f.Node("tor2").Exec(ctx, "birdc", "show", "bfd", "sessions")
		if err != nil || strings.Count(out, " 0.900") != 4 {
			return errors.Join(err, fmt.Errorf("BIRD:\n%s", out))
		}
		return nil
	})
}
