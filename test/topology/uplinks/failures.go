package uplinks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// UplinkCut takes one uplink of n1 down, at either end.
func UplinkCut(t *testing.T, f *Fabric) {
	f.AwaitHealthy(t)
	for _, end := range []struct{ node, link string }{{"n1", "eth1"}, {f.ToR, f.Port}} {
		t.Run("at "+end.node, func(t *testing.T) {
			f.cut(t, f.Node(end.node), end.link)
			f.AwaitHealthy(t)
		})
	}
}

// cut takes a link of n1 down and up again under 64 flows in each direction.
func (f *Fabric) cut(t *testing.T, n *lab.Node, link string) {
	ctx := scenario.Context(t, time.Minute)
	n1, session := f.Node("n1"), f.sinceToR(t)
	before, err := traffic.Read(n1)
	if err != nil {
		t.Fatal(err)
	}
	pps := lab.SlowRate(6400)
	streams := f.flows(ctx, t, pps)
	scenario.Eventually(t, time.Minute, "a second of packets", func() error {
		if streams[0].Received() <= pps || streams[1].Received() <= pps {
			return errors.New("not yet")
		}
		return nil
	})
	cut, err := traffic.Read(n1)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.LinkDown(link); err != nil {
		t.Fatal(err)
	}
	streams.Afterwards(t, 1500*time.Millisecond)
	for _, s := range streams {
		r := s.Stop()
		t.Log(r)
		// The limit is below the hold time of 9 s, so the carrier loss must have caused the failover.
		if r.Received == 0 || time.Duration(r.LongestOutage) > lab.Slow(5*time.Second) {
			t.Errorf("a flow was interrupted for %s, as if a timer had to run out", r.LongestOutage)
		}
	}
	// The link must have carried a fair share of the traffic in both directions before the cut.
	d1, d2 := cut["eth1"].Sub(before["eth1"]), cut["eth2"].Sub(before["eth2"])
	t.Logf("before the cut: eth1 sent %d received %d packets, eth2 %d and %d", d1.TxPackets, d1.RxPackets, d2.TxPackets, d2.RxPackets)
	if d1.TxPackets < uint64(pps/10) || d1.RxPackets < uint64(pps/10) {
		t.Errorf("the link that was cut carried too few packets: %+v", d1)
	}
	f.noticed(ctx, t, session)
	if err := n.LinkUp(link); err != nil {
		t.Fatal(err)
	}
}

// noticed waits until n1 and the ToR have both detected that n1's eth1 is down. If the link came back earlier, they
// could miss the event.
func (f *Fabric) noticed(ctx context.Context, t *testing.T, cut operator.Since) {
	t.Helper()
	operator.Await(t, time.Minute, f.Node("n1"), "the session over the cut link is down", func(st status.Status) error {
		for a := range operator.SinceOf(st) {
			if _, there := cut[a]; there {
				return fmt.Errorf("the session with %s is up", a)
			}
		}
		return nil
	})
	scenario.Eventually(t, time.Minute, "the ToR shows the link as down", func() error {
		out, err := f.Node(f.ToR).Exec(ctx, "vtysh", "-c", "show interface "+f.Port)
		if err == nil && !strings.Contains(out, " is down") {
			err = errors.New(out)
		}
		return err
	})
}

// ToRRestart kills all daemons of a ToR and starts them again, as an upgrade of its routing suite does.
func ToRRestart(t *testing.T, f *Fabric) {
	ctx := scenario.Context(t, 2*time.Minute)
	streams := f.Streams(ctx, t)
	tor, since := f.Node(f.ToR), f.sinceToR(t)
	if err := tor.Kill(ctx, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := tor.Start(ctx); err != nil {
		t.Fatal(err)
	}
	operator.Await(t, time.Minute, f.Node("n1"), "a new session", since.Anew)
	f.AwaitHealthy(t)
	streams.Afterwards(t, deferral)
	streams.LostNothing(t)
}

// sinceToR returns the time at which n1's session with f.ToR was established.
func (f *Fabric) sinceToR(t *testing.T) operator.Since {
	t.Helper()
	n1 := f.Node("n1")
	peers, err := f.Peers(n1, false)
	if err != nil {
		t.Fatal(err)
	}
	return operator.Since{peers[0]: operator.SinceOf(operator.Status(t, n1))[peers[0]]}
}

// AgentKilled kills the agent and its speaker, and starts the agent again.
func AgentKilled(t *testing.T, f *Fabric) {
	ctx := scenario.Context(t, 2*time.Minute)
	streams, n1 := f.Streams(ctx, t), f.Node("n1")
	before, agent := addresses(t, n1), n1.Daemon("agent")
	if err := agent.Kill(ctx); err != nil {
		t.Fatal(err)
	}
	streams.Afterwards(t, 500*time.Millisecond)
	if err := agent.Start(ctx); err != nil {
		t.Fatal(err)
	}
	f.AwaitHealthy(t)
	streams.Afterwards(t, deferral)
	streams.LostNothing(t)
	if after := addresses(t, n1); !maps.Equal(before, after) {
		t.Errorf("addresses were %v, are %v", before, after)
	}
	f.PodsTalk(t, 10*time.Second)
}

// SpeakerKilled kills only the speaker, twice. The second kill follows the first recovery, when the peers no longer
// have stale routes.
func SpeakerKilled(t *testing.T, f *Fabric) {
	ctx := scenario.Context(t, 2*time.Minute)
	streams, n1 := f.Streams(ctx, t), f.Node("n1")
	for range 2 {
		was := operator.Status(t, n1).Speaker
		if _, err := n1.Exec(ctx, "kill", "-9", fmt.Sprint(was.PID)); err != nil {
			t.Fatal(err)
		}
		operator.Await(t, 20*time.Second, n1, "another speaker", func(st status.Status) error {
			if st.Speaker.PID == was.PID || st.Speaker.Restarts == was.Restarts {
				return errors.New("the old one")
			}
			return f.Up(n1, st)
		})
	}
	streams.Afterwards(t, deferral)
	streams.LostNothing(t)
	for _, p := range operator.Status(t, n1).Peers {
		if p.HeldBack != nil {
			t.Errorf("%s is held back after a kill -9 that it did not cause", p.Address)
		}
	}
}
