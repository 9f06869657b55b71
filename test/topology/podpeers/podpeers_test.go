// Package podpeers runs the two-tors topology with a pod that peers with its node, as a node of a nested cluster does.
// The prefixes that the pod advertises must be reachable from the other node if the filters accept them.
package podpeers

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

// manifests follow Calico's guide for nested clusters (networking/configuring/bgp-to-workload). Its import filter has
// no final Reject rule.
const manifests = `apiVersion: projectcalico.org/v3
kind: BGPFilter
metadata: {name: no-export}
spec: {exportV4: [{action: Reject}], exportV6: [{action: Reject}]}
---
apiVersion: projectcalico.org/v3
kind: BGPFilter
metadata: {name: nested}
spec:
  importV4: [{action: Accept, matchOperator: In, cidr: 10.123.0.0/16}]
  importV6: [{action: Accept, matchOperator: In, cidr: "fd00:123::/48"}]
---
apiVersion: projectcalico.org/v3
kind: BGPFilter
metadata: {name: to-tor}
spec:
  exportV4: [{action: Accept, matchOperator: In, cidr: 10.123.0.0/16, source: RemotePeers}]
  exportV6: [{action: Accept, matchOperator: In, cidr: "fd00:123::/48", source: RemotePeers}]
---
apiVersion: projectcalico.org/v3
kind: BGPPeer
metadata: {name: nested}
spec: {localWorkloadSelector: projectcalico.org/namespace == 'nested', asNumber: 65200, filters: [no-export, nested]}
`

// router is the BIRD configuration of the pod. It advertises the nested pods' prefixes, and also default routes and the
// outer pod range, which the node must reject.
const router = `log stderr all;
router id 10.123.0.1;
protocol device {}
protocol static { ipv4; route 10.123.0.0/26 blackhole; route 0.0.0.0/0 blackhole; route 10.244.0.0/16 blackhole; }
protocol static { ipv6; route fd00:123::/64 blackhole; route ::/0 blackhole; }
template bgp node { multihop; graceful restart on; connect delay time 1; connect retry time 1; error wait time 1, 2; }
protocol bgp v4 from node { local %s as 65200; neighbor 169.254.0.179 as 65011; ipv4 { import all; export all; }; }
protocol bgp v6 from node { local %s as 65200; neighbor fd00:179::1 as 65011; ipv6 { import all; export all; }; }
`

// inside has one address per family in the prefixes that the pod advertises.
var inside = []netip.Addr{netip.MustParseAddr("10.123.0.1"), netip.MustParseAddr("fd00:123::1")}

var announced = []netip.Prefix{netip.MustParsePrefix("10.123.0.0/26"), netip.MustParsePrefix("fd00:123::/64")}

func TestIPTables_Slow(t *testing.T)   { filters(t, "Disabled") }
func TestNFTables_Slow(t *testing.T)   { filters(t, "Enabled") }
func TestIPTables_Timing(t *testing.T) { restart(t, "Disabled") }
func TestNFTables_Timing(t *testing.T) { restart(t, "Enabled") }

func filters(t *testing.T, nftablesMode string) {
	f := start(t, nftablesMode)
	scenario.Run(t, f, "01 only prefixes that the filter accepts are routed", reached)
	scenario.Run(t, f, "03 the filter allows less", narrowed)
	scenario.Run(t, f, "04 the pod is deleted", deleted)
}

func restart(t *testing.T, nftablesMode string) {
	f := start(t, nftablesMode)
	scenario.Run(t, f, "01 only prefixes that the filter accepts are routed", reached)
	scenario.Run(t, f, "02 the agent is killed", killed)
}

type fabric struct {
	*scenario.Fabric
	router, other *lab.Pod
	bird          *exec.Cmd // in router
}

func start(t *testing.T, nftablesMode string) *fabric {
	f := &fabric{Fabric: scenario.UpWithLongHoldTime(t, "two-tors", scenario.NoAgents)}
	m := operator.ManifestsOf(f.Fabric)
	m.Write(t, "felix.yaml", "apiVersion: projectcalico.org/v3\nkind: FelixConfiguration\nmetadata: {name: default}\nspec: {nftablesMode: "+nftablesMode+"}\n")
	m.Edit(t, "bgp.yaml", "spec:\n", "spec:\n  localWorkloadPeeringIPV4: 169.254.0.179\n  localWorkloadPeeringIPV6: \"fd00:179::1\"\n")
	m.Write(t, "peers.yaml", strings.ReplaceAll(m.Read(t, "peers.yaml"), "  failureDetectionMode: BFDIfDirectlyConnected\n", "  filters: [to-tor]\n"))
	m.Write(t, "pods.yaml", manifests)
	ctx := scenario.Context(t, time.Minute)
	for _, n := range f.Agents() {
		if err := errors.Join(n.Start(ctx), n.AwaitCNI(ctx)); err != nil {
			t.Fatal(err)
		}
	}
	var err error
	if f.router, err = f.Node("n1").AddPod(ctx, "router", lab.PodOptions{Namespace: "nested"}); err != nil {
		t.Fatal(err)
	}
	if f.other, err = f.Node("n2").AddPod(ctx, "other", lab.PodOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, a := range inside {
		if out, err := f.router.Exec(ctx, "ip", "address", "add", netip.PrefixFrom(a, a.BitLen()).String(), "dev", "lo"); err != nil {
			t.Fatal(err, out)
		}
	}
	f.bird = f.startRouter(t)
	return f
}

func deleted(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, time.Minute)
	if err := f.bird.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := f.Node("n1").DeletePod(ctx, "router"); err != nil {
		t.Fatal(err)
	}
	operator.Await(t, 10*time.Second, f.Node("n1"), "no session without its pod", func(st status.Status) error {
		if _, err := operator.Peer(st, f.router.Address(false)); err == nil {
			return errors.New("the peer still exists")
		}
		return nil
	})
}

func (f *fabric) startRouter(t *testing.T) *exec.Cmd {
	t.Helper()
	conf := t.TempDir() + "/bird.conf"
	if err := os.WriteFile(conf, fmt.Appendf(nil, router, f.router.Address(false), f.router.Address(true)), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := f.router.Command(context.Background(), "bird", "-f", "-c", conf, "-s", t.TempDir()+"/bird.ctl")
	log, err := os.Create(f.Node("n1").StateDir() + "/logs/router.log")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return cmd
}

// routed waits until the node routes announced[v] through the next hops via. If want is false, it waits until the node
// has no such route.
func routed(t *testing.T, n *lab.Node, v int, want bool, via ...netip.Addr) {
	t.Helper()
	ctx := scenario.Context(t, time.Minute)
	scenario.Eventually(t, 20*time.Second, fmt.Sprintf("%s: %s is reached: %t", n, announced[v], want), func() error {
		rs, err := operator.RoutesOf(ctx, n, v == 1)
		if err != nil {
			return err
		}
		if !want {
			if at := rs.At(announced[v]); len(at) > 0 {
				return fmt.Errorf("%v", at)
			}
			return nil
		}
		return rs.Via(announced[v], via...)
	})
}

// peered returns nil if the node's IPv4 and IPv6 sessions with the pod are established.
func (f *fabric) peered(st status.Status) error {
	for _, v6 := range []bool{false, true} {
		if p, err := operator.Peer(st, f.router.Address(v6)); err != nil || p.State != "Established" || p.Pod != "nested/router" {
			return fmt.Errorf("%+v, %w", p, err)
		}
	}
	return nil
}

func reached(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, time.Minute)
	n1, n2 := f.Node("n1"), f.Node("n2")
	operator.Await(t, 30*time.Second, n1, "sessions with the pod", func(st status.Status) error {
		return f.peered(st)
	})
	if err := operator.NoProblems(operator.Status(t, n1)); err != nil {
		t.Error(err)
	}
	for v, a := range inside {
		routed(t, n1, v, true, f.router.Address(v == 1))
		routed(t, n2, v, true, []netip.Addr{netip.MustParseAddr("10.1.2.0"), netip.MustParseAddr("fd00:1:2::1")}[v], []netip.Addr{netip.MustParseAddr("10.2.2.0"), netip.MustParseAddr("fd00:2:2::1")}[v])
		scenario.Eventually(t, 10*time.Second, "a pod of the other node reaches the advertised address", func() error { return operator.Ping(ctx, f.other, a) })
		scenario.Eventually(t, 10*time.Second, "the pod can send from an advertised address", func() error {
			out, err := f.router.Exec(ctx, "ping", "-c1", "-W1", "-I", a.String(), f.other.Address(v == 1).String())
			if err != nil {
				return errors.New(out)
			}
			return nil
		})
	}
	rs, err := operator.RoutesOf(ctx, n1, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range []string{"0.0.0.0/0", "10.244.0.0/16"} {
		if at := rs.At(netip.MustParsePrefix(p)); len(at) > 0 {
			t.Errorf("the node accepted a route that the filter does not allow: %v", at)
		}
	}
	// The pod must not send from an address that it was not assigned and does not advertise.
	if out, err := f.router.Exec(ctx, "sh", "-c", "ip address add 10.124.0.1/32 dev lo; ping -c1 -W1 -I 10.124.0.1 "+f.other.Address(false).String()); err == nil {
		t.Errorf("the pod sends from an address that is not its own:\n%s", out)
	}
}

func killed(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, 2*time.Minute)
	n1 := f.Node("n1")
	streams := operator.Streams{
		scenario.Stream(ctx, t, traffic.Config{From: f.other, To: f.router, Target: inside[0], Flows: 8, PPS: 1000}),
		scenario.Stream(ctx, t, traffic.Config{From: f.other, To: f.router, Target: inside[1], Flows: 8, PPS: 1000}),
	}
	streams.Afterwards(t, 300*time.Millisecond)
	agent := n1.Daemon("agent")
	if err := agent.Kill(ctx); err != nil {
		t.Fatal(err)
	}
	if err := agent.Start(ctx); err != nil {
		t.Fatal(err)
	}
	operator.Await(t, time.Minute, n1, "sessions with the pod", func(st status.Status) error {
		err := f.peered(st)
		if err == nil && !st.Speaker.Synced {
			err = errors.New("the speaker is not in sync")
		}
		return err
	})
	streams.Afterwards(t, time.Second) // the speaker is in sync, so stale routes are removed within this time
	streams.LostNothing(t)
}

// narrowed changes the import filter to reject the pod's IPv4 prefix, and back. The session must stay up.
func narrowed(t *testing.T, f *fabric) {
	m := operator.ManifestsOf(f.Fabric)
	since := operator.SinceOf(operator.Status(t, f.Node("n1")))
	m.Edit(t, "pods.yaml", "importV4: [{action: Accept, matchOperator: In, cidr: 10.123.0.0/16}]", "importV4: [{action: Accept, matchOperator: In, cidr: 10.125.0.0/16}]")
	for _, n := range f.Agents() {
		routed(t, n, 0, false)
	}
	m.Edit(t, "pods.yaml", "cidr: 10.125.0.0/16", "cidr: 10.123.0.0/16")
	routed(t, f.Node("n1"), 0, true, f.router.Address(false))
	since.Undisturbed(t, operator.Status(t, f.Node("n1")))
}
