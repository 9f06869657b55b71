package tunnels_test

import (
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// objects takes the modes of the IPv4 pool, and whether WireGuard is enabled.
const objects = `
apiVersion: v1
kind: ServiceAccount
metadata: {name: default, namespace: default}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: four}
spec: {cidr: 10.1.0.0/16, blockSize: 26, %[1]s, natOutgoing: true, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
apiVersion: crd.projectcalico.org/v1
kind: IPPool
metadata: {name: six}
spec: {cidr: "fd01::/64", blockSize: 122, ipipMode: Never, vxlanMode: Always, natOutgoing: true, nodeSelector: all(), allowedUses: [Workload, Tunnel]}
---
apiVersion: crd.projectcalico.org/v1
kind: FelixConfiguration
metadata: {name: default}
spec: {wireguardEnabled: %[2]t, wireguardEnabledV6: %[2]t}
---
apiVersion: crd.projectcalico.org/v1
kind: BGPConfiguration
metadata: {name: default}
spec: {nodeMeshMaxRestartTime: 15m} # an emulated node can need more than the default of 120 s to move
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: one-port, namespace: default}
spec: {podSelector: {}, ingress: [{ports: [{protocol: UDP, port: 9000}, {protocol: TCP, port: 9000}]}]}
`

const ipip, vxlan = "ipipMode: Always, vxlanMode: Never", "ipipMode: Never, vxlanMode: Always"

// TestVXLAN needs no virtual machine.
func TestVXLAN(t *testing.T) {
	c := newCluster(t)
	c.startControlPlane(fmt.Sprintf(objects, vxlan, false))
	c.run([2]string{"vxlan.calico", "vxlan-v6.calico"})
}

func TestIPIP(t *testing.T) {
	if c := newCluster(t); c.enterMachine(fmt.Sprintf(objects, ipip, false)) {
		c.run([2]string{"tunl0", "vxlan-v6.calico"})
	}
}

func TestWireGuard(t *testing.T) {
	if c := newCluster(t); c.enterMachine(fmt.Sprintf(objects, ipip, true)) {
		c.run([2]string{"wireguard.cali", "wg-v6.cali"})
	}
}

// run takes both nodes, reverts one, takes it again and finishes. devices must carry the pods' traffic of each family.
func (c *cluster) run(devices [2]string) {
	t, encrypted := c.T, devices[0] == "wireguard.cali"
	c.router = sandbox.NetNS(t)
	n1, n2 := c.newNode(1), c.newNode(2)
	c.nodes = [2]*node{n1, n2}
	t.Log(now(), "starting Calico", c.calico.Version)
	n1.startCalico()
	n2.startCalico()
	n1.awaitBIRD()
	n2.awaitBIRD()
	n1.awaitAddresses(devices)
	n2.awaitAddresses(devices)
	t.Log(now(), "adding pods")
	a, b := n1.addPod("a", ""), n2.addPod("b", "")
	n1.awaitRoutes(b, devices)
	n2.awaitRoutes(a, devices)
	t.Log(now(), "starting the agents")
	c.startAgents()

	ps := &probes{cluster: c}
	ps.serve(a, b, n1.endpoint, n2.endpoint)
	for i, n := range c.nodes {
		local, remote := [2]endpoint{a, b}[i], [2]endpoint{b, a}[i]
		ps.add(traffic.NewConnections, local, remote, allowedPort)
		ps.add(traffic.NewConnections, local, remote, forbiddenPort)
		ps.add(traffic.NewConnections, local, c.nodes[1-i].endpoint, allowedPort)
		ps.add(traffic.UDPFlow, endpoint{name: n.name, ns: n.ns}, remote, allowedPort) // the source is the tunnel's address
		ps.addNodePort(n, remote)
	}
	ps.add(traffic.TCPFlow, a, b, allowedPort)
	ps.add(traffic.NewConnections, n1.endpoint, b, allowedPort)
	fromNodeAddress := ps.all[len(ps.all)-2:]
	capture, err := traffic.StartCapture(traffic.Netns(c.router), netip.MustParsePrefix("10.1.0.0/16"), netip.MustParsePrefix("fd01::/64"))
	c.must(err)
	defer capture.Stop()
	capture.CountServerPort(allowedPort)

	identity := n1.identity(devices) + n2.identity(devices)
	step := func(name string, do func()) {
		do()
		ps.judge(name)
		n1.awaitRoutes(b, devices)
		n2.awaitRoutes(a, devices)
		if got := n1.identity(devices) + n2.identity(devices); got != identity {
			t.Errorf("%s: the devices or annotations are\n%s\nwant\n%s", name, got, identity)
		}
		if err := capture.Seen().Err(); encrypted && err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	step("standby", func() {})
	rules := n1.routingRules()
	step("take n1", n1.take)
	if got := n1.routingRules(); strings.Count(got, "not from") != strings.Count(got, "lookup 7179") {
		t.Errorf("a routing rule of Felix stays:\n%s", got)
	}
	step("new blocks on both sides", func() {
		const fixed = `cni.projectcalico.org/ipAddrs: '["10.1.%[1]d.9", "fd01::%[1]d:9"]'`
		x, y := n1.addPod("x", fmt.Sprintf(fixed, 201)), n2.addPod("y", fmt.Sprintf(fixed, 202))
		n1.awaitRoutes(y, devices)
		n2.awaitRoutes(x, devices)
		ps.serve(y)
		ps.add(traffic.NewConnections, x, y, allowedPort)
		n1.awaitNoProblems(encrypted)
	})
	step("take n2", n2.take)
	step("revert n1", n1.revert)
	if got := n1.routingRules(); got != rules {
		t.Errorf("the routing rules after the revert are\n%s\nwant\n%s", got, rules)
	}
	n2.awaitNoProblems(encrypted)
	step("take n1 again", n1.take)
	if !encrypted { // IPIP and VXLAN then keep the node's address as source, which needs a loose rp_filter
		for _, p := range fromNodeAddress {
			p.Stop()
		}
	}
	step("finish", func() {
		c.finish()
		n1.awaitNoProblems(encrypted)
		n2.awaitNoProblems(encrypted)
	})
	seen := capture.Stop()
	t.Logf("the router saw %d clear packets of pods and %d of WireGuard, and missed %d", seen.Clear, seen.WireGuard, seen.Missed)
	if encrypted != (seen.Clear == 0) {
		t.Errorf("the capture has %d clear packets: %s", seen.Clear, seen.First)
	}
}

func (n *node) awaitOutput(want string, args ...string) {
	n.Helper()
	wait.Eventually(n.T, func() string {
		if out, err := sandbox.Output("ip", append([]string{"-n", n.ns}, args...)...); err != nil || !strings.Contains(out, want) {
			return fmt.Sprintf("%s: ip %s lacks %q: %s", n.name, args, want, out)
		}
		return ""
	})
}

func (n *node) awaitAddresses(devices [2]string) {
	for _, device := range devices {
		n.awaitOutput("scope global", "address", "show", device)
	}
}

func (n *node) awaitRoutes(to endpoint, devices [2]string) {
	for family, device := range devices {
		n.awaitOutput("dev "+device, "route", "get", to.addrs[family].String())
	}
}

// identity returns the index, MTU and address of the devices, and the annotations with the tunnels' addresses and keys.
func (n *node) identity(devices [2]string) string {
	annotations := n.annotations()
	maps.DeleteFunc(annotations, func(name, _ string) bool {
		return !strings.HasSuffix(name, "TunnelAddr") && !strings.Contains(name, "Wireguard")
	})
	return fmt.Sprintln(annotations) + n.sh(`for d in %s %s; do ip -n %s address show $d scope global | grep -Eo '^[0-9]+:|mtu [0-9]+|inet6? [^ ]+'; done`, devices[0], devices[1], n.ns)
}

func (n *node) routingRules() string { return n.sh("ip -n %[1]s rule; ip -n %[1]s -6 rule", n.ns) }

func (n *node) awaitNoProblems(encrypted bool) {
	n.Helper()
	wait.Eventually(n.T, func() string {
		st, err := status.Fetch(n.Context(), n.home+"/run/agent.sock")
		tunnels := 0
		if st.WireGuard != nil {
			for _, d := range st.WireGuard.Devices {
				tunnels += d.Encrypted
			}
		}
		if err != nil || !st.Ready || len(st.Problems) > 0 || encrypted != (tunnels == 2) {
			return fmt.Sprintf("%s: ready: %t, %d encrypted tunnels, problems %v, error %v", n.name, st.Ready, tunnels, st.Problems, err)
		}
		return ""
	})
}
