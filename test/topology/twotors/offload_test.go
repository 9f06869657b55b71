package twotors

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
	"github.com/causeway-net/causeway/test/topology/uplinks"
)

// offloadManifests has a policy that admits replies only by their conntrack entry. The BFD intervals
// are parameters, because an emulated machine misses the default ones.
const offloadManifests = `apiVersion: projectcalico.org/v3
kind: GlobalNetworkPolicy
metadata: {name: servers}
spec:
  ingress:
    - {action: Allow, protocol: TCP, destination: {ports: ["7000:7299"]}}
    - {action: Allow, protocol: UDP, destination: {ports: ["7000:7299"]}}
    - {action: Allow, protocol: ICMP}
    - {action: Allow, protocol: ICMPv6}
---
apiVersion: projectcalico.org/v3
kind: BFDConfiguration
metadata: {name: default}
spec:
  interfaces: [{matchPattern: "*", minimumSendInterval: %[1]s, minimumRecvInterval: %[1]s}]
`

// countForwarded counts the TCP and UDP packets in the forward hook. An offloaded packet bypasses that hook.
const countForwarded = `table inet watch { counter forwarded {}; chain forward { type filter hook forward priority -10; ` +
	`meta l4proto { tcp, udp } counter name forwarded; }; }`

// TestLongOffload checks that connections in the flowtable follow drains and a BFD failover.
func TestLongOffload(t *testing.T) {
	if !kerneltest.HasFlowtable() {
		t.Skip("this kernel has no flowtable; run make test-vm")
	}
	noAgents := func(o *lab.Options) { o.NoAgents = true }
	f := &offloadFabric{Fabric: &uplinks.Fabric{Fabric: scenario.Up(t, "two-tors", noAgents), Peers: peers, BFD: true}}
	operator.ManifestsOf(f.Fabric.Fabric).Write(t, "offload.yaml", fmt.Sprintf(offloadManifests, lab.Slow(300*time.Millisecond)))
	for _, n := range f.Agents() {
		n.Spec.Env["CAUSEWAY_FLOW_OFFLOAD"] = "true"
		kerneltest.Must(t, n.Daemon("agent").Start(t.Context()))
		operator.StartBFD(t, n)
	}
	for _, node := range []string{"n1", "n2", "tor1"} {
		f.exec(t, node, "nft", countForwarded)
	}
	f.AddPods(t, 1)
	f.AwaitHealthy(t)
	f.PodsTalk(t, 20*time.Second)
	for i, s := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"01 a ToR is drained and returns", f.drainToR},
		{"02 a node is drained and returns", f.drainNode},
		{"03 a ToR is dead, its links are not", f.failOver},
	} {
		passed := t.Run(s.name, func(t *testing.T) {
			// Each scenario has new connections, because old ones need not return to tor1.
			f.awaitMultipath(t)
			f.conns = connect(t, f.Pods[0], f.Pods[1], 7000+100*i)
			f.awaitOffloaded(t)
			f.awaitToR1(t, true)
			s.run(t)
		})
		if !passed {
			t.FailNow() // later scenarios depend on this one
		}
	}
}

type offloadFabric struct {
	*uplinks.Fabric
	conns *connections
}

func (f *offloadFabric) drainToR(t *testing.T) {
	defer f.conns.loseNothing(t)()
	configure := func(command string) {
		f.exec(t, "tor1", "vtysh", "-c", "configure terminal", "-c", "router bgp 65001", "-c", command)
	}
	checkFlushes := f.flushNothing(t)
	configure("bgp graceful-shutdown")
	f.awaitToR1(t, false)
	f.awaitOffloaded(t)
	checkFlushes()
	configure("no bgp graceful-shutdown")
	f.awaitMultipath(t)
	f.awaitOffloaded(t)
}

// flushNothing returns a function that fails the test if a node has deleted its flowtable since this call. That would
// move the connections too, and hide flows that keep an old route.
func (f *offloadFabric) flushNothing(t *testing.T) (check func()) {
	flushes := func() (sum uint64) {
		for _, n := range f.Agents() {
			sum += operator.Status(t, n).FlowOffload.Flushes
		}
		return sum
	}
	before := flushes()
	return func() {
		t.Helper()
		if n := flushes() - before; n > 0 {
			t.Errorf("%d flushes, want none", n)
		}
	}
}

// awaitMultipath waits until the routes and the flowtables use both uplinks, and the policy applies.
func (f *offloadFabric) awaitMultipath(t *testing.T) {
	t.Helper()
	f.AwaitHealthy(t)
	for _, n := range f.Agents() {
		operator.Await(t, time.Minute, n, "offload on both uplinks", func(st status.Status) error {
			if st.FlowOffload == nil || len(st.FlowOffload.Multipath) != 2 || st.Policy.Policies == 0 {
				return fmt.Errorf("%d policies, flow offload %+v", st.Policy.Policies, st.FlowOffload)
			}
			return nil
		})
	}
}

// drainNode changes only the attributes of routes: the drained node has the only path to its pod.
func (f *offloadFabric) drainNode(t *testing.T) {
	defer f.conns.loseNothing(t)()
	for _, args := range [][]string{{"causewayctl", "drain"}, {"causewayctl", "drain", "--undo"}} {
		f.exec(t, "n2", args...)
		want := !slices.Contains(args, "--undo")
		scenario.Eventually(t, time.Minute, "tor1 receives the change", func() error {
			paths := f.exec(t, "tor1", "vtysh", "-c", "show bgp ipv4 unicast "+f.Pods[1].Address(false).String())
			if strings.Contains(paths, "graceful-shutdown") != want {
				return fmt.Errorf("after %s:\n%s", args, paths)
			}
			return nil
		})
		f.awaitOffloaded(t)
	}
	f.AwaitHealthy(t)
}

func (f *offloadFabric) failOver(t *testing.T) {
	ctx := scenario.Context(t, 2*time.Minute)
	before := f.conns.losses(t)
	checkFlushes := f.flushNothing(t)
	operator.Silence(ctx, t, f.Node("tor1"), "prerouting")
	for _, n := range f.Agents() {
		v4, _ := peers(n, false)
		v6, _ := peers(n, true)
		operator.Await(t, 30*time.Second, n, "BFD detects the dead ToR", func(st status.Status) error { return operator.BFDDown(st, v4[0], v6[0]) })
	}
	f.awaitOffloaded(t)
	checkFlushes()
	lost := f.conns.losses(t).since(before)
	t.Logf("packets lost until the failover: %v", lost)
	if len(lost) != len(networks) {
		t.Errorf("the dead ToR carried only %v, want connections of each of %v", lost, networks)
	}
	operator.Unsilence(ctx, t, f.Node("tor1"))
	f.awaitMultipath(t)
	f.awaitOffloaded(t)
}

// awaitOffloaded waits until all connections work, and none of their packets traverses the forward hook of a node.
func (f *offloadFabric) awaitOffloaded(t *testing.T) {
	t.Helper()
	scenario.Eventually(t, time.Minute, "all connections are offloaded", func() error {
		if n := f.forwarded(t, "n1", "n2"); n != 0 {
			return fmt.Errorf("%d packets took the normal path", n)
		}
		return nil
	})
}

// awaitToR1 waits until tor1 forwards some of the connections' packets, or none.
func (f *offloadFabric) awaitToR1(t *testing.T, used bool) {
	t.Helper()
	scenario.Eventually(t, time.Minute, fmt.Sprint("tor1 is used: ", used), func() error {
		if n := f.forwarded(t, "tor1"); (n > 0) != used {
			return fmt.Errorf("it forwarded %d packets", n)
		}
		return nil
	})
}

// forwarded returns the packets that countForwarded counts on the hosts while each connection makes a round trip.
func (f *offloadFabric) forwarded(t *testing.T, hosts ...string) int {
	t.Helper()
	read := func() (sum int) {
		for _, host := range hosts {
			var n int
			_, value, _ := strings.Cut(f.exec(t, host, "nft", "list", "counter", "inet", "watch", "forwarded"), "packets")
			if _, err := fmt.Sscan(value, &n); err != nil {
				t.Fatalf("%s: counter %q: %v", host, value, err)
			}
			sum += n
		}
		return sum
	}
	before := read()
	f.conns.awaitRoundTrip(t)
	return read() - before
}

func (f *offloadFabric) exec(t *testing.T, host string, args ...string) string {
	t.Helper()
	out, err := f.Node(host).Exec(scenario.Context(t, time.Minute), args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}
