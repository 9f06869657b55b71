package egress

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// change delivers a modified copy of the snapshot to all nodes.
func (l *lab) change(modify func(*model.Snapshot)) {
	snap := *l.snap
	snap.Nodes, snap.Pools = slices.Clone(snap.Nodes), slices.Clone(snap.Pools)
	modify(&snap)
	l.snap = &snap
	for _, n := range l.nodes() {
		n.sync(l.snap, false)
	}
}

// TestDisabledPool disables a pool that covers the server, and the pool of the pods. Only the blocks are in the cluster.
func TestDisabledPool(t *testing.T) {
	l := newLab(t)
	client, other := l.c.addPod(via(first)), l.b.addPod(nil)
	l.change(func(s *model.Snapshot) {
		s.BlocksKnown, s.FelixDefault = true, true
		for _, f := range families {
			s.Pools = append(s.Pools, model.Pool{CIDR: subnet(serverAddr[f])})
			s.Blocks = append(s.Blocks, model.Block{CIDR: subnet(client.Addresses[f])}, model.Block{CIDR: subnet(other.Addresses[f])})
		}
		for i := range s.Pools {
			s.Pools[i].Disabled = true
		}
	})
	client.wantSource(serverAddr, first)
	for _, f := range families {
		if c := connect(t, client.ns, other.ns, other.Addresses[f]); c.source().Addr() != client.Addresses[f] {
			t.Errorf("a pod of a disabled pool sees the source %s", c.source())
		}
	}

	// A restarted agent reads the blocks later.
	open, pending := connect(t, client.ns, l.server, serverAddr[ipv4]), *l.snap
	pending.BlocksKnown, pending.Blocks = false, nil
	l.c.stop()
	l.c.start()
	l.c.sync(&pending, true)
	client.wantSource(serverAddr, first)
	open.exchange(t, 1000)
}

// TestHolderAddresses_Slow connects to an address that the active holder has beside that of its Node.
func TestHolderAddresses_Slow(t *testing.T) {
	l := newLab(t)
	client, local, remote := l.c.addPod(via(first)), l.a.addPod(nil), l.b.addPod(nil)
	l.awaitHolder(l.a, l.c)
	for _, f := range families {
		virtual := numbered(0, 1, 100)[f]
		ip(t, l.a.ns, "address add %s dev eth0", virtual)
		c := connect(t, client.ns, l.a.ns, virtual)
		if c.exchange(t, 100_000); c.source().Addr() != first[f] {
			t.Errorf("the holder sees the source %s", c.source())
		}
		for _, backend := range []*testPod{local, remote} { // of a NodePort
			udp := newFlow(t, client.ns, backend.ns, backend.Addresses[f])
			port := udp.server.LocalAddr().(*net.UDPAddr).AddrPort().Port()
			run(t, l.a.ns, fmt.Sprintf("table %s proxy { chain c { type nat hook prerouting priority -100; %[1]s daddr %s udp dport %d dnat to %s; }; }",
				f.table().Family, virtual, port, backend.Addresses[f]), "nft", "-f", "-")
			udp.client = dialUDP(t, client.ns, netip.AddrPortFrom(virtual, port))
			udp.reply([]byte("reply"), udp.request([]byte("request")))
		}
	}
}

// TestLaggingProxy has a cluster IP that only the holder translates. Policy on the client's node has not seen the backend.
func TestLaggingProxy(t *testing.T) {
	l := newLab(t)
	client, service := l.c.addPod(via(first)), numbered(96, 0, 1)
	local, remote := l.a.addPod(nil), l.b.addPod(nil)
	l.awaitHolder(l.a, l.c)
	for _, f := range families {
		translated := func(ns string, backend netip.Addr) flow {
			udp := newFlow(t, client.ns, ns, backend)
			port := udp.server.LocalAddr().(*net.UDPAddr).AddrPort().Port()
			run(t, l.a.ns, fmt.Sprintf("table %s proxy { chain c { type nat hook prerouting priority -100; %[1]s daddr %s udp dport %d dnat to %s; }; }",
				f.table().Family, service[f], port, backend), "nft", "-f", "-")
			udp.client = dialUDP(t, client.ns, netip.AddrPortFrom(service[f], port))
			return udp
		}
		for ns, backend := range map[string]netip.Addr{local.ns: local.Addresses[f], remote.ns: remote.Addresses[f], l.a.ns: l.a.addr[f], l.b.ns: l.b.addr[f]} {
			udp := translated(ns, backend)
			l.a.drops("wrong-source", udp.send)
			wantNothing(t, udp.server)
		}
		outside := translated(l.server, serverAddr[f])
		outside.reply([]byte("reply"), outside.request([]byte("request")))
	}
}

// TestAPIService checks that only a rule with a destination steers the connections to the API server's Service.
func TestAPIService(t *testing.T) {
	l := newLab(t)
	p, service := l.c.addPod(via(first)), numbered(96, 0, 1)
	var flows [2]flow
	for _, f := range families {
		run(t, l.c.ns, fmt.Sprintf("table %s proxy { chain c { type nat hook prerouting priority -100; %[1]s daddr %s dnat to %s; }; }", f.table().Family, service[f], serverAddr[f]), "nft", "-f", "-")
		flows[f] = newFlow(t, p.ns, l.server, serverAddr[f])
		flows[f].client = dialUDP(t, p.ns, netip.AddrPortFrom(service[f], flows[f].server.LocalAddr().(*net.UDPAddr).AddrPort().Port()))
	}
	want := func(step string, source pair) {
		t.Helper()
		for f, udp := range flows {
			from := udp.request([]byte(step))
			if udp.reply([]byte(step), from); from.Addr() != source[f] {
				t.Errorf("%s: source %s, want %s", step, from, source[f])
			}
		}
	}
	want("another Service", first)
	l.change(func(s *model.Snapshot) { s.APIService = service[:] })
	want("the API server", l.c.addr)
	p.wantSource(serverAddr, first)
	p.annotate(append([]model.EgressRule{{To: hostPrefix(serverAddr[ipv4]), Via: first[ipv4]}, {To: hostPrefix(serverAddr[ipv6]), Via: first[ipv6]}}, via(first)...))
	want("a rule for its address", first)
}

func (n *node) awaitWarning(text string) {
	n.lab.t.Helper()
	wait.Eventually(n.lab.t, func() string {
		got := strings.Join(n.Faults().Messages(), "\n")
		return when(!strings.Contains(got, text) || text == "" && got != "", "%s has the warnings %q, want %q", n.name, got, text)
	})
}

// TestOutagesAreReported_Slow checks the warning of each outage that is no error of the node itself.
func TestOutagesAreReported_Slow(t *testing.T) {
	for name, c := range map[string]struct {
		begin   func(*lab)
		warning string
	}{
		"the routers reject the address": {func(l *lab) { ip(l.t, l.router, "route delete %s", subnet(first[ipv6])) }, "ns/pod0 fail: no holder of fd00:2::1 replies"},
		"a firewall drops the tunnel": {func(l *lab) {
			run(l.t, l.router, "table ip cut { chain c { type filter hook forward priority 0; iifname port1 udp dport 4790 drop; }; }", "nft", "-f", "-")
		}, "a, the holder of 10.2.0.1, does not reply through the tunnel"},
		"the holder does not know the client": {func(l *lab) {
			l.a.Update(&model.EgressUpdate{ClientsKnown: true, PodsKnown: true, Clients: map[netip.Prefix]*model.EgressClient{hostPrefix(l.pods[0].Addresses[ipv6]): nil}})
		}, "a, the holder of fd00:2::1, does not reply through the tunnel"},
		"the gateway has no holder": {func(l *lab) { l.change(func(s *model.Snapshot) { s.Egress = nil }) }, "no node holds"},
		"an older holder":           {func(l *lab) { l.setClaims(map[*node]string{l.b: ""}) }, "has published no source ports"},
		"one family is blocked": {func(l *lab) {
			l.pods[0].annotate([]model.EgressRule{via(first)[ipv4], {To: ipv6.everything(), Blocked: "no IPv6 address"}})
			newFlow(l.t, l.pods[0].ns, l.server, serverAddr[ipv6]).send()
		}, "no IPv6 address"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.c.addPod(via(first))
			l.awaitHolder(l.a, l.c)
			c.begin(l)
			l.c.awaitWarning(c.warning)
			if all := l.c.Faults().Messages(); len(all) > 1 && !strings.Contains(all[1], c.warning) {
				t.Errorf("warnings: %q", all)
			}
		})
	}
}

// TestOutageEnds_Slow checks that explain shows an outage, and that its warning ends with it.
func TestOutageEnds_Slow(t *testing.T) {
	l := newLab(t)
	p := l.c.addPod(via(first))
	l.awaitHolder(l.a, l.c)
	l.setReachable(l.a, false)
	l.c.awaitWarning("no holder of 10.2.0.1 replies")
	if path := l.c.Explain(p.Addresses[ipv4], serverAddr[ipv4]); !strings.Contains(path.Rule.Blocked, "replies") {
		t.Errorf("path %+v", path)
	}
	l.setReachable(l.a, true)
	wait.Until(t, "the probes through the tunnel get replies", func() bool { return len(l.c.status().Blocked)+len(l.c.Faults().Messages()) == 0 })
}
