// Package balancer tests balanced LoadBalancer addresses from the outside, with FRR, an API server and kube-proxy.
package balancer

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

var (
	oldAgent = flag.String("old-agent", "", "absolute path of the binary causeway of 0.5.0")
	changes  = flag.String("changes", "scale-up,scale-down,rollout,unready,drain,uplink,cut-off,restart", "the kinds of random changes")
)

func TestMain(m *testing.M) {
	lab.Reexec()
	if len(os.Args) > 2 && os.Args[1] == serveCommand {
		fmt.Fprintln(os.Stderr, serve(os.Args[2], os.Args[3:]))
		os.Exit(1)
	}
	sandbox.Main(m, sandbox.Config{})
}

const topology = "testdata/balancer.clab.yml"

// TestBalancer_API has an allowed and a denied client. Open connections continue through a scale-up and a drain.
func TestBalancer_API(t *testing.T) {
	b := up(t, scenario.LongHoldTime(t, topology))
	t.Run("policy", b.networkPolicy)
	t.Run("source-ranges", b.sourceRanges)
}

// TestLongBalancer runs its scenarios in one lab. Each begins without pods, and restores the settings that it changes.
func TestLongBalancer(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("CAUSEWAY_TEST_SEED=%d", seed)
	b := up(t, topology)
	t.Run("rehash-off", rehash{bed: b, seed: seed, connections: 10_000, changes: 20}.run)
	t.Run("switch-on", b.switchOn)
	t.Run("rehash-on", rehash{bed: b, seed: seed, balanced: true, connections: 10_000, changes: 20}.run)
	t.Run("shares", b.shares)
	t.Run("policy", b.networkPolicy)
	t.Run("fails-closed", b.failsClosed)
	t.Run("source-ranges", b.sourceRanges)
	t.Run("affinity", b.affinity)
	t.Run("external-ips", b.externalIPs)
	t.Run("same-source-port", b.sameSourcePort)
	t.Run("reused-ports", b.reusedPorts)
	t.Run("deleted-pod", b.deletedPod)
	t.Run("host-network", b.hostNetwork)
	t.Run("inside-clients", b.insideClients)
	t.Run("absent-agent", b.absentAgent)
	t.Run("kube-proxy-restart", b.kubeProxyRestart)
	t.Run("rp-filter", b.strictRPFilter)
	t.Run("firewall", b.firewall)
	t.Run("stray-rule", b.strayRule)
	t.Run("host-endpoints", b.hostEndpoints)
	t.Run("rotation", b.rotation)
	t.Run("old-agent", b.oldAgent)
	t.Run("wireguard", b.wireGuard)
}
