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
	podCount   = flag.Int("pods", 100, "number of pods that run throughout; the probes need up to 16")
	rate       = flag.Int("rate", 10, "packets per second of each main probe")
	routing    = flag.String("routing", mesh, "mesh, reflectors, or vxlan without BGP")
	operator   = flag.Bool("operator", false, "install Calico with the operator in "+calico.OperatorVar)
	hostLocal  = flag.Bool("host-local", false, "use host-local IPAM with the Nodes' podCIDRs")
	baseline   = flag.Bool("baseline", false, "run only Calico, and restart calico-node under the probes")
	withFaults = flag.Bool("faults", true, "kill the agents and stop the API server during the second takeover")
	withAbort  = flag.Bool("abort", false, "remove Causeway after the revert, and start again")
	keep       = flag.Bool("keep", false, "leave the cluster up")
)

const image = "ghcr.io/causeway-net/causeway:dev"

func TestMain(m *testing.M) {
	cluster.Reexec()
	flag.Parse()
	if testing.Short() {
		*podCount, *rate, *withFaults = 0, 2, false
		flag.Parse() // explicit flags override these defaults
	}
	os.Exit(m.Run())
}

// TestTakeover takes all nodes, reverts them, takes them again with faults, finishes, and applies Calico's files again.
// With -short it reverts only one node. A lost packet fails the test but does not end it.
func TestTakeover(t *testing.T) {
	if *withMachines {
		t.Skip("-machines selects TestMachines")
	}
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	s := newScenario(ctx, t)
	s.checkpoint(ctx, "Calico runs all nodes")
	if *baseline {
		s.log.action("restart of calico-node")
		_, err := s.c.Kubectl(ctx, "-n", s.release.Namespace(), "rollout", "restart", "daemonset/calico-node")
		s.must(err)
		s.must(s.release.AwaitReady(ctx, s.c))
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
	s.checkNewPolicy(ctx, asWritten(s.testdata("late.yaml")))
	if !testing.Short() {
		s.takeover(ctx, "node", "--all")
		s.checkpoint(ctx, "all nodes are taken", all...)
		s.takeover(ctx, "revert", "node1")
		s.whileKilling(func() { s.takeover(ctx, "revert", "node3") })
	}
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
	s.requireNoWorkload(ctx, calicoWorkloads...)

	crds := s.causewayCRDs(ctx)
	s.reapply(ctx)
	s.checkNewPolicy(ctx, asStored(s.testdata("late.yaml")))
	s.checkEditedPolicy(ctx)
	s.checkpoint(ctx, "Calico's files are applied again", all...)
	s.requireNoWorkload(ctx, calicoWorkloads...)
	if now := s.causewayCRDs(ctx); now != crds {
		s.fail("Causeway's CRDs have changed from\n%s\nto\n%s", crds, now)
	}
}

var calicoWorkloads = []string{"calico-", "tigera-", "goldmane"}

func (s *scenario) requireNoWorkload(ctx context.Context, prefixes ...string) {
	left, err := s.c.Kubectl(ctx, "get", "-A", "-o", "name", "daemonsets,deployments,pods")
	s.must(err)
	for _, prefix := range prefixes {
		if strings.Contains(left, "/"+prefix) {
			s.fail("workloads named %s* remain:\n%s", prefix, left)
		}
	}
}

// checkpoint checks a cluster in which Causeway runs the nodes in taken and Calico runs the others.
func (s *scenario) checkpoint(ctx context.Context, state string, taken ...string) {
	s.log.action("checkpoint: %s", state)
	s.replaceSurvivors(ctx)
	for _, check := range []func() error{
		func() error { return s.checkNodes(ctx, taken) },
		func() error { return s.checkAddresses(ctx, taken) },
		func() error { return s.checkProblems(ctx, taken) },
		func() error { return s.checkFlows(ctx, taken) },
		s.checkDiscovery,
	} {
		if err := (sandbox.Wait{Timeout: 30 * time.Second, Interval: time.Second}).Poll(ctx, check); err != nil {
			s.fail("%s: %v", state, err)
		}
	}
	if err := s.checkCollector(ctx); err != nil {
		s.fail("%s: %v", state, err)
	}
	s.judge(ctx)
}
