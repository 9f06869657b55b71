package egress

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// generation returns the number of nftables transactions in the node's namespace.
func (n *node) generation() (out uint32) {
	err := sandbox.Do(n.ns, func() error {
		return nft.With(func(c *nft.Conn) error {
			found, err := c.Query(nft.AnyFamily, unix.NFT_MSG_GETGEN, 0, nil)
			for _, o := range found {
				out = o.U32(unix.NFTA_GEN_ID)
			}
			return err
		})
	})
	if err != nil {
		n.lab.t.Fatal(err)
	}
	return out
}

func (n *node) wantKernel(want string) {
	n.lab.t.Helper()
	wait.Eventually(n.lab.t, func() string {
		got := n.kernel()
		if got == want {
			return ""
		}
		only := func(a, b string) []string {
			other := strings.Split(b, "\n")
			return slices.DeleteFunc(strings.Split(a, "\n"), func(s string) bool { return slices.Contains(other, s) })
		}
		return fmt.Sprintf("the kernel of %s has %q, and lacks %q", n.name, only(got, want), only(want, got))
	})
}

// TestRestart checks that a new agent changes nothing, first with an outdated cache and then with all input (I3, I4).
func TestRestart(t *testing.T) {
	l := newLab(t)
	l.c.addPod(via(second))
	l.c.addPod(via(first))
	l.b.addPod(via(first))
	gone := l.c.addPod(nil)
	l.deliverTo(l.b)
	l.awaitHolder(l.b, l.nodes()...)
	connections := l.openConnections()
	saved := *l.snap
	saved.Saved, saved.EgressKnown, saved.Pools = true, false, saved.Pools[:1]
	saved.Egress = []model.EgressAddress{{Addr: first[ipv4], Holders: []string{"a"}}, saved.Egress[1]}
	for _, n := range l.nodes() {
		kernel, generation, holds := n.kernel(), n.generation(), n.advertised()
		n.stop()
		n.start()
		n.Update(&model.EgressUpdate{Pods: map[model.PodName]*model.EgressPod{{Namespace: "ns", Name: "pod0"}: {}}}) // from before its annotation
		n.sync(&saved, false)
		if n.wantKernel(kernel); n.advertised() != nil {
			t.Errorf("%s has replaced its advertisements by %v, from a cached snapshot", n.name, n.advertised())
		}
		n.sync(l.snap, false)
		if !slices.Equal(n.advertised(), holds) {
			t.Errorf("%s advertises %v before it knows its clients, want %v", n.name, n.advertised(), holds)
		}
		n.sync(l.snap, true)
		if n.wantKernel(kernel); n.generation() != generation {
			t.Errorf("%s has written %d transactions", n.name, n.generation()-generation)
		}
	}
	for _, c := range connections {
		c.exchange(t, 1000)
	}

	// What has become stale meanwhile is removed once the input is complete.
	l.c.stop()
	l.pods = l.pods[1:3]
	l.c.start()
	l.c.sync(l.snap, true)
	if k := l.c.kernel(); strings.Contains(k, gone.HostInterface) || strings.Contains(k, "via-1-") || strings.Count(k, "fwmark") != 6 {
		t.Errorf("stale state remains:\n%s", sandbox.In(t, l.c.ns, "sh", "-c", "nft list ruleset; ip rule"))
	}
	l.pods[0].wantSource(serverAddr, first)
}

// TestHolds checks that an address is advertised only while its translation and its clients are in the kernel.
func TestHolds(t *testing.T) {
	l := newLab(t)
	snap := *l.snap
	snap.Egress = []model.EgressAddress{{Addr: first[ipv4], Holders: []string{"b", "c"}}}
	l.c.Update(&model.EgressUpdate{PodsKnown: true})
	for _, n := range l.nodes() {
		n.sync(&snap, false)
	}
	if a, b, c := l.a.advertised(), l.b.advertised(), l.c.advertised(); len(a) != 0 || !slices.Equal(b, []model.EgressHold{{Addr: first[ipv4]}}) || len(c) != 0 {
		t.Errorf("advertised: %v, %v, %v", a, b, c)
	}
	if l.c.sync(&snap, true); len(l.c.advertised()) != 1 || strings.Contains(l.a.kernel(), "hold-") {
		t.Errorf("c advertises %v, and a has:\n%s", l.c.advertised(), l.a.kernel())
	}

	// Another program has the new port.
	listenUDP(t, l.c.ns, netip.AddrPortFrom(netip.IPv4Unspecified(), 4999))
	other := snap
	other.Felix.Egress.Port = 4999
	l.c.Set(&other)
	wait.Until(t, "the address is withdrawn", func() bool {
		return len(l.c.advertised()) == 0 && strings.Contains(fmt.Sprint(l.c.Err()), "egressIPVXLANPort")
	})
}

// TestRepair damages each kind of object (I5). The rig has no periodic resync.
func TestRepair(t *testing.T) {
	l := newLab(t)
	p, local := l.c.addPod(via(first)), l.a.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	want := l.a.kernel()
	for _, command := range []string{
		"nft delete table ip causeway-egress", "nft flush table ip6 causeway-egress",
		"ip rule flush protocol 82", "ip -6 rule delete table 7200",
		"ip link delete egress.cali", "ip link set egress.cali-rx down",
		"nft flush map ip causeway-egress clients; nft insert rule ip causeway-egress internal accept; nft add element ip causeway-egress nodes { 10.9.9.9 }",
		"ip route flush table 7711; ip route flush table 7200; ip -6 route flush table 7201", "ip route replace default via 10.0.1.1 table 7201 proto 82",
		"ip neighbour flush nud permanent dev egress.cali", "ip address flush dev egress.cali-rx",
		"echo 1 >/proc/sys/net/ipv4/conf/egress.cali/rp_filter", "echo 0 >/proc/sys/net/ipv4/conf/egress.cali-rx/forwarding",
	} {
		t.Log(command)
		sandbox.In(t, l.a.ns, "sh", "-ec", command)
		l.a.wantKernel(want)
	}
	p.wantSource(serverAddr, first)
	local.wantSource(serverAddr, first)
}

// TestDisable checks that nothing remains, and that nothing starts on a node that has never used egress addresses.
func TestDisable(t *testing.T) {
	l := newLab(t)
	p := l.c.addPod(via(first))
	udp := newFlow(t, p.ns, l.server, serverAddr[ipv4])
	udp.request([]byte("steered"))
	unused := l.addNode("d", 4)
	clean := unused.kernel()
	disabled := *l.snap
	disabled.Felix.Egress = model.EgressConfig{}
	unused.start()
	unused.sync(&disabled, true)
	unused.newPod().attach()
	if unused.wantKernel(clean); unused.Use(&disabled) != features.Unused || unused.advertised() == nil || unused.status() != nil {
		t.Errorf("use %d, advertised %v, status %v", unused.Use(&disabled), unused.advertised(), unused.status())
	}

	unknown, before := disabled, l.c.kernel()
	unknown.FelixUnknown = true
	l.c.stop()
	l.c.start()
	l.c.sync(&unknown, false)
	l.c.wantKernel(before)

	for _, n := range l.nodes() {
		if n.sync(&disabled, false); strings.Contains(n.kernel(), "egress") || strings.Contains(n.kernel(), " 7") || len(n.advertised()) > 0 {
			t.Errorf("%s advertises %v and has:\n%s", n.name, n.advertised(), n.kernel())
		}
	}
	if from := udp.request([]byte("masqueraded")); from.Addr() != l.c.addr[ipv4] {
		t.Errorf("a formerly steered flow has the source %s", from)
	}
	for _, n := range l.nodes() {
		n.sync(l.snap, true)
	}
	p.wantSource(serverAddr, first)
}

// TestCostOfAPod checks what one pod costs beside many others (I8).
func TestCostOfAPod(t *testing.T) {
	snap := &model.Snapshot{EgressKnown: true, Egress: []model.EgressAddress{{Addr: first[ipv4], Holders: []string{"a"}}}}
	snap.Nodes = []model.Node{{Name: "a", IPv4: netip.MustParsePrefix("10.0.1.2/24")}, {Name: "c", IPv4: netip.MustParsePrefix("10.0.3.2/24")}}
	snap.Pools = []model.Pool{{CIDR: netip.MustParsePrefix("10.1.0.0/16")}}
	in, s := newInput("a", true), newStack(ipv4, "a", nil, nil)
	in.setSnapshot(snap)
	s.ledger.observe(nil)
	v := newView(snap, snap.Egress, "a", ipv4)
	pass := func() (touched int, written map[kind]int) {
		s.plan(&in, v, basis{1450, true, true, true}, false)
		in.clearChanges()
		touched, written = len(s.ledger.dirty), map[kind]int{}
		for _, c := range s.ledger.changes() {
			s.ledger.record(c)
			written[c.key().kind]++
		}
		s.ledger.changes()
		return touched, written
	}
	addPod := func(i int) {
		ep := model.Endpoint{Key: model.AttachmentKey{ContainerID: fmt.Sprint(i)}, Pod: fmt.Sprint(i), HostInterface: fmt.Sprint("cali", i)}
		ep.Addresses = []netip.Addr{numbered(1, 1, i)[ipv4]}
		in.update(&model.EgressUpdate{Pods: map[model.PodName]*model.EgressPod{{Name: ep.Pod}: {Rules: via(first)}}, PodsKnown: true, ClientsKnown: true})
		in.attach(ep, false)
	}
	addClient := func(i int) {
		client := &model.EgressClient{Node: "c", Addresses: first[:1]}
		in.update(&model.EgressUpdate{Clients: map[netip.Prefix]*model.EgressClient{hostPrefix(numbered(3, i/256, i%256)[ipv4]): client}, PodsKnown: true, ClientsKnown: true})
	}
	for i := range 5000 {
		addPod(i % 200)
		addClient(i)
	}
	pass()
	for _, c := range []struct {
		change func()
		want   map[kind]int
	}{
		// This node is the holder, so its pods are also its clients.
		{func() { addPod(200) }, map[kind]int{kindNFTables: 3, kindRoute: 1, kindGuard: 1}},
		{func() { in.detach(model.AttachmentKey{ContainerID: "7"}) }, map[kind]int{kindNFTables: 3, kindRoute: 1, kindGuard: 1}},
		{func() { addClient(5000) }, map[kind]int{kindNFTables: 1, kindRoute: 1}},
	} {
		c.change()
		if touched, written := pass(); touched > 15 || !maps.Equal(written, c.want) {
			t.Errorf("compared %d objects and wrote %v, want %v", touched, written, c.want)
		}
	}
}
