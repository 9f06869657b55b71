package balancer

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) { sandbox.Main(m, sandbox.Node()) }

var families = []family{ipv4, ipv6}

var wait = sandbox.Wait{Interval: 20 * time.Millisecond, MaxInterval: 200 * time.Millisecond}

// numbered returns 10.a.b.c and fd00:a:b::c.
func numbered(a, b, c int) [2]netip.Addr {
	return [2]netip.Addr{netip.MustParseAddr(fmt.Sprintf("10.%d.%d.%d", a, b, c)), netip.MustParseAddr(fmt.Sprintf("fd00:%d:%d::%d", a, b, c))}
}

func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

var (
	serviceAddr = numbered(2, 0, 1)
	serviceID   = model.ServiceID{Namespace: "shop", Name: "web"}
)

const (
	servicePort = 80
	podPort     = 8080
	podsPerNode = 8
	clientAddrs = 24
	nodeCount   = 4
)

func clientAddr(i int) [2]netip.Addr { return numbered(0, 9, 2+i) }

// lab is a router with a client and four nodes, each on its own link. A static route on the router selects the node that
// receives the Service's packets. Every node has a strict rp_filter, and masquerades its pods.
type lab struct {
	t              *testing.T
	router, client string
	nodes          []*node
	snap           *model.Snapshot
	forwarding     model.Forwarding // without ports
	elapsed        atomic.Int64     // the nodes' clock
}

type node struct {
	*Balancer
	runner        *features.Runner
	lab           *lab
	name          string
	ns, pods      string // one namespace has all pods of the node
	number        int
	addr          [2]netip.Addr
	endpoints     endpoints // as this node has read them
	hostEndpoints atomic.Pointer[[]string]
	stop          func()
	checkModule   func(nft.Feature, nft.Family) error
}

// endpoints has a letter for each pod of each node: r is ready, t terminating, u unready, and a space none.
type endpoints [nodeCount]string

func (l *lab) sh(ns, format string, args ...any) (out string) {
	l.t.Helper()
	must(l.t, sandbox.Do(ns, func() error {
		out = sandbox.Run(l.t, "sh", "-ec", sandbox.NoDAD(fmt.Sprintf(format, args...)))
		return nil
	}))
	return out
}

// ip runs lines of ip(8) in one process.
func (l *lab) ip(ns, format string, args ...any) {
	l.t.Helper()
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(sandbox.NoDAD(fmt.Sprintf(format+"\n", args...)))
	var out []byte
	if err := sandbox.Do(ns, func() (err error) { out, err = cmd.CombinedOutput(); return err }); err != nil {
		l.t.Fatalf("ip %s: %v\n%s", fmt.Sprintf(format, args...), err, out)
	}
}

func (l *lab) namespace() string {
	ns := sandbox.NetNS(l.t)
	for name, value := range map[string]string{
		"ipv4/ip_forward": "1", "ipv6/ip_nonlocal_bind": "1", "ipv6/conf/all/forwarding": "1",
		"ipv6/conf/all/accept_dad": "0", "ipv6/conf/default/accept_dad": "0",
	} {
		must(l.t, sandbox.Do(ns, func() error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) }))
	}
	return ns
}

// attach returns a namespace with the subnet numbered(a, b, 0) behind a link of parent. It has count addresses from 2.
func (l *lab) attach(parent, link string, a, b, count int) string {
	ns, gateway := l.namespace(), numbered(a, b, 1)
	l.ip(parent, "link add %s up type veth peer eth0 netns %s\naddr add %s/24 dev %[1]s\naddr add %[4]s/64 dev %[1]s", link, ns, gateway[0], gateway[1])
	var batch strings.Builder
	for i := range count {
		addr := numbered(a, b, 2+i)
		fmt.Fprintf(&batch, "addr add %s/24 dev eth0\naddr add %s/64 dev eth0\n", addr[0], addr[1])
	}
	l.ip(ns, "link set eth0 up\n%sroute add default via %s\nroute add ::/0 via %s", &batch, gateway[0], gateway[1])
	return ns
}

func newLab(t *testing.T, e endpoints) *lab {
	t.Parallel()
	l := &lab{t: t, snap: &model.Snapshot{}}
	l.router = l.namespace()
	l.client = l.attach(l.router, "client", 0, 9, clientAddrs)
	l.snap.BGP.Balancer = model.Balancer{Port: numbers.BalancerPort, Cookie: [5]byte{1, 2, 3, 4, 5}}
	for _, f := range families {
		bits := pick(f, 16, 32)
		l.snap.BGP.Balancer.Ranges = append(l.snap.BGP.Balancer.Ranges, netip.PrefixFrom(serviceAddr[f], bits).Masked())
		l.snap.Pools = append(l.snap.Pools, model.Pool{CIDR: netip.PrefixFrom(numbered(1, 0, 0)[f], bits)})
	}
	for i := range nodeCount {
		l.addNode(i)
	}
	for _, n := range l.nodes {
		n.run()
	}
	l.set(e)
	l.route(0)
	t.Cleanup(func() {
		for _, n := range l.nodes {
			if t.Failed() {
				t.Logf("%s: %+v %q", n.name, n.Status(true), n.Faults().Messages())
			}
		}
	})
	return l
}

func (l *lab) addNode(i int) {
	n := &node{lab: l, name: fmt.Sprint("n", i), number: i, addr: numbered(0, i, 2), checkModule: nft.Feature.Check}
	n.hostEndpoints.Store(&[]string{})
	n.ns = l.attach(l.router, n.name, 0, i, 1)
	n.pods = l.attach(n.ns, "cali1", 1, i, podsPerNode)
	l.sh(n.ns, `sysctl -qw net.ipv4.conf.all.rp_filter=1
nft 'add table inet host; add chain inet host nat { type nat hook postrouting priority 100; }; add rule inet host nat iifname "cali1" masquerade'`)
	for pod := range podsPerNode {
		for _, addr := range n.pod(pod) {
			serve(l.t, n.pods, netip.AddrPortFrom(addr, podPort))
		}
	}
	l.nodes = append(l.nodes, n)
	l.snap.Nodes = append(l.snap.Nodes, model.Node{Name: n.name, IPv4: hostPrefix(n.addr[0]), IPv6: hostPrefix(n.addr[1])})
}

func (n *node) pod(i int) [2]netip.Addr { return numbered(1, n.number, 2+i) }

// start starts an agent that has no input yet.
func (n *node) start() {
	l := n.lab
	n.Balancer = New(Config{
		Env:         features.Env{Log: slog.New(slog.NewTextHandler(l.t.Output(), nil)), Node: n.name, Resync: time.Hour, Namespace: sandbox.Runner(n.ns)},
		Policy:      n,
		checkModule: n.checkModule,
		now:         func() time.Time { return time.Unix(1, l.elapsed.Load()) },
	})
	ctx, cancel := context.WithCancel(context.Background())
	n.runner = features.NewRunner(n.name, n.Balancer)
	host := n.runner.Tasks()[0]
	var running sync.WaitGroup
	running.Go(func() { _ = host.Run(ctx) })
	n.stop = func() { cancel(); running.Wait() }
	l.t.Cleanup(n.stop)
}

func (n *node) Set(snap *model.Snapshot)         { n.runner.Set(snap) }
func (*node) Exempt(string, bool)                {}
func (*node) FiltersForwarding() bool            { return false }
func (n *node) HostInterfaces() ([]string, bool) { return *n.hostEndpoints.Load(), true }

// run starts an agent, and waits until it would advertise the Service.
func (n *node) run() {
	n.start()
	n.SetMTU(1500)
	n.Set(n.lab.snap)
	n.SetService(serviceID, n.service())
	ready := make(chan struct{})
	n.ServicesInSync()
	n.WhenReady(func() { close(ready) })
	<-ready
}

func (n *node) service() *model.Service {
	var backends [2]model.Backends
	for f := range backends {
		for i, states := range n.endpoints {
			if strings.TrimSpace(states) != "" {
				backends[f].Nodes = append(backends[f].Nodes, model.BackendNode{
					Name: n.lab.nodes[i].name, Ready: uint32(strings.Count(states, "r")), Terminating: uint32(strings.Count(states, "t")),
				})
			}
		}
		own := n.endpoints[n.number]
		for i, state := range own {
			if state == 'r' || state == 't' && !strings.Contains(own, "r") {
				backends[f].Local = append(backends[f].Local, netip.AddrPortFrom(n.pod(i)[f], podPort))
			}
		}
	}
	forwarding := n.lab.forwarding
	for _, protocol := range []uint8{model.ProtocolTCP, model.ProtocolUDP} {
		port := model.NamedPortNumber{Protocol: protocol, Number: servicePort}
		forwarding.Ports = append(forwarding.Ports, model.ServicePort{NamedPortNumber: port, Backends: backends})
	}
	return &model.Service{ID: serviceID, LoadBalancerIPs: serviceAddr[:], Forwarding: &forwarding}
}

// applied runs one pass, and returns its result.
func (n *node) applied() error {
	_ = n.apply(context.Background(), false)
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

func (n *node) hasLateMember() bool {
	n.passing.Lock()
	defer n.passing.Unlock()
	return n.session.hasMember(late)
}

// settle waits until each node has its rules, and reaches all members except the given ones.
func (l *lab) settle(except ...string) {
	l.t.Helper()
	for _, n := range l.nodes {
		if slices.Contains(except, n.name) {
			continue
		}
		wait.Eventually(l.t, func() string {
			err, st := n.applied(), n.Status(false)
			return when(err != nil || n.hasLateMember() || !slices.Equal(st.Unreachable, except), "%s: %v, %+v", n.name, err, st)
		})
	}
}

// set changes the endpoints on the given nodes, or on all.
func (l *lab) set(e endpoints, only ...int) {
	l.t.Helper()
	for i, n := range l.nodes {
		if len(only) == 0 || slices.Contains(only, i) {
			n.endpoints = e
			n.SetService(serviceID, n.service())
		}
	}
	l.settle()
}

// route makes the router send the Service's packets to one node.
func (l *lab) route(node int) {
	via := l.nodes[node].addr
	l.ip(l.router, "route replace %s via %s\nroute replace %s via %s", serviceAddr[0], via[0], serviceAddr[1], via[1])
}

// endWindows advances the nodes' clocks beyond all windows.
func (l *lab) endWindows() {
	l.elapsed.Add(int64(udpWindow))
	l.settle()
}

// count returns the packets of an event or drop reason on all nodes.
func (l *lab) count(name string) (sum uint64) {
	for _, n := range l.nodes {
		st := n.Status(true)
		sum += st.Packets[name] + st.Dropped[name]
	}
	return sum
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
