package egress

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
	"github.com/causeway-net/causeway/internal/egress/ports"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

// pair is an address of each family.
type pair [2]netip.Addr

// numbered returns 10.a.b.c and fd00:a:b::c.
func numbered(a, b, c int) pair {
	return pair{netip.MustParseAddr(fmt.Sprintf("10.%d.%d.%d", a, b, c)), netip.MustParseAddr(fmt.Sprintf("fd00:%d:%d::%d", a, b, c))}
}

// subnet returns the /24 or /64 of an address.
func subnet(a netip.Addr) netip.Prefix {
	return netip.PrefixFrom(a, pick(familyOf(a), 24, 64)).Masked()
}

var (
	first, second = numbered(2, 0, 1), numbered(2, 0, 2) // the egress addresses
	serverAddr    = numbered(0, 9, 2)
	otherServer   = numbered(0, 9, 3)
)

// lab is a router with a server and the nodes a, b and c, each on its own link. a and b hold both egress addresses. Static
// routes on the router replace BGP. Every node has a strict reverse path check and masquerades its pods.
type lab struct {
	t              *testing.T
	router, server string
	a, b, c        *node
	snap           *model.Snapshot
	pods           []*testPod
}

type node struct {
	*Egress
	runner       *features.Runner
	unadvertised string
	lab          *lab
	name, ns     string
	number       int
	addr         pair
	stop         func()
	missing      []nft.Feature          // the next start pretends that the kernel lacks them
	faulty       bool                   // settle accepts errors
	claim        atomic.Pointer[string] // the last one that the agent has published

	mu    sync.Mutex
	holds []model.EgressHold // nil before the first call
}

type testPod struct {
	model.Endpoint
	node  *node
	ns    string
	rules []model.EgressRule
}

// run feeds a script to a program in a namespace.
func run(t *testing.T, ns, script string, command ...string) {
	t.Helper()
	err := sandbox.Do(ns, func() error {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Stdin = strings.NewReader(script + "\n")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, script)
	}
}

// ip runs commands of ip(8), separated by semicolons.
func ip(t *testing.T, ns, format string, args ...any) {
	t.Helper()
	script := sandbox.NoDAD(fmt.Sprintf(format, args...))
	run(t, ns, strings.ReplaceAll(script, ";", "\n"), "ip", "-batch", "-")
}

func sysctls(t *testing.T, ns string, settings ...string) {
	t.Helper()
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		if err := sandbox.Do(ns, func() error { return os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) }); err != nil {
			t.Fatal(err)
		}
	}
}

func newNamespace(t *testing.T) string {
	ns := sandbox.NetNS(t)
	sysctls(t, ns, "ipv6/conf/default/accept_dad=0", "ipv4/ip_forward=1", "ipv6/conf/all/forwarding=1")
	return ns
}

func newLab(t *testing.T) *lab {
	t.Parallel()
	l := &lab{t: t, router: newNamespace(t)}
	l.server = l.connect(9)
	ip(t, l.server, "address add %s dev eth0; address add %s dev eth0", otherServer[ipv4], otherServer[ipv6])
	l.snap = &model.Snapshot{EgressKnown: true}
	l.snap.Felix.Egress.Support = model.EgressPerNamespaceOrPod
	for _, cidr := range []string{"10.1.0.0/16", "10.2.0.0/24", "fd00:1::/32", "fd00:2::/64"} {
		l.snap.Pools = append(l.snap.Pools, model.Pool{CIDR: netip.MustParsePrefix(cidr), IPIPMode: model.EncapNever, VXLANMode: model.EncapNever})
	}
	for _, f := range families {
		for _, a := range []pair{first, second} {
			l.snap.Egress = append(l.snap.Egress, model.EgressAddress{Addr: a[f], Gateway: model.Object{Namespace: "ns", Name: "gw"}, Holders: []string{"a", "b"}})
		}
	}
	l.a, l.b, l.c = l.addNode("a", 1), l.addNode("b", 2), l.addNode("c", 3)
	l.deliverTo(l.a)
	for _, n := range l.nodes() {
		n.start()
		n.sync(l.snap, true)
	}
	return l
}

func (l *lab) nodes() []*node { return []*node{l.a, l.b, l.c} }

// connect returns a new namespace on the router's link of that number.
func (l *lab) connect(number int) string {
	ns, near, far := newNamespace(l.t), numbered(0, number, 1), numbered(0, number, 2)
	ip(l.t, l.router, "link add port%d up type veth peer name eth0 netns %s; address add %s/24 dev port%[1]d; address add %[4]s/64 dev port%[1]d",
		number, ns, near[ipv4], near[ipv6])
	ip(l.t, ns, "link set eth0 up; address add %s/24 dev eth0; address add %s/64 dev eth0; route add default via %s; route add ::/0 via %s",
		far[ipv4], far[ipv6], near[ipv4], near[ipv6])
	return ns
}

func (l *lab) addNode(name string, number int) *node {
	n := &node{lab: l, name: name, number: number, ns: l.connect(number), addr: numbered(0, number, 2)}
	block := numbered(1, number, 0)
	ip(l.t, l.router, "route add %s via %s; route add %s via %s", subnet(block[ipv4]), n.addr[ipv4], subnet(block[ipv6]), n.addr[ipv6])
	sysctls(l.t, n.ns, "ipv4/conf/all/rp_filter=1")
	n.masquerade()
	snap := *l.snap // running nodes read the previous snapshot
	snap.Nodes = append(slices.Clip(snap.Nodes), model.Node{Name: name, IPv4: netip.PrefixFrom(n.addr[ipv4], 24), IPv6: netip.PrefixFrom(n.addr[ipv6], 64),
		EgressPorts: ports.Claim{Active: ports.Range{First: 4096 * number, Size: 4096}}.String()})
	l.snap = &snap
	return n
}

// masquerade adds rules like those of natOutgoing: to iptables on b, and with the nftables backend's priority elsewhere.
func (n *node) masquerade() {
	for _, f := range families {
		pods, pools := pick(f, "10.1.0.0/16", "fd00:1::/32"), pick(f, "10.2.0.0/24", "fd00:2::/64")
		script := "table %[1]s host { chain nat { type nat hook postrouting priority 110; %[1]s saddr %[2]s %[1]s daddr != { %[2]s, %[3]s } masquerade fully-random; }; }"
		command := []string{"nft", "-f", "-"}
		if n.name == "b" {
			script = "*nat\n-A POSTROUTING -d %[3]s -j RETURN\n-A POSTROUTING -s %[2]s ! -d %[2]s -j MASQUERADE --random-fully\nCOMMIT"
			command = []string{pick(f, "iptables", "ip6tables") + "-legacy-restore", "--wait"}
		}
		run(n.lab.t, n.ns, fmt.Sprintf(script, f.table().Family, pods, pools), command...)
	}
}

// deliverTo routes the egress addresses to a holder.
func (l *lab) deliverTo(n *node) {
	ip(l.t, l.router, "route replace %s via %s; route replace %s via %s", subnet(first[ipv4]), n.addr[ipv4], subnet(first[ipv6]), n.addr[ipv6])
}

// start starts the node's agent, with the running pods and without input.
func (n *node) start() {
	t := n.lab.t
	n.holds = nil
	n.Egress = New(Config{
		Env:     features.Env{Log: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})).With("node", n.name), Node: n.name, Namespace: sandbox.Runner(n.ns), Resync: time.Hour},
		Agent:   n,
		HasPods: true,
		check: func(f nft.Feature, _ nft.Family) error {
			if slices.Contains(n.missing, f) {
				return &nft.ModuleError{Module: "a module"}
			}
			return nil
		},
	})
	n.SetMTU(1500)
	for _, p := range n.lab.pods {
		if p.node == n {
			n.Restore(p.Endpoint)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	n.runner = features.NewRunner(n.name, n.Egress)
	host := n.runner.Tasks()[0]
	running.Go(func() { _ = host.Run(ctx) })
	n.stop = func() { cancel(); running.Wait() }
	t.Cleanup(n.stop)
}

func (n *node) Set(snap *model.Snapshot)             { n.runner.Set(snap) }
func (*node) Exempt(string, bool)                    {}
func (*node) FlushOffload()                          {}
func (n *node) UnadvertisedEgress(netip.Addr) string { return n.unadvertised }

func (n *node) PublishEgressPorts(claim string) error {
	n.claim.Store(&claim)
	return nil
}

func (n *node) SetEgress(holds []model.EgressHold) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.holds = append([]model.EgressHold{}, holds...)
}

func (n *node) faultMessages() []string { return n.Faults().Messages() }

func (n *node) advertised() []model.EgressHold {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.holds
}

// sync delivers a snapshot, and with complete set all pods and clients before it.
func (n *node) sync(snap *model.Snapshot, complete bool) {
	if complete {
		n.Update(n.update(n.lab.pods...))
	}
	n.Set(snap)
	n.settle()
}

// settle waits until the input is applied.
func (n *node) settle() {
	n.lab.t.Helper()
	if err := n.loop.Wait(n.lab.t.Context()); err != nil {
		n.lab.t.Fatal(err)
	}
	if err := n.Err(); err != nil && n.missing == nil && !n.faulty {
		n.lab.t.Fatal(err)
	}
}

// update returns what the datastore delivers to the node about some pods.
func (n *node) update(pods ...*testPod) *model.EgressUpdate {
	u := &model.EgressUpdate{PodsKnown: true, ClientsKnown: true, Pods: map[model.PodName]*model.EgressPod{}, Clients: map[netip.Prefix]*model.EgressClient{}}
	for _, p := range pods {
		if p.node == n {
			u.Pods[model.PodName{Namespace: p.Namespace, Name: p.Pod}] = &model.EgressPod{UID: p.PodUID, Rules: p.rules}
		}
		for _, a := range p.Addresses {
			client := &model.EgressClient{Node: p.node.name}
			for _, r := range rulesOf(p.rules, familyOf(a)) {
				if r.Via.IsValid() {
					client.Addresses = append(client.Addresses, r.Via)
				}
			}
			if u.Clients[hostPrefix(a)] = nil; n != n.lab.c && n != p.node && len(client.Addresses) > 0 {
				u.Clients[hostPrefix(a)] = client
			}
		}
	}
	return u
}

// via returns rules that send everything through an address.
func via(addr pair) []model.EgressRule {
	return []model.EgressRule{{To: ipv4.everything(), Via: addr[ipv4]}, {To: ipv6.everything(), Via: addr[ipv6]}}
}

// newPod creates a pod's namespace and link, without its rules.
func (n *node) newPod() *testPod {
	l := n.lab
	addr, name := numbered(1, n.number, len(l.pods)+1), fmt.Sprint("pod", len(l.pods))
	p := &testPod{node: n, ns: newNamespace(l.t), Endpoint: model.Endpoint{
		Key: model.AttachmentKey{ContainerID: name}, Namespace: "ns", Pod: name, PodUID: name, Addresses: addr[:], HostInterface: "cali" + name,
	}}
	ip(l.t, n.ns, "link add %s up type veth peer name eth0 netns %s; address add 169.254.1.1 dev %[1]s scope link; address add fe80::1/64 dev %[1]s; route add %[3]s dev %[1]s; route add %[4]s dev %[1]s",
		p.HostInterface, p.ns, addr[ipv4], addr[ipv6])
	sysctls(l.t, n.ns, "ipv4/conf/"+p.HostInterface+"/rp_filter=1")
	ip(l.t, p.ns, "link set eth0 up; address add %s dev eth0; address add %s dev eth0; route add default via 169.254.1.1 dev eth0 onlink; route add ::/0 via fe80::1 dev eth0",
		addr[ipv4], addr[ipv6])
	l.pods = append(l.pods, p)
	return p
}

func (n *node) addPod(rules []model.EgressRule) *testPod {
	p := n.newPod()
	p.annotate(rules)
	p.attach()
	return p
}

func (p *testPod) attach() {
	if err := p.node.Attach(p.node.lab.t.Context(), p.Endpoint); err != nil {
		p.node.lab.t.Fatal(err)
	}
}

// annotate changes the pod's selection on all nodes.
func (p *testPod) annotate(rules []model.EgressRule) {
	p.rules = rules
	for _, n := range p.node.lab.nodes() {
		n.Update(n.update(p))
		n.settle()
	}
}

func (n *node) status() *status.Egress {
	var st status.Status
	n.AddStatus(&st, true)
	return st.Egress
}

// awaitHolder waits until the nodes use a holder for all their addresses, and it replies to their probes.
func (l *lab) awaitHolder(holder *node, nodes ...*node) {
	l.t.Helper()
	for _, n := range nodes {
		wait.Eventually(l.t, func() string {
			var st status.Status
			n.AddStatus(&st, false)
			if all := st.Egress.Addresses; len(all) == 0 || slices.ContainsFunc(all, func(a status.EgressAddress) bool {
				return a.Active != holder.name || len(a.Pods) > 0 && a.Via != holder.name
			}) {
				return fmt.Sprintf("node %s has %+v, want the holder %s", n.name, all, holder.name)
			}
			return ""
		})
	}
}

// drops calls send, and waits until the node has dropped a further packet for a reason.
func (n *node) drops(reason string, send func()) {
	n.lab.t.Helper()
	before := n.status().Dropped[reason]
	send()
	wait.Eventually(n.lab.t, func() string {
		if dropped := n.status().Dropped; dropped[reason] == before {
			return fmt.Sprintf("node %s has dropped no packet as %s: %v", n.name, reason, dropped)
		}
		return ""
	})
}

// kernel returns everything that egress addresses can add to the node's kernel, without the counters.
func (n *node) kernel() string {
	out := sandbox.In(n.lab.t, n.ns, "sh", "-c", `nft -s list ruleset | tr -d ',{}\t' | sed 's/elements = //' | tr ' ' '\n'
		ip -4 rule; ip -6 rule; ip route show table all proto 82; ip neighbour show nud permanent; grep -s . /proc/sys/net/ipv4/conf/egress*/rp_filter /proc/sys/net/ipv4/conf/egress*/forwarding
		ip -o -4 address | grep -o 'egress.*/32'; ip -br link | grep -o '^egress[^ ]* *[A-Z]*' || true`)
	lines := slices.DeleteFunc(strings.Split(out, "\n"), func(s string) bool { return s == "" })
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
