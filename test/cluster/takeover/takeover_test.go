package takeover

import (
	"context"
	"flag"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/cluster/calico"
	"github.com/causeway-net/causeway/test/sandbox"
)

var (
	podCount   = flag.Int("pods", 100, "number of pods that run throughout; at least 16 are created")
	rate       = flag.Int("rate", 10, "packets per second of each main probe")
	routing    = flag.String("routing", mesh, "mesh, reflectors, or vxlan without BGP")
	baseline   = flag.Bool("baseline", false, "run only Calico, and restart calico-node under the probes")
	withFaults = flag.Bool("faults", true, "kill the agents and stop the API server during the second takeover")
	withAbort  = flag.Bool("abort", false, "remove Causeway after the revert, and start again")
	keep       = flag.Bool("keep", false, "leave the cluster up")
)

const image = "ghcr.io/causeway-net/causeway:dev"

func TestMain(m *testing.M) {
	cluster.Reexec()
	os.Exit(m.Run())
}

// TestTakeover takes all nodes, reverts them, takes them again with faults, and finishes. A lost packet fails the test
// but does not end it.
func TestTakeover(t *testing.T) {
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	s := newScenario(ctx, t)
	s.checkpoint(ctx, "Calico runs all nodes")
	if *baseline {
		s.log.action("restart of calico-node")
		_, err := s.c.Kubectl(ctx, "-n", calico.Namespace, "rollout", "restart", "daemonset/calico-node")
		s.must(err)
		s.must(calico.AwaitReady(ctx, s.c))
		s.awaitToRs(ctx)
		s.checkpoint(ctx, "calico-node has restarted")
		return
	}
	all := []string{"node1", "node2", "node3", "node4"}

	s.takeover(ctx, "check")
	s.takeover(ctx, "start", "--image", image)
	s.takeover(ctx, "status")
	s.takeover(ctx, "node", "node1")
	s.takeover(ctx, "status")
	s.checkpoint(ctx, "the canary is taken", "node1")
	s.takeover(ctx, "node", "--all")
	s.checkpoint(ctx, "all nodes are taken", all...)

	s.takeover(ctx, "revert", "node1")
	s.whileKilling(func() { s.takeover(ctx, "revert", "node3") })
	s.takeover(ctx, "revert", "--all")
	s.takeover(ctx, "status")
	s.checkpoint(ctx, "all nodes are reverted")
	if *withAbort {
		s.takeover(ctx, "abort")
		s.checkpoint(ctx, "Causeway is removed")
		s.requireNoWorkload(ctx, "causeway-")
		s.takeover(ctx, "start", "--image", image)
	}

	s.withOutage(ctx, s.c.Node("node2"), func() { s.takeover(ctx, "node", "node2") })
	s.whileKilling(func() { s.takeover(ctx, "node", "--all") })
	s.takeover(ctx, "status")
	s.checkpoint(ctx, "all nodes are taken again", all...)

	s.takeover(ctx, "finish", "--dry-run")
	s.takeover(ctx, "finish", "--yes", "--backup-dir", s.log.dir)
	s.finished = true
	s.awaitToRs(ctx)
	s.checkpoint(ctx, "the takeover is finished", all...)
	s.requireNoWorkload(ctx, "calico-")
}

func (s *scenario) requireNoWorkload(ctx context.Context, prefix string) {
	left, err := s.c.Kubectl(ctx, "get", "-A", "-o", "name", "daemonsets,deployments,pods")
	s.must(err)
	if strings.Contains(left, "/"+prefix) {
		s.fail("workloads named %s* remain:\n%s", prefix, left)
	}
}

// checkpoint checks a cluster in which Causeway runs the nodes in taken and Calico runs the others.
func (s *scenario) checkpoint(ctx context.Context, state string, taken ...string) {
	s.log.action("checkpoint: %s", state)
	s.replaceSurvivors(ctx)
	for _, check := range []func() error{
		func() error { return s.checkNodes(ctx, taken) },
		func() error { return s.checkAddresses(ctx, taken) },
	} {
		if err := (sandbox.Wait{Timeout: 30 * time.Second, Interval: time.Second}).Poll(ctx, check); err != nil {
			s.fail("%s: %v", state, err)
		}
	}
	if err := s.checkCollector(); err != nil {
		s.fail("%s: %v", state, err)
	}
	s.judge(ctx)
}
