package egress

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/egress/ports"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// setClaims delivers a snapshot with other claims, by node.
func (l *lab) setClaims(claims map[*node]string) {
	l.change(func(s *model.Snapshot) {
		for n, claim := range claims {
			s.Node(n.name).EgressPorts = claim
		}
	})
}

// relayClaims is the datastore for the claims of a node, until done returns true for one that all nodes have read.
func (l *lab) relayClaims(n *node, what string, done func(ports.Claim) bool) (c ports.Claim) {
	l.t.Helper()
	wait.Until(l.t, what, func() bool {
		if text := n.claim.Swap(nil); text != nil {
			l.setClaims(map[*node]string{n: *text})
		}
		c, _ = ports.Parse(l.snap.Node(n.name).EgressPorts)
		return done(c)
	})
	return c
}

// subscriber is a UDP socket of a pod, with the source that the server sees.
type subscriber struct {
	flow
	source netip.AddrPort
}

// subscribe sends to a server from a port. Port 0 selects any.
func (p *testPod) subscribe(server *net.UDPConn, port uint16) subscriber {
	t, to := p.node.lab.t, server.LocalAddr().(*net.UDPAddr)
	t.Helper()
	client := in(t, p.ns, func() (*net.UDPConn, error) {
		return net.DialUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(p.Addresses[familyOf(to.AddrPort().Addr())], port)), to)
	})
	s := subscriber{flow: flow{t, client, server}}
	s.source = s.request([]byte(client.LocalAddr().String()))
	return s
}

// wantOwnData checks that the server's datagram to the source reaches this socket, and that the source has not changed.
func (s subscriber) wantOwnData(round string) {
	s.t.Helper()
	data := []byte(round + s.client.LocalAddr().String())
	s.reply(data, s.source)
	if now := s.request(data); now != s.source {
		s.t.Errorf("the source of %s has changed from %s to %s", s.client.LocalAddr(), s.source, now)
	}
}

// TestSamePorts moves the address under pods of all nodes that use the same source ports to one server.
func TestSamePorts(t *testing.T) {
	l := newLab(t)
	for _, n := range []*node{l.c, l.c, l.a, l.b} {
		n.addPod(via(first))
	}
	l.awaitHolder(l.a, l.nodes()...)
	var all []subscriber
	for _, f := range families {
		server := listenUDP(t, l.server, netip.AddrPortFrom(serverAddr[f], 0))
		for _, p := range l.pods {
			for _, port := range []uint16{123, 4096, 8192, 12288, 40000} { // some are in the range of a node
				s := p.subscribe(server, port)
				if all = append(all, s); int(s.source.Port())/4096 != p.node.number {
					t.Errorf("%s has the source %s, which is outside the range of its node", s.client.LocalAddr(), s.source)
				}
			}
		}
	}
	for _, holder := range []*node{l.b, l.a} {
		l.deliverTo(holder)
		l.awaitHolder(holder, l.nodes()...)
		for _, s := range slices.Backward(all) {
			s.wantOwnData(holder.name)
		}
	}

	// All pods use one ICMP identifier.
	for _, p := range l.pods {
		ping(t, p.ns, serverAddr[ipv4], 56)
	}
	for _, n := range l.nodes() {
		for line := range strings.Lines(sandbox.In(t, l.a.ns, "conntrack", "-L", "-p", "icmp", "-s", alias(ipv4, ports.Range{First: 4096 * n.number}).String())) {
			var id int
			if _, err := fmt.Sscanf(line[strings.LastIndex(line, " id="):], " id=%d", &id); err != nil || id/4096 != n.number {
				t.Errorf("the identifier is outside the range of %s: %s", n.name, line)
			}
		}
	}
}

// TestPortsOfDeletedPod checks that no pod gets a port to which a server still sends for an earlier pod.
func TestPortsOfDeletedPod(t *testing.T) {
	l := newLab(t)
	deleted, forgotten, next := l.c.addPod(via(first)), l.c.addPod(via(first)), l.c.addPod(via(first))
	l.awaitHolder(l.a, l.c)
	for _, f := range families {
		const port = 3 * 4096 // the kernel keeps a port of the node's range if it is free
		server := listenUDP(t, l.server, netip.AddrPortFrom(serverAddr[f], 0))
		old := deleted.subscribe(server, port)
		if _, err := conntrack.NewTableIn(sandbox.Runner(l.c.ns)).Forget(context.Background(), deleted.Addresses[f]); err != nil {
			t.Fatal(err)
		}
		if s := next.subscribe(server, port); old.source.Port() != port || s.source == old.source {
			t.Errorf("the deleted pod had the source %s, and the next one has %s", old.source, s.source)
		}

		// After a reboot only the server's datagrams show that the port is in use.
		server = listenUDP(t, l.server, netip.AddrPortFrom(serverAddr[f], 0))
		old = forgotten.subscribe(server, port+1)
		sandbox.In(t, l.c.ns, "conntrack", "-D", "-s", forgotten.Addresses[f].String())
		l.c.drops("no-connection", func() {
			for range 2 {
				_, _ = server.WriteToUDPAddrPort([]byte("lost"), old.source)
			}
		})
		if s := next.subscribe(server, port+1); s.source == old.source {
			t.Errorf("the next pod has the source %s of a forgotten connection", s.source)
		}
	}
}

// TestPortsExhausted fills a range. The node drops further connections, reports that, and claims a larger range.
func TestPortsExhausted(t *testing.T) {
	l := newLab(t)
	small := ports.Range{First: 1024, Size: ports.MinSize}
	l.setClaims(map[*node]string{l.c: ports.Claim{Active: small}.String()})
	pods := []*testPod{l.c.addPod(via(first)), l.c.addPod(via(first))}
	l.awaitHolder(l.a, l.c)
	server := listenUDP(t, l.server, netip.AddrPortFrom(serverAddr[ipv4], 0))
	var all []subscriber
	for i := range small.Size {
		all = append(all, pods[i%2].subscribe(server, 0))
	}
	extra := flow{t, dialUDP(t, pods[0].ns, server.LocalAddr().(*net.UDPAddr).AddrPort()), server}
	extra.send()
	wait.Until(t, "the full range is reported", func() bool { return strings.Contains(fmt.Sprint(l.c.Err()), "64 of this node's 64 source ports") })

	l.c.faulty = true
	c := l.relayClaims(l.c, "a larger range", func(c ports.Claim) bool { return c.Active != small })
	if c.Active.Size <= small.Size || !slices.Equal(c.Retired, []ports.Range{small}) || l.c.Err() != nil {
		t.Errorf("claim %s, error %v", c, l.c.Err())
	}
	extra.request([]byte("now it passes")) // it fails if the dropped datagram has arrived
	l.deliverTo(l.b)
	l.awaitHolder(l.b, l.c)
	for _, s := range all {
		s.wantOwnData("retired")
	}
}

// TestPortsUpgrade_Slow begins with a holder that accepts no aliases. Connections from that time survive, also a later move.
func TestPortsUpgrade_Slow(t *testing.T) {
	l := newLab(t)
	claimOfB := l.snap.Node("b").EgressPorts
	l.setClaims(map[*node]string{l.b: ""})
	p := l.c.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	server := listenUDP(t, l.server, netip.AddrPortFrom(serverAddr[ipv4], 0))
	early, connections := p.subscribe(server, 40000), l.openConnections()
	l.setClaims(map[*node]string{l.b: claimOfB})
	late := p.subscribe(server, 40001)
	if early.source.Port() != 40000 || late.source.Port()/4096 != 3 {
		t.Errorf("the source is %s before the upgrade, and %s after it", early.source, late.source)
	}
	for _, holder := range []*node{l.a, l.b} {
		l.deliverTo(holder)
		l.awaitHolder(holder, l.nodes()...)
		early.wantOwnData(holder.name)
		late.wantOwnData(holder.name)
		for _, c := range connections {
			c.exchange(t, 1000)
		}
	}
}

// TestPortsUpgradeOfClient_Slow upgrades a client's node after the holders. Its pods connect before it has a range.
func TestPortsUpgradeOfClient_Slow(t *testing.T) {
	l := newLab(t)
	p := l.c.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	l.c.stop()
	for _, f := range families { // release 0.3.0 has no such chain
		run(t, l.c.ns, fmt.Sprintf("flush chain %[1]s %[2]s nat; delete chain %[1]s %[2]s %[3]s", f.table().Family, f.table().Name, chainPorts), "nft", "-f", "-")
	}
	l.c.start()
	l.setClaims(map[*node]string{l.c: ""})
	l.c.sync(l.snap, true)
	server := listenUDP(t, l.server, netip.AddrPortFrom(serverAddr[ipv4], 0))
	early := p.subscribe(server, 999)
	c := l.relayClaims(l.c, "a range", func(c ports.Claim) bool { return c.Active.Size > 0 })
	if late := int(p.subscribe(server, 998).source.Port()); early.source.Port() != 999 || late < c.Active.First || late >= c.Active.First+c.Active.Size {
		t.Errorf("the source is %s before the range %s, and has the port %d after it", early.source, c.Active, late)
	}
	early.wantOwnData("with a range")
}

// TestPortsOfTwoNodes gives a node's range to a second node too, as a copied annotation does. Neither may use it.
func TestPortsOfTwoNodes(t *testing.T) {
	l := newLab(t)
	p := l.c.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	l.c.faulty = true
	l.setClaims(map[*node]string{l.b: l.snap.Node("c").EgressPorts})
	if blocked := l.c.status().Blocked; len(blocked) != 2 || blocked[0].Reason != noRange {
		t.Errorf("blocked: %+v", blocked)
	}
	udp := newFlow(t, p.ns, l.server, serverAddr[ipv4])
	l.c.drops("no-port", udp.send)
	l.relayClaims(l.c, "another range", func(c ports.Claim) bool { return c.Active.Size > 0 && c.Active.First != 3*4096 })
	p.wantSource(serverAddr, first)
}

// TestHolderErrors_Slow checks that the ICMP errors of a holder reach the pod.
func TestHolderErrors_Slow(t *testing.T) {
	l := newLab(t)
	pods := []*testPod{l.c.addPod(via(first)), l.a.addPod(via(first))}
	l.awaitHolder(l.a, l.nodes()...)
	for _, f := range families {
		ip(t, l.a.ns, "route add %s via %s mtu lock 1300", serverAddr[f], numbered(0, 1, 1)[f])
	}
	for _, p := range pods {
		p.wantSource(serverAddr, first)
	}
}
