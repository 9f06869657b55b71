// Package encryption tests WireGuard between nodes with real packets. It uses the kernel's module if there is one, and
// wireguard-go otherwise. The scenarios of each test run in order.
package encryption

import (
	"context"
	"fmt"
	"net/netip"
	"os"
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

var (
	pools   = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:10:244::/64")}
	devices = []string{"wireguard.cali", "wg-v6.cali"}
)

const (
	header   = "apiVersion: projectcalico.org/v3\nkind: FelixConfiguration\n"
	disabled = header + "metadata: {name: default}\nspec: {}\n"
	enabled  = header + "metadata: {name: default}\nspec: {wireguardEnabled: true, wireguardEnabledV6: true}\n"
	required = header + "metadata: {name: default, annotations: {causeway-net.github.io/wireguard-required: 'true'}}\nspec: {}\n"
)

type fabric struct {
	*scenario.Fabric
	manifests  operator.Manifests
	routers    []string        // the nodes through which all traffic between the agents passes
	steps      int             // run so far
	restartBFD func(*lab.Node) // the process runs until the whole test ends
}

type step struct {
	name string
	run  func(*testing.T, *fabric)
}

// up builds a topology whose nodes check reverse paths strictly if strict is set. The agents do not run yet.
func up(t *testing.T, topology string, strict bool, routers ...string) *fabric {
	f := &fabric{Fabric: scenario.Up(t, topology, func(o *lab.Options) { o.NoAgents = true }), routers: routers}
	f.manifests = operator.ManifestsOf(f.Fabric)
	for _, n := range f.Agents() {
		if err := n.ProvideWireGuard(scenario.Context(t, time.Minute), devices...); err != nil {
			t.Fatal(err)
		}
		if strict {
			sh(t, n, "sysctl -qw net.ipv4.conf.all.rp_filter=1")
		}
	}
	if native, _ := f.Agents()[0].HasWireGuard(); native {
		t.Log("this kernel has WireGuard")
	}
	t.Cleanup(func() {
		for _, n := range f.Agents() {
			if t.Failed() {
				out, err := n.Exec(context.Background(), "sh", "-c", "wg; ip rule; ip route show table 7179; ip -6 route show table 7179; nft list table ip causeway-wireguard")
				t.Logf("%s:\n%s%v", n, out, err)
			}
		}
	})
	return f
}

func (f *fabric) run(t *testing.T, steps ...step) {
	for _, s := range steps {
		if f.steps++; !t.Run(fmt.Sprintf("%02d %s", f.steps, s.name), func(t *testing.T) { s.run(t, f) }) {
			t.FailNow() // later scenarios depend on this one
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sh runs a shell script on a node, and returns its output.
func sh(t *testing.T, n *lab.Node, format string, args ...any) string {
	t.Helper()
	out, err := n.Exec(scenario.Context(t, time.Minute), "sh", "-ec", fmt.Sprintf(format, args...))
	if err != nil {
		t.Fatalf("%s: %v\n%s", n, err, out)
	}
	return out
}

func contains(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, w := range words {
		if !strings.Contains(text, w) {
			t.Errorf("%q is missing in:\n%s", w, text)
		}
	}
}

func (f *fabric) start(t *testing.T, nodes ...*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		must(t, n.Daemon("agent").Start(scenario.Context(t, time.Minute)))
	}
}

func (f *fabric) kill(t *testing.T, n *lab.Node) {
	t.Helper()
	must(t, n.Daemon("agent").Kill(scenario.Context(t, time.Minute)))
}

func (f *fabric) pod(node string) *lab.Pod { return f.Node(node).Pods()[0] }

// capture starts a capture on all routers. The result ends them and returns the sum.
func (f *fabric) capture(t *testing.T) func() traffic.Captured {
	t.Helper()
	var all []*traffic.Capture
	for _, name := range f.routers {
		c, err := traffic.StartCapture(f.Node(name), pools...)
		must(t, err)
		t.Cleanup(func() { c.Stop() })
		all = append(all, c)
	}
	return func() (sum traffic.Captured) {
		for _, c := range all {
			sum.Add(c.Stop())
		}
		return sum
	}
}

// streams starts a stream of each family in each direction between the first pods of n1 and another node. The rate is
// low enough for wireguard-go on a busy machine.
func (f *fabric) streams(t *testing.T, other string) (out operator.Streams) {
	t.Helper()
	for _, pair := range [][2]*lab.Pod{{f.pod("n1"), f.pod(other)}, {f.pod(other), f.pod("n1")}} {
		for _, v6 := range []bool{false, true} {
			c := traffic.Config{From: pair[0], To: pair[1], Target: pair[1].Address(v6), Flows: 2, PPS: lab.SlowRate(200), Grace: lab.Slow(time.Second)}
			out = append(out, scenario.Stream(scenario.Context(t, 5*time.Minute), t, c))
		}
	}
	return out
}

// awaitTunnels waits until both devices of each node carry the traffic to count other nodes.
func awaitTunnels(t *testing.T, count int, nodes ...*lab.Node) {
	t.Helper()
	for _, n := range nodes {
		operator.Await(t, time.Minute, n, "the tunnels", func(st status.Status) error {
			if st.WireGuard == nil || len(st.WireGuard.Devices) != 2 {
				return fmt.Errorf("%+v", st.WireGuard)
			}
			for _, d := range st.WireGuard.Devices {
				if d.Encrypted != count || !d.Address.IsValid() {
					return fmt.Errorf("%+v; warnings %q", d, st.Warnings)
				}
			}
			return nil
		})
	}
}

// leftovers lists the node's kernel objects of WireGuard.
func leftovers(t *testing.T, n *lab.Node) string {
	t.Helper()
	return sh(t, n, "{ ip rule; ip -6 rule; ip route show table all; ip -6 route show table all; ip link; nft list tables; } | grep -E '(lookup|table) 7179|causeway.wireguard' || true")
}

// allEncrypted checks that all pods reach each other, and that the routers see no clear packet meanwhile.
func (f *fabric) allEncrypted(t *testing.T) {
	t.Helper()
	stop := f.capture(t)
	f.PodsTalk(t, time.Minute)
	must(t, stop().Err())
}
