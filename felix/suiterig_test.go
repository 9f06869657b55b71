package felix

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/nftables"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) {
	if !slices.Equal(os.Args[1:], []string{DNSParserCommand}) {
		m.Run()
	} else if err := ServeDNSParser(); err != nil {
		panic(err)
	}
}

var (
	addr   = netip.MustParseAddr
	prefix = netip.MustParsePrefix

	suitePod = model.Endpoint{
		Key: model.AttachmentKey{ContainerID: "1", IfName: "eth0"}, Namespace: "default", Pod: "cali1", HostInterface: "cali1",
		Addresses: []netip.Addr{addr("10.0.0.1"), addr("fd00::1")},
	}
	suiteOptions = watch.Options{Node: "a", NamespaceLabels: true, Policy: true, Interface: func(_, pod string) string { return pod }}
	// suiteTunnel has the process's number, because the sockets of wireguard-go are in a directory of the host.
	suiteTunnel = fmt.Sprint("wg", os.Getpid())
)

// suiteInput is the whole input of the node "a", which has the pod suitePod.
type suiteInput struct {
	snap        model.Snapshot
	annotations map[string]string
	policies    []*watch.Object
	egress      []model.EgressRule
	peering     []model.LinkAddr
}

// newSuiteInput returns an input that uses no feature.
func newSuiteInput() *suiteInput {
	return &suiteInput{annotations: map[string]string{}, snap: model.Snapshot{
		Revision: 1, BlocksKnown: true, EgressKnown: true, FelixDefault: true,
		Felix: model.Felix{NFTables: true},
		Nodes: []model.Node{
			{Name: "a", IPv4: prefix("192.0.2.1/24"), IPv6: prefix("2001:db8::1/64")},
			{Name: "b", IPv4: prefix("192.0.2.2/24"), IPv6: prefix("2001:db8::2/64")},
		},
		Pools:  []model.Pool{{CIDR: prefix("10.0.0.0/16"), BlockSize: 26}, {CIDR: prefix("fd00::/48"), BlockSize: 122}},
		Blocks: []model.Block{{CIDR: prefix("10.0.0.0/26"), Node: "a"}, {CIDR: prefix("fd00::/122"), Node: "a"}, {CIDR: prefix("10.0.1.0/26"), Node: "b"}},
	}}
}

// suiteNode runs the dataplanes of successive agents in the test's network namespace. They have no periodic resync.
type suiteNode struct {
	otherParts
	t                *testing.T
	log              *slog.Logger
	runDir, stateDir string
	journal          []model.Endpoint

	d        *Dataplane
	policies *watch.Policies
	stop     func()
}

func newSuiteNode(t *testing.T) *suiteNode {
	n := &suiteNode{t: t, log: slog.New(slog.NewTextHandler(t.Output(), nil)), runDir: t.TempDir(), stateDir: t.TempDir(), stop: func() {}}
	n.journal = []model.Endpoint{suitePod}
	n.sh(`echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
		ip link add eth0 up type veth peer name tor; ip link add cali1 up type veth peer name pod; ip link set tor up; ip link set pod up
		ip address add 192.0.2.1/24 dev eth0; ip address add 2001:db8::1/64 dev eth0`)
	t.Cleanup(func() { n.stop() })
	return n
}

func (*suiteNode) HasPods() bool                 { return true }
func (n *suiteNode) Endpoints() []model.Endpoint { return n.journal }

func (n *suiteNode) sh(script string) string {
	n.t.Helper()
	return sandbox.Run(n.t, "sh", "-ec", script)
}

func (n *suiteNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// restart replaces the agent by one without input. It runs the tasks of the features only if withFeatures is set.
func (n *suiteNode) restart(withFeatures bool) {
	n.stop()
	dir, err := rundir.Lock(n.runDir, n.log)
	n.must(err)
	n.d, err = New(Config{Log: n.log, Node: "a", RunDir: dir, StateDir: n.stateDir, Resync: time.Hour, IPAM: n, Datastore: n, ServiceProxy: true})
	n.must(err)
	n.d.Connect(Consumers{BGP: n, Publisher: n})
	n.policies = watch.NewPolicies(suiteOptions, n.d.SetPolicy, func() {})
	stages := [][]task.Task{n.d.Tasks()}
	if withFeatures {
		stages = slices.Insert(stages, 0, n.d.FeatureTasks())
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- task.RunStages(ctx, n.log, stages...) }()
	n.stop = sync.OnceFunc(func() {
		cancel()
		n.must(<-done)
		dir.Close()
	})
}

// apply delivers an input, as the datastore, IPAM and BGP do.
func (n *suiteNode) apply(in *suiteInput) {
	var tunnels [model.AddressedTunnels]netip.Addr
	tunnels[model.TunnelWireGuard4] = addr("10.0.0.63")
	n.d.SetTunnelAddresses(tunnels)
	pods := map[model.PodName]*model.EgressPod{{Namespace: "default", Name: "cali1"}: {Rules: in.egress}}
	n.d.SetEgress(&model.EgressUpdate{Pods: pods, PodsKnown: true, ClientsKnown: true})
	n.d.Set(&in.snap)
	n.d.Balancer().ServicesInSync()
	n.d.Host().SetPeeringPods(nil, in.peering)

	pod, _ := watch.ReadPod(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "cali1", Annotations: in.annotations}})
	n.policies.SetNamespace(model.Namespace{Name: "default"})
	n.policies.SetPod(&pod)
	for _, o := range in.policies {
		n.policies.Set(o)
	}
	n.policies.SetPending(nil)
	n.policies.Flush()
	sandbox.Wait{Interval: 20 * time.Millisecond}.Succeeds(n.t, n.d.Healthy)
}

// provideWireGuard runs wireguard-go if the kernel has no WireGuard.
func (n *suiteNode) provideWireGuard() {
	if _, err := sandbox.Output("sh", "-c", "ip link add wg-test type wireguard && ip link delete wg-test"); err == nil {
		return
	}
	cmd := exec.Command("wireguard-go", "-f", suiteTunnel)
	n.must(cmd.Start())
	n.t.Cleanup(func() {
		_ = cmd.Process.Signal(unix.SIGTERM) // it ends by itself when its device is deleted
		_ = cmd.Wait()
	})
	sandbox.Until(n.t, "wireguard-go accepts connections", func() bool {
		conn, err := net.Dial("unix", "/run/wireguard/"+suiteTunnel+".sock")
		return err == nil && conn.Close() == nil
	})
}

// dumpScript prints the kernel's objects, without the main and local routing tables and the table of policy.
const dumpScript = `
nft list tables | grep -v ' causeway$' | while read -r table; do nft -s list $table | sed "s/^/$table: /" || true; done
ip -o link | sed -E 's/^[0-9]+: ([^:@]+)[^ ]* <[^>]*> mtu ([0-9]+).*/link \1 \2/'
ip -o link show up | sed -E 's/^[0-9]+: ([^:@]+).*/up \1/'
ip -o address | grep -v ' fe80::' | awk '{print "address", $2, $4}'
for f in -4 -6; do
	ip $f rule | sed "s/^/rule $f /"
	ip $f route show table all | grep ' table [0-9]' | sed "s/^/route $f /"
	ip $f neighbour show nud permanent | sed "s/^/neighbour $f /"
done
tc qdisc | grep ' ca11:' | cut -d' ' -f1-5
tc filter show dev cali1 ingress | grep -o 'Redirect to device [^)]*' || true
grep . /proc/sys/net/ipv4/conf/*.cali*/rp_filter /proc/sys/net/ipv4/conf/*.cali*/forwarding /proc/sys/net/ipv4/conf/wg*/rp_filter 2>/dev/null || true`

// volatile matches the parts of a dump that differ between two writes of the same objects, and the heartbeats of DNS policy.
var volatile = regexp.MustCompile(`comment "[^"]*"|(tcp|udp) timeout .*|elements = |[{},]`)

// kernel returns the sorted lines of dumpScript. Each element of a set has a line.
func (n *suiteNode) kernel() (lines []string) {
	out, _ := sandbox.Output("sh", "-c", dumpScript) // an object can vanish during the dump
	for line := range strings.Lines(out) {
		table, text, inTable := strings.Cut(line, ": ")
		parts := []string{line}
		if inTable && strings.HasPrefix(table, "table ") {
			parts = nil
			for part := range strings.SplitSeq(text, ", ") {
				parts = append(parts, table+": "+part)
			}
		}
		for _, part := range parts {
			lines = append(lines, strings.Join(strings.Fields(volatile.ReplaceAllString(part, "")), " "))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

func without(lines, others []string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return slices.Contains(others, line) })
}

// difference describes how the kernel differs from want, or returns "".
func (n *suiteNode) difference(want []string, after string) string {
	got := n.kernel()
	if slices.Equal(got, want) {
		return ""
	}
	return fmt.Sprintf("after %s the kernel has\n%s\nand lacks\n%s", after, strings.Join(without(got, want), "\n"), strings.Join(without(want, got), "\n"))
}

func (n *suiteNode) await(want []string, after string) {
	n.t.Helper()
	sandbox.Wait{Timeout: 10 * time.Second, Interval: 100 * time.Millisecond}.Eventually(n.t, func() string { return n.difference(want, after) })
}

// quietTime is how long a test watches for changes that must not happen.
func quietTime() time.Duration { return sandbox.Slow(time.Second) }

// settled waits until the kernel has all texts and has stopped changing, and returns its objects.
func (n *suiteNode) settled(texts ...string) (lines []string) {
	n.t.Helper()
	sandbox.Wait{Timeout: 10 * time.Second, Interval: quietTime()}.Eventually(n.t, func() string {
		previous := lines
		lines = n.kernel()
		dump := strings.Join(lines, "\n")
		for _, text := range texts {
			if !strings.Contains(dump, text) {
				return fmt.Sprintf("the kernel lacks %q; faults: %v\n%s", text, n.d.Faults(), dump)
			}
		}
		if !slices.Equal(lines, previous) {
			return "the kernel keeps changing"
		}
		return ""
	})
	return lines
}

// writes returns the kernel's notifications about the objects of features, during a call of f.
func (n *suiteNode) writes(f func()) (out []string) {
	var mu sync.Mutex
	record := func(text string) {
		mu.Lock()
		defer mu.Unlock()
		out = append(out, text)
	}
	watcher := drift.Watcher{Log: n.log, Kinds: drift.Link | drift.Address | drift.Route | drift.Rule | drift.Qdisc, Repair: func() {}}
	watcher.Concerns = func(c drift.Change) bool {
		record(fmt.Sprintf("%+v", c))
		return false
	}
	n.must(watcher.Start())
	defer watcher.Stop()
	subscription, err := nft.Subscribe(1 << 20)
	n.must(err)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(n.t.Context())
	defer cancel()
	each := func(x nft.Notification) {
		if table := x.Text(unix.NFTA_TABLE_NAME); !x.EndsTransaction() && table != nftables.TableName {
			record(fmt.Sprintf("nftables message %d in %s", x.Type, table))
		}
	}
	running.Go(func() { _ = subscription.Run(ctx, each, func() { record("lost notifications") }) })
	f()
	return out
}
