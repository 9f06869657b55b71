// Package threeracks runs the topology of three racks on three subnets whose routers know
// nothing of pods. The pools' modes are changed while it runs, and what the packets look
// like is seen on the routers' links. The scenarios are numbered; each leaves the fabric as
// it found it.
package threeracks

import (
	"fmt"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

// fabric is the topology with a pod on every node.
type fabric struct {
	*scenario.Fabric
	ipip   bool                 // the scenarios include IPIP
	before map[string]footprint // of each node, before its first agent
}

func TestThreeRacks_Slow(t *testing.T) {
	f := start(t, false)
	scenario.Run(t, f, "01 VXLAN CrossSubnet", in(vxlanCross))
	scenario.Run(t, f, "02 VXLAN Always", in(vxlanAlways))
	scenario.Run(t, f, "03 VXLAN for IPv4 alone", in(vxlan4))
	scenario.Run(t, f, "06 VXLAN without BGP", withoutBGP)
	scenario.Run(t, f, "07 one pool encapsulated, another routed", mixed)
	scenario.Run(t, f, "08 pools translate what leaves them", natOutgoing)
	scenario.Run(t, f, "09 encapsulated packets of nobody's", spoofed)
	scenario.Run(t, f, "12 an uplink's MTU changes", uplinkMTU)
	scenario.Run(t, f, "13 nothing is left of a node", lifeCycle)
}

func TestThreeRacks_Timing(t *testing.T) {
	f := start(t, false)
	scenario.Run(t, f, "10 the agent is killed without BGP", killedWithoutBGP)
	scenario.Run(t, f, "11 the agent is killed while modes change", killedInChange)
}

// TestLongThreeRacks runs all scenarios, with IPIP too. `make test-vm` has a kernel with IPIP.
func TestLongThreeRacks(t *testing.T) {
	f := start(t, true)
	scenario.Run(t, f, "01 VXLAN CrossSubnet", in(vxlanCross))
	scenario.Run(t, f, "02 VXLAN Always", in(vxlanAlways))
	scenario.Run(t, f, "03 VXLAN for IPv4 alone", in(vxlan4))
	scenario.Run(t, f, "04 IPIP CrossSubnet", in(ipipCross))
	scenario.Run(t, f, "05 IPIP Always", in(ipipAlways))
	scenario.Run(t, f, "06 VXLAN without BGP", withoutBGP)
	scenario.Run(t, f, "07 one pool encapsulated, another routed", mixed)
	scenario.Run(t, f, "08 pools translate what leaves them", natOutgoing)
	scenario.Run(t, f, "09 encapsulated packets of nobody's", spoofed)
	scenario.Run(t, f, "10 the agent is killed without BGP", killedWithoutBGP)
	scenario.Run(t, f, "11 the agent is killed while modes change", killedInChange)
	scenario.Run(t, f, "12 an uplink's MTU changes", uplinkMTU)
	scenario.Run(t, f, "13 nothing is left of a node", lifeCycle)
}

func start(t *testing.T, ipip bool) *fabric {
	f := &fabric{Fabric: scenario.Up(t, "three-racks", scenario.NoAgents), ipip: ipip}
	if ipip {
		requireIPIP(t, f.Node("outside"))
	}
	f.before = footprints(t, f)
	for _, n := range f.Agents() {
		if err := n.Start(scenario.Context(t, time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	f.WaitEstablished(t, 30*time.Second)
	f.AddPods(t, 1)
	return f
}

// in returns the scenario that checks the packets of a mode.
func in(m mode) func(*testing.T, *fabric) {
	return func(t *testing.T, f *fabric) { f.inMode(t, m) }
}

// requireIPIP fails the test unless the kernel can create an IPIP device.
func requireIPIP(t *testing.T, n *lab.Node) {
	t.Helper()
	ctx := scenario.Context(t, time.Minute)
	if _, err := n.Exec(ctx, "ip", "link", "add", "probe", "type", "ipip", "remote", "192.0.2.1"); err != nil {
		t.Fatalf("this kernel has no IPIP; run make test-vm: %v", err)
	}
	if _, err := n.Exec(ctx, "ip", "link", "delete", "probe"); err != nil {
		t.Fatal(err)
	}
	t.Log("this kernel has IPIP, and its scenarios run")
}

var families = []bool{false, true} // v6

// rackOf is "1" for n1a and n1b.
func rackOf(n *lab.Node) string { return n.Spec.Name[1:2] }

// addressOf is a node's address in the topology.
func addressOf(n *lab.Node, v6 bool) netip.Addr {
	host := 11 + int(n.Spec.Name[2]-'a')
	if v6 {
		return netip.MustParseAddr(fmt.Sprintf("fd00:50:%s::%d", rackOf(n), host))
	}
	return netip.MustParseAddr(fmt.Sprintf("10.50.%s.%d", rackOf(n), host))
}

// gatewayOf is a node's router.
func gatewayOf(n *lab.Node, v6 bool) netip.Addr {
	if v6 {
		return netip.MustParseAddr(fmt.Sprintf("fd00:50:%s::1", rackOf(n)))
	}
	return netip.MustParseAddr(fmt.Sprintf("10.50.%s.1", rackOf(n)))
}

// pod is the node's pod that lives as long as the fabric.
func (f *fabric) pod(node string) *lab.Pod { return f.Node(node).Pod(node + "-pod0") }

// addPods makes pods of one name on nodes, for this scenario.
func (f *fabric) addPods(t *testing.T, name string, o lab.PodOptions, nodes ...string) []*lab.Pod {
	t.Helper()
	ctx := scenario.Context(t, time.Minute)
	var out []*lab.Pod
	for _, n := range nodes {
		p, err := f.Node(n).AddPod(ctx, n+"-"+name, o)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, p)
	}
	return out
}

func deletePods(t *testing.T, pods []*lab.Pod) {
	t.Helper()
	for _, p := range pods {
		if err := p.Node().DeletePod(scenario.Context(t, time.Minute), p.Name); err != nil {
			t.Error(err)
		}
	}
}

// talk waits until the pods reach each other wherever the mode has a way: IPv6 that is not
// encapsulated ends at the rack.
func (f *fabric) talk(t *testing.T, m mode, pods ...*lab.Pod) {
	t.Helper()
	scenario.Eventually(t, 20*time.Second, "pings", func() error {
		for _, from := range pods {
			var to []traffic.Endpoint
			for _, p := range pods {
				for _, v6 := range families {
					same := rackOf(p.Node()) == rackOf(from.Node())
					if p != from && (same || m.of(v6).when != "Never") {
						to = append(to, traffic.Endpoint{Space: p, Addrs: []netip.Addr{p.Address(v6)}})
					}
				}
			}
			got := traffic.PingAll(t.Context(), []traffic.Endpoint{{Space: from}}, to, traffic.PingConfig{})
			if failed := got.Failed(); len(got) == 0 || len(failed) > 0 {
				return fmt.Errorf("%d of %d pairs:\n%s", len(failed), len(got), failed)
			}
		}
		return nil
	})
}

// manifests are the folder that all nodes read.
func (f *fabric) manifests() operator.Manifests { return operator.ManifestsOf(f.Fabric) }
