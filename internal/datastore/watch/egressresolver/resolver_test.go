package egressresolver

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

var (
	addr   = netip.MustParseAddr
	prefix = netip.MustParsePrefix
	epoch  = time.Unix(1e9, 0)
	synced = Synced{Namespaces: true, LocalPods: true, RemotePods: true}
)

func sel(text string) model.Selector {
	s, err := selector.Parse(text)
	if err != nil {
		panic(err)
	}
	return s
}

// gateway returns a gateway whose label "code" is its name. Each address is written as "ADDRESS HOLDER...".
func gateway(namespace, name string, addresses ...string) Gateway {
	g := Gateway{Key: model.Object{Kind: "EgressGateway", Namespace: namespace, Name: name}, Labels: map[string]string{"code": name}}
	for _, text := range addresses {
		f := strings.Fields(text)
		g.Addresses = append(g.Addresses, model.EgressAddress{Addr: addr(f[0]), Gateway: g.Key, Holders: f[1:]})
	}
	return g
}

// annotated returns the selection of annotations, which are given as names without the prefix, and values.
func annotated(pairs ...string) Selection {
	m := map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		m[AnnotationPrefix+pair[0]] = pair[1]
	}
	return ReadSelection(m)
}

var red = annotated("selector", "code == 'red'")

func podOn(node, name string, s Selection, addrs ...string) *Pod {
	p := &Pod{PodName: model.PodName{Namespace: "a", Name: name}, UID: name, Node: node, Selection: s, Created: epoch}
	for _, a := range addrs {
		p.Addresses = append(p.Addresses, addr(a))
	}
	return p
}

// node is the resolver of node n1 with the sum of its updates.
type node struct {
	*Resolver
	model.EgressUpdate
}

func newNode(directory bool) *node {
	return &node{New("n1", directory), model.EgressUpdate{Pods: map[model.PodName]*model.EgressPod{}, Clients: map[netip.Prefix]*model.EgressClient{}}}
}

// started returns a synced node with the namespace "a".
func started(gateways ...Gateway) *node {
	n := newNode(false)
	n.SetConfig(Config{Support: model.EgressPerNamespaceOrPod, Gateways: gateways})
	n.SetSynced(synced)
	n.SetNamespace("a", nil, Selection{})
	return n
}

// take applies the next update, and returns the number of changed entries.
func (n *node) take() int {
	u := n.Take()
	if u == nil {
		return 0
	}
	maps.Copy(n.Pods, u.Pods)
	maps.Copy(n.Clients, u.Clients)
	maps.DeleteFunc(n.Pods, func(_ model.PodName, p *model.EgressPod) bool { return p == nil })
	maps.DeleteFunc(n.Clients, func(_ netip.Prefix, c *model.EgressClient) bool { return c == nil })
	n.Ranges, n.Problems, n.PodsKnown, n.ClientsKnown = u.Ranges, u.Problems, u.PodsKnown, u.ClientsKnown
	return len(u.Pods) + len(u.Clients)
}

// source returns the source address of a local pod for a destination, or "unknown", "blocked" or "direct".
func (n *node) source(pod model.PodName, to netip.Addr) string {
	n.take()
	if n.Pods[pod] == nil {
		return "unknown"
	}
	for _, r := range n.Pods[pod].Rules {
		switch {
		case !r.To.Contains(to):
		case r.Blocked != "":
			return "blocked"
		case r.Via.IsValid():
			return r.Via.String()
		default:
			return "direct"
		}
	}
	return "direct"
}

func (n *node) wantSource(t *testing.T, pod, want string) {
	t.Helper()
	if got := n.source(model.PodName{Namespace: "a", Name: pod}, addr("8.8.8.8")); got != want {
		t.Errorf("the source of %s is %s, want %s; problems %v", pod, got, want, n.Problems)
	}
}

func (n *node) wantClients(t *testing.T, want ...string) {
	t.Helper()
	n.take()
	var got []string
	for source, c := range n.Clients {
		got = append(got, fmt.Sprint(source, " ", c.Node, " ", c.Addresses))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("the clients are %q, want %q", got, want)
	}
}

func TestAnnotationProblems(t *testing.T) {
	private := gateway("a", "private", "192.0.2.2 n2")
	private.Clients = sel("has(trusted)")
	for _, c := range []struct {
		selection       Selection
		source, problem string
	}{
		{red, "192.0.2.1", ""},
		{annotated("selector", "code == 'red'", "maxNextHops", "2", "gatewayMaintenanceGatewayIP", "x"), "192.0.2.1", ""},
		{annotated("selector", "code = red"), "blocked", "write a selector such as"},
		{annotated("selector", strings.Repeat("(", 2000)), "blocked", "at most 1024"},
		{annotated("selector", "all()", "namespaceSelector", "=="), "blocked", "namespaceSelector]"},
		{annotated("selector", "all()", "maxNextHops", "-1"), "blocked", "must be a number"},
		{annotated("selector", "code == 'blue'"), "blocked", "or add egress.projectcalico.org/namespaceSelector"},
		{annotated("selector", "code == 'private'"), "blocked", "change its spec.clientNamespaceSelector"},
		{annotated("selector", "code == 'empty'"), "blocked", "has no IPv4 address"},
		{annotated("selector", "code == 'unheld'"), "blocked", "no node holds its address 192.0.2.3"},
		{annotated("egressGatewayPolicy", "gone"), "blocked", "no valid EgressGatewayPolicy"},
		{annotated("egressGatewayPolicy", "gone", "selector", "all()"), "blocked", "overrides it"},
		{annotated("selecter", "all()"), "direct", "is not known; use one of"},
		{annotated("selector", " "), "direct", "is empty"},
		{annotated("maxNextHops", "1"), "direct", "is ignored without"},
	} {
		n := started(gateway("a", "red", "192.0.2.1 n2"), private, gateway("a", "empty"), gateway("a", "unheld", "192.0.2.3"))
		n.SetPod(podOn("n1", "p", c.selection), epoch)
		n.wantSource(t, "p", c.source)
		got := fmt.Sprint(n.Problems)
		if c.problem == "" && len(n.Problems) > 0 || c.problem != "" && (!strings.Contains(got, c.problem) || !strings.Contains(got, "Pod a/p")) {
			t.Errorf("%+v: problems %s, want %q", c.selection, got, c.problem)
		}
	}
}

func TestDisabled(t *testing.T) {
	n := started()
	n.SetConfig(Config{})
	n.SetPod(podOn("n1", "p", Selection{}, "10.0.0.1"), epoch)
	if u := n.Take(); u != nil {
		t.Errorf("a cluster without annotations got the update %+v", u)
	}
	n.SetNamespace("a", nil, red)
	if n.take(); len(n.Pods) != 0 || len(n.Problems) != 1 || !strings.Contains(n.Problems[0].Message, "set egressIPSupport") {
		t.Errorf("pods %v, problems %v", n.Pods, n.Problems)
	}
}

// TestIncompleteInput checks that missing input neither opens a pod nor delays one without annotations.
func TestIncompleteInput(t *testing.T) {
	n := newNode(false)
	c := Config{Support: model.EgressPerNamespaceOrPod, GatewaysRead: Read{Pending: true}}
	n.SetConfig(c)
	n.SetPod(podOn("n1", "plain", Selection{}), epoch)
	n.SetPod(podOn("n1", "client", red), epoch)
	n.wantSource(t, "plain", "unknown") // its namespace may have annotations
	n.SetNamespace("a", nil, Selection{})
	n.SetSynced(Synced{Namespaces: true, LocalPods: true})
	step := func(client string, pods, clients bool) {
		t.Helper()
		n.SetConfig(c)
		n.wantSource(t, "plain", "direct")
		if n.wantSource(t, "client", client); n.PodsKnown != pods || n.ClientsKnown != clients {
			t.Errorf("PodsKnown %t, ClientsKnown %t", n.PodsKnown, n.ClientsKnown)
		}
	}
	step("unknown", false, false)
	c.GatewaysRead = Read{Refused: "the CRD is missing"}
	step("blocked", true, false)
	c.GatewaysRead, c.Gateways = Read{}, []Gateway{gateway("a", "red", "192.0.2.1 n1")}
	step("192.0.2.1", true, false)
	n.SetSynced(synced)
	step("192.0.2.1", true, true)

	// After an interruption, a new pod arrives before the annotation of its namespace.
	n.SetSynced(Synced{Namespaces: true, LocalPods: true, RemotePods: true, Behind: true})
	n.SetPod(podOn("n1", "new", Selection{}), epoch)
	n.wantSource(t, "new", "unknown")
	step("192.0.2.1", true, true)
	n.SetNamespace("a", nil, red)
	n.SetSynced(synced)
	n.wantSource(t, "new", "192.0.2.1")
}

// TestAddressMoves delivers the events of a reused address in every order.
func TestAddressMoves(t *testing.T) {
	for name, c := range map[string]struct {
		next *Pod
		want []string
	}{
		"to another client":  {podOn("n3", "new", annotated("selector", "code == 'blue'")), []string{"10.0.0.1/32 n3 [192.0.2.2]"}},
		"to an ordinary pod": {podOn("n2", "new", Selection{}), nil},
		"to a pod on n1":     {podOn("n1", "new", red, "10.0.0.1"), nil},
	} {
		c.next.Created = epoch.Add(time.Minute)
		for order := range 6 {
			t.Run(fmt.Sprint(name, order), func(t *testing.T) {
				n := started(gateway("a", "red", "192.0.2.1 n1"), gateway("a", "blue", "192.0.2.2 n1"))
				old := podOn("n2", "old", red, "10.0.0.1")
				events := []func(){
					func() { n.SetPod(old, epoch) },
					func() { n.SetPod(c.next, epoch) },
					func() { n.Announced(c.next.Node, c.next.PodName, "new", old.Addresses, epoch) },
				}
				for i := range events {
					events[(order+i*(1+order/3))%3]()
					n.take()
				}
				n.wantClients(t, c.want...)
				n.RemovePod(old.PodName, false)
				n.wantClients(t, c.want...)
			})
		}
	}
}

func TestAnnounced(t *testing.T) {
	n := started(gateway("a", "red", "192.0.2.1 n1"))
	p, addrs := podOn("n2", "p", red), []netip.Addr{addr("10.0.0.1")}
	n.Announced("n2", p.PodName, "p", addrs, epoch)
	n.SetPod(p, epoch.Add(2*keepNotified))
	n.Announced("n3", p.PodName, "p", addrs, epoch)
	n.Announced("n2", p.PodName, "other", addrs, epoch)
	n.wantClients(t) // expired, from another node, and of another pod
	n.Announced("n2", p.PodName, "p", addrs, epoch)
	n.SetPod(podOn("n2", "p", red), epoch)
	n.wantClients(t, "10.0.0.1/32 n2 [192.0.2.1]")
	n.SetPod(podOn("n2", "p", red, "10.0.0.2"), epoch)
	n.Announced("n2", p.PodName, "p", addrs, epoch)
	n.wantClients(t, "10.0.0.2/32 n2 [192.0.2.1]")

	// A StatefulSet moves the pod here, and the deletion of the old one arrives last.
	moved := podOn("n1", "p", red)
	moved.UID = "second"
	n.SetPod(moved, epoch)
	n.RemovePod(p.PodName, false)
	n.wantClients(t)
	n.wantSource(t, "p", "192.0.2.1")
}

// TestStaticPod checks that the UID of the runtime identifies a static pod.
func TestStaticPod(t *testing.T) {
	n := started(gateway("a", "red", "192.0.2.1 n1"))
	local, remote := podOn("n1", "local", red), podOn("n2", "remote", red)
	local.StaticUID, remote.StaticUID = "hash1", "hash2"
	n.Announced("n2", remote.PodName, "hash2", []netip.Addr{addr("10.0.0.1")}, epoch)
	n.SetPod(local, epoch)
	n.SetPod(remote, epoch)
	if n.wantClients(t, "10.0.0.1/32 n2 [192.0.2.1]"); n.Pods[local.PodName].StaticUID != "hash1" {
		t.Errorf("the entry is %+v", n.Pods[local.PodName])
	}
}

// TestRelabelledNamespace moves a namespace between two gateways. One update must hold the whole move.
func TestRelabelledNamespace(t *testing.T) {
	dev, qe := gateway("a", "dev", "192.0.2.1 n2"), gateway("a", "qe", "192.0.2.2 n2")
	dev.Clients, qe.Clients = sel("test == 'dev'"), sel("test == 'qe'")
	n := started(dev, qe)
	n.SetPod(podOn("n1", "p", annotated("selector", "all()")), epoch)
	for i := range 4 {
		n.SetNamespace("a", map[string]string{"test": []string{"dev", "qe"}[i%2]}, Selection{})
		n.wantSource(t, "p", fmt.Sprint("192.0.2.", 1+i%2))
	}
}

// TestRendezvous checks that pods spread over the addresses, and that a new address takes pods only for itself.
func TestRendezvous(t *testing.T) {
	three := []netip.Addr{addr("192.0.2.1"), addr("192.0.2.2"), addr("192.0.2.3")}
	counts := map[netip.Addr]int{}
	for i := range 3000 {
		name := fmt.Sprint("a/p", i)
		before, after := rendezvous(name, three[:2]), rendezvous(name, three)
		if counts[after]++; after != before && after != three[2] {
			t.Fatalf("%s moved from %s to %s", name, before, after)
		}
	}
	for _, a := range three {
		if counts[a] < 900 {
			t.Errorf("uneven spread: %v", counts)
		}
	}
}

// counted counts the evaluations of a selector.
type counted struct {
	model.Selector
	calls *int
}

func (c counted) Matches(labels map[string]string) bool {
	*c.calls++
	return c.Selector.Matches(labels)
}

// TestCostOfAChange checks I8 with 10,000 clients.
func TestCostOfAChange(t *testing.T) {
	calls := 0
	g := gateway("a", "red", "192.0.2.1 n1")
	g.Clients = counted{sel("all()"), &calls}
	n := started(g)
	for i := range 10000 {
		n.SetPod(podOn("n2", fmt.Sprint("p", i), red, fmt.Sprintf("10.0.%d.%d", i/256, i%256)), epoch)
	}
	if got := n.take(); got != 10000 {
		t.Fatalf("%d clients", got)
	}
	for _, c := range []struct {
		name           string
		change         func()
		entries, calls int
	}{
		{"a new pod", func() { n.SetPod(podOn("n2", "new", red, "10.1.0.1"), epoch) }, 1, 0},
		{"a deleted pod", func() { n.RemovePod(model.PodName{Namespace: "a", Name: "p7"}, false) }, 1, 0},
		{"another namespace", func() { n.SetNamespace("b", nil, red) }, 0, 0},
		{"another gateway", func() {
			n.SetConfig(Config{Support: model.EgressPerNamespaceOrPod, Gateways: []Gateway{g, gateway("b", "blue", "192.0.2.2 n1")}})
		}, 0, 1},
	} {
		calls = 0
		c.change()
		if stale, entries := len(n.staleAddrs), n.take(); stale != c.entries || entries != c.entries || calls != c.calls {
			t.Errorf("%s: %d addresses evaluated, %d entries changed, %d selections evaluated", c.name, stale, entries, calls)
		}
	}
}

func TestRanges(t *testing.T) {
	here, there := gateway("a", "here", "192.0.2.1 n2 n1"), gateway("a", "there", "192.0.2.2 n3")
	c := Config{
		Support: model.EgressPerNamespace, Gateways: []Gateway{here, there},
		Policies: map[string][]Rule{"partner": {{To: []netip.Prefix{prefix("8.0.0.0/8")}, Gateways: sel("code == 'here'"), Namespaces: sel("all()")}}},
		Ranges: []Range{
			{Source: prefix("10.0.0.0/16"), Gateway: here.Key}, {Source: prefix("10.0.2.8/30"), Gateway: there.Key},
			{Source: prefix("10.1.0.4/32"), Gateway: there.Key, Policy: "partner"}, {Source: prefix("fd00::/64"), Gateway: here.Key},
		},
		Blocks: []model.Block{
			{CIDR: prefix("10.0.1.0/26"), Node: "n1", Lent: []model.Loan{{Addr: addr("10.0.1.5"), Node: "n3"}}},
			{CIDR: prefix("10.0.2.0/26"), Node: "n2", Lent: []model.Loan{{Addr: addr("10.0.2.5"), Node: "n1"}}},
			{CIDR: prefix("10.1.0.0/26"), Node: "n3"},
		},
		GatewaysRead: Read{Pending: true},
	}
	n := newNode(true)
	n.SetConfig(c)
	if n.wantClients(t); n.PodsKnown || n.ClientsKnown || n.Ranges != nil {
		t.Errorf("an incomplete directory gave %+v", n.EgressUpdate)
	}
	c.GatewaysRead = Read{}
	n.SetConfig(c)
	n.wantClients(t, "10.0.1.5/32 n3 [192.0.2.1]", "10.0.2.0/26 n2 [192.0.2.1]", "10.0.2.5/32 n1 []", "10.0.2.8/30 n2 []", "10.1.0.4/32 n3 [192.0.2.1]")
	var got []string
	for _, x := range n.Ranges {
		for _, r := range x.Rules {
			got = append(got, fmt.Sprint(x.Source, " ", r.To, " ", r.Via, " ", r.Blocked != ""))
		}
	}
	want := []string{"fd00::/64 ::/0 invalid IP true", "10.1.0.4/32 8.0.0.0/8 192.0.2.1 false", "10.0.2.8/30 0.0.0.0/0 192.0.2.2 false", "10.0.0.0/16 0.0.0.0/0 192.0.2.1 false"}
	if !slices.Equal(got, want) || !n.PodsKnown || !n.ClientsKnown || len(n.Problems) != 1 {
		t.Errorf("ranges %q, want %q; update %+v", got, want, n.EgressUpdate)
	}
	n.SetConfig(Config{})
	if n.wantClients(t); n.Ranges != nil {
		t.Errorf("ranges while disabled: %v", n.Ranges)
	}
}
