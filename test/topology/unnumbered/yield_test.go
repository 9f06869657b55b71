package unnumbered

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
	"github.com/causeway-net/causeway/test/topology/uplinks"
)

// TestYield_Timing starts an early agent (--yield) that advertises the host after boot, and then the cluster's agent. The host
// must stay reachable during the takeover.
func TestYield_Timing(t *testing.T) {
	f := &uplinks.Fabric{Fabric: scenario.Up(t, "unnumbered", func(o *lab.Options) { o.NoAgents = true })}
	ctx := scenario.Context(t, 5*time.Minute)
	n1, n3 := f.Node("n1"), f.Node("n3")
	if err := n3.Start(ctx); err != nil {
		t.Fatal(err)
	}
	early := announce(t, f, n1)
	streams := operator.Streams{
		scenario.Stream(ctx, t, traffic.Config{From: n1, To: n3, Target: loopback(n3, false).Addr(), Flows: 8, PPS: 1000}),
		scenario.Stream(ctx, t, traffic.Config{From: n3, To: n1, Target: loopback(n1, true).Addr(), Flows: 8, PPS: 1000}),
	}
	agent := n1.Daemon("agent")
	if err := agent.Start(ctx); err != nil {
		t.Fatal(err)
	}
	yielded(t, early)
	settled(t, f, n1)
	streams.Afterwards(t, 12*time.Second) // longer than the ToRs retain stale routes
	streams.LostNothing(t)

	// Kill the cluster's agent, and start both agents at once.
	if err := agent.Kill(ctx); err != nil {
		t.Fatal(err)
	}
	early = announce(t, f, n1)
	if err := agent.Start(ctx); err != nil {
		t.Fatal(err)
	}
	yielded(t, early)
	settled(t, f, n1)
	if st, err := agent.Status(ctx); err != nil || !st.Running {
		t.Errorf("the cluster's agent: %+v, %v", st, err)
	}
	if _, err := n1.AddPod(ctx, "first", lab.PodOptions{}); err != nil {
		t.Error(err)
	}
}

// announce starts an agent with --yield. Its manifest directory has no pools.
func announce(t *testing.T, f *uplinks.Fabric, n *lab.Node) *exec.Cmd {
	t.Helper()
	const dir = "/run/early"
	if err := os.MkdirAll(n.Path(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"bgp.yaml", "nodes.yaml", "peers.yaml"} {
		if err := os.WriteFile(filepath.Join(n.Path(dir), file), []byte(operator.ManifestsOf(f.Fabric).Read(t, file)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cmd := n.Command(context.Background(), "causeway", "agent", "--yield", "--datastore", "file://"+dir)
	log, err := os.OpenFile(n.StateDir()+"/logs/early.log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			b, _ := os.ReadFile(log.Name())
			t.Logf("the agent that yields:\n%s", b)
		}
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // fails if yielded has already waited
	})
	return cmd
}

// yielded waits until the early agent exits, and checks for status 3, after which systemd does not restart it.
func yielded(t *testing.T, early *exec.Cmd) {
	t.Helper()
	var exit *exec.ExitError
	if err := early.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 3 {
		t.Errorf("the agent that yields ended with %v, want exit status 3", err)
	}
}

// settled waits until the cluster's agent has its sessions and routes.
func settled(t *testing.T, f *uplinks.Fabric, n *lab.Node) {
	t.Helper()
	operator.Await(t, time.Minute, n, "sessions with both ToRs", func(st status.Status) error {
		tors, err := routers(f, n)
		if err == nil {
			err = operator.Established(st, tors...)
		}
		if err == nil && !st.Speaker.Synced {
			err = errors.New("the speaker is not in sync")
		}
		return err
	})
}
