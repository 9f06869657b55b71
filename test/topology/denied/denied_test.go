// Package denied compares the output of `causewayctl denied` with the traffic of real pods, and measures the agent
// during a flood of denied packets. It runs one node of the one-subnet topology, with iptables and with nftables.
package denied

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/policy/probe"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

func TestIPTables(t *testing.T)        { start(t, "Disabled").lists(t) }
func TestNFTables(t *testing.T)        { start(t, "Enabled").lists(t) }
func TestIPTables_Timing(t *testing.T) { start(t, "Disabled").flooded(t) }
func TestNFTables_Timing(t *testing.T) { start(t, "Enabled").flooded(t) }

const policies = `apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: web, namespace: shop}
spec:
  selector: all()
  ingress: [{action: Deny, protocol: UDP, destination: {ports: [53]}}, {action: Allow, source: {namespaceSelector: projectcalico.org/name == 'good'}}]
---
apiVersion: projectcalico.org/v3
kind: StagedNetworkPolicy
metadata: {name: trial, namespace: good}
spec:
  selector: all()
  types: [Egress]
  egress: [{action: Allow, protocol: UDP, destination: {ports: [7]}}]
`

// node is n1 with its pods.
type node struct {
	*lab.Node
	web, client, rogue *lab.Pod
}

func start(t *testing.T, nftablesMode string) node {
	f := scenario.Up(t, "one-subnet", scenario.NoAgents)
	n := f.Node("n1")
	m := operator.ManifestsOf(f)
	m.Write(t, "felix.yaml", "apiVersion: projectcalico.org/v3\nkind: FelixConfiguration\nmetadata: {name: default}\nspec: {nftablesMode: "+nftablesMode+"}\n")
	m.Write(t, "policies.yaml", policies)
	ctx := scenario.Context(t, 5*time.Minute)
	if err := errors.Join(n.Start(ctx), n.AwaitCNI(ctx)); err != nil {
		t.Fatal(err)
	}
	pod := func(namespace, name string) *lab.Pod {
		p, err := n.AddPod(ctx, name, lab.PodOptions{Namespace: namespace})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	return node{n, pod("shop", "web"), pod("good", "client"), pod("bad", "rogue")}
}

// hail sends five datagrams a second to the pod web.
func (n node) hail(t *testing.T, from *lab.Pod, port uint16) *probe.Hail {
	h, err := probe.StartHail(from, 5, netip.AddrPortFrom(n.web.Address(false), port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	return h
}

// known waits until the agent lists exactly the flows in want, and returns its list.
func (n node) known(t *testing.T, want ...string) (d status.Denied) {
	t.Helper()
	scenario.Eventually(t, time.Minute, "the denied flows are listed", func() (err error) {
		if d, err = status.FetchDenied(t.Context(), n.Path("/run/causeway/agent.sock")); err != nil || d.Error != "" {
			return fmt.Errorf("%w %s", err, d.Error)
		}
		var got []string
		for _, f := range d.Flows {
			got = append(got, fmt.Sprintf("%s > %s %s %d staged=%v: %s", f.From, f.To, f.Protocol, f.Port, f.Staged, f.Why))
		}
		for _, w := range want {
			if !slices.Contains(got, w) {
				return fmt.Errorf("%q is not among\n%s", w, strings.Join(got, "\n"))
			}
		}
		if len(got) != len(want) {
			return fmt.Errorf("unexpected flows in\n%s", strings.Join(got, "\n"))
		}
		return nil
	})
	return d
}

// listed are the flows that lists leaves in the agent.
var listed = []string{
	"bad/rogue > shop/web udp 80 staged=false: workload ingress: no rule of tier default matched, for Pod shop/web",
	"bad/rogue > shop/web udp 53 staged=false: NetworkPolicy shop/web ingress rule 0, for Pod shop/web",
	"good/client > shop/web udp 80 staged=true: workload egress: no rule of tier default matched, with StagedNetworkPolicy good/trial, for Pod good/client",
}

func (n node) lists(t *testing.T) {
	for _, h := range []*probe.Hail{n.hail(t, n.rogue, 80), n.hail(t, n.rogue, 53), n.hail(t, n.client, 80), n.hail(t, n.client, 7)} {
		scenario.Eventually(t, time.Minute, "packets are sent", func() error {
			if h.Sent() < 2 {
				return errors.New("not yet")
			}
			return nil
		})
		h.Close()
	}
	n.known(t, listed...)
	out, err := n.Exec(t.Context(), "causewayctl", "denied", "rogue")
	if err != nil || strings.Count(out, "bad/rogue (") != 2 || strings.Contains(out, "good/client") {
		t.Errorf("causewayctl denied rogue: %v\n%s", err, out)
	}
	t.Log("\n" + out)
}

func (n node) flooded(t *testing.T) {
	n.lists(t) // the flood must not displace these flows
	before := usage(t, n.Node)
	sent, stop := flood(t, n.rogue, netip.AddrPortFrom(n.web.Address(false), 9))
	scenario.Eventually(t, 3*time.Minute, "the flood", func() error {
		if n := sent.Load(); n < int64(lab.SlowRate(50_000)) {
			return fmt.Errorf("%d packets", n)
		}
		return nil
	})
	// A denied packet from another source must still be reported during the flood.
	quiet := n.hail(t, n.client, 53)
	d := n.known(t, append(slices.Clone(listed),
		"bad/rogue > shop/web udp 9 staged=false: workload ingress: no rule of tier default matched, for Pod shop/web",
		"good/client > shop/web udp 53 staged=false: NetworkPolicy shop/web ingress rule 0, for Pod shop/web")...)
	quiet.Close()
	after := usage(t, n.Node)
	stop()
	took := after.at.Sub(before.at)
	t.Logf("%d packets in %v: CPU time %v, %.1f %% of it; memory %+d KiB", sent.Load(), took, after.cpu-before.cpu, 100*float64(after.cpu-before.cpu)/float64(took), after.rss-before.rss)
	for _, f := range d.Flows {
		if f.Port == 9 && f.Times > int(took.Seconds()+2)*20 {
			t.Errorf("%d NFLOG messages for the flood in %v exceed the rate limit", f.Times, took)
		}
	}
	if more := after.rss - before.rss; more > 10<<10 {
		t.Errorf("the flood takes %d KiB of memory", more)
	}
}

// flood sends datagrams as fast as possible until stop is called or the test ends.
func flood(t *testing.T, from *lab.Pod, to netip.AddrPort) (sent *atomic.Int64, stop func()) {
	t.Helper()
	var conn *net.UDPConn
	err := from.Do(func() (err error) {
		conn, err = net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(to))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	sent = &atomic.Int64{}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			if _, err := conn.Write([]byte("hail")); errors.Is(err, net.ErrClosed) {
				return
			}
			sent.Add(1)
		}
	})
	stop = func() {
		conn.Close()
		wg.Wait()
	}
	t.Cleanup(stop)
	return sent, stop
}

// used is a sample of the agent's CPU time and resident memory.
type used struct {
	at  time.Time
	cpu time.Duration
	rss int // KiB
}

func usage(t *testing.T, n *lab.Node) used {
	t.Helper()
	out, err := n.Exec(scenario.Context(t, time.Minute), "curl", "-s", "--unix-socket", "/run/causeway/agent.sock", "http://agent/metrics")
	if err != nil {
		t.Fatal(err)
	}
	value := func(metric string) float64 {
		_, rest, _ := strings.Cut(out, "\n"+metric+" ")
		text, _, _ := strings.Cut(rest, "\n")
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatalf("metric %s: %v", metric, err)
		}
		return v
	}
	return used{time.Now(), time.Duration(value("process_cpu_seconds_total") * float64(time.Second)), int(value("process_resident_memory_bytes")) >> 10}
}
