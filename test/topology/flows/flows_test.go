// Package flows compares the agents' flow records with real packets. In most labs n1 uses iptables, n2 uses nftables,
// and n3 is a host outside the cluster. Each case has its own destination port.
package flows

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/fabric"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestMain runs the tests in a new network namespace, where an API server can listen.
func TestMain(m *testing.M) {
	lab.Reexec()
	_ = flag.Set("test.parallel", "4") // a default: most tests wait more than they work
	sandbox.Main(m, sandbox.Config{})
}

const (
	recording = "flowLogsLocalReporter: Enabled, "
	socket    = "/run/causeway/agent.sock"
	stateDir  = "/var/lib/causeway"
	flowsDir  = stateDir + "/flows"
)

var wait = sandbox.Wait{Interval: 50 * time.Millisecond, MaxInterval: time.Second}

// pair is an IPv4 and an IPv6 address.
type pair [2]netip.Addr

func pairOf(v4, v6 string) pair { return pair{netip.MustParseAddr(v4), netip.MustParseAddr(v6)} }

func addressesOf(p *lab.Pod) pair { return pair{p.Address(false), p.Address(true)} }

var (
	public    = pairOf("198.51.100.7", "2001:db8::7") // of the outside host
	clusterIP = pairOf("10.96.0.10", "fd00:96::10")
)

// node has the pods front/client and back/server, which belong to the same two workloads on all nodes.
type node struct {
	*lab.Node
	client, server *lab.Pod
}

func (n *node) addresses() pair {
	return pairOf("10.10.0.1"+n.Name()[1:], "fd00:10:10::1"+n.Name()[1:])
}

type cluster struct {
	*scenario.Fabric
	manifests operator.Manifests
	nodes     []*node
	n1, n2    *node
	outside   *lab.Node
	lastPort  uint16
	began     time.Time
}

// newCluster builds a topology for a parallel test. The agents do not run yet.
func newCluster(t *testing.T, topology, outside string, nodes ...string) *cluster {
	t.Parallel()
	f := scenario.Up(t, topology, scenario.NoAgents)
	c := &cluster{Fabric: f, manifests: operator.ManifestsOf(f), outside: f.Node(outside), lastPort: 2000, began: time.Now().Truncate(time.Second)}
	for _, name := range nodes {
		c.nodes = append(c.nodes, &node{Node: f.Node(name)})
	}
	c.n1, c.n2 = c.nodes[0], c.nodes[1]
	return c
}

// up builds the usual lab, with recording on. The agents do not run yet.
func up(t *testing.T) *cluster {
	c := newCluster(t, "one-subnet", "n3", "n1", "n2")
	c.manifests.Write(t, "nodes.yaml", strings.Join(strings.Split(c.manifests.Read(t, "nodes.yaml"), "---\n")[:2], "---\n"))
	c.configure(t, recording)
	sh(t, c.outside, "ip address add %s dev lo; ip address add %s dev lo", public[0], public[1])
	for _, n := range c.nodes {
		sh(t, n, "ip route add default via 10.10.0.13; ip route add default via fd00:10:10::13")
	}
	return c
}

func object(kind, metadata, spec string) string {
	return fmt.Sprintf("---\n{apiVersion: projectcalico.org/v3, kind: %s, metadata: {name: %s}, spec: {%s}}\n", kind, metadata, spec)
}

// configure sets the fields of all nodes' FelixConfiguration.
func (c *cluster) configure(t *testing.T, fields string) {
	c.manifests.Write(t, "felix.yaml", object("FelixConfiguration", "default", "nftablesMode: Enabled, "+fields)+
		object("FelixConfiguration", "node.n1", "nftablesMode: Disabled"))
}

// start starts the agents, and adds their pods and the outside host's routes to them.
func (c *cluster) start(t *testing.T) {
	for _, n := range c.nodes {
		must(t, n.Start(t.Context()))
	}
	for _, n := range c.nodes {
		n.awaitReady(t)
		n.client, n.server = n.addPod(t, "front", "client-x7k2p"), n.addPod(t, "back", "server-b5n4q")
		c.Pods = append(c.Pods, n.client, n.server)
		for i, via := range n.addresses() {
			sh(t, c.outside, "for to in %s %s; do ip route add $to via %s; done", addressesOf(n.client)[i], addressesOf(n.server)[i], via)
		}
	}
	c.PodsTalk(t, time.Minute)
	if a, b := operator.Status(t, c.n1.Node).Policy.Backend, operator.Status(t, c.n2.Node).Policy.Backend; a == b {
		t.Fatalf("both nodes use %s", a)
	}
}

func (n *node) awaitReady(t *testing.T) {
	t.Helper()
	scenario.Eventually(t, time.Minute, "the sessions", func() error { return fabric.Established(t.Context(), n.Node) })
	must(t, n.AwaitCNI(scenario.Context(t, time.Minute)))
}

func (n *node) addPod(t *testing.T, namespace, name string, addresses ...netip.Addr) *lab.Pod {
	t.Helper()
	p, err := n.AddPod(scenario.Context(t, time.Minute), name, lab.PodOptions{Namespace: namespace, IPs: addresses})
	must(t, err)
	return p
}

// await waits until the status of each node is accepted.
func (c *cluster) await(t *testing.T, what string, ok func(status.Status) bool) {
	t.Helper()
	for _, n := range c.nodes {
		wait.Until(t, n.Name()+": "+what, func() bool { return ok(operator.Status(t, n.Node)) })
	}
}

// port returns an unused destination port below 3000.
func (c *cluster) port() uint16 {
	c.lastPort++
	return c.lastPort
}

// eachWay runs a case from n1 to n2 and from n2 to n1, so that each backend has each role.
func (c *cluster) eachWay(t *testing.T, name string, run func(t *testing.T, a, b *node)) {
	t.Run(name+" from n1", func(t *testing.T) { run(t, c.n1, c.n2) })
	t.Run(name+" from n2", func(t *testing.T) { run(t, c.n2, c.n1) })
}

func must(t *testing.T, err error) {
	if err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

type shell interface {
	Exec(context.Context, ...string) (string, error)
}

// sh runs a shell script on a node or in a pod, and returns its output.
func sh(t *testing.T, at shell, format string, args ...any) string {
	t.Helper()
	out, err := at.Exec(scenario.Context(t, time.Minute), "sh", "-ec", fmt.Sprintf(format, args...))
	if err != nil {
		t.Fatalf("%s: %v\n%s", at, err, out)
	}
	return out
}
