package egress

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestSources checks the source that each kind of destination sees.
func TestSources(t *testing.T) {
	l := newLab(t)
	remote, onActive, onStandby, plain := l.c.addPod(via(first)), l.a.addPod(via(first)), l.b.addPod(via(second)), l.c.addPod(nil)
	l.awaitHolder(l.a, l.nodes()...)
	remote.wantSource(serverAddr, first)
	onActive.wantSource(serverAddr, first)
	onStandby.wantSource(serverAddr, second)
	plain.wantSource(serverAddr, l.c.addr)
	l.b.addPod(nil).wantSource(serverAddr, l.b.addr)
	if want := []model.EgressHold{{Addr: first[ipv4], Rank: 1}, {Addr: second[ipv4], Rank: 1}, {Addr: first[ipv6], Rank: 1}, {Addr: second[ipv6], Rank: 1}}; !slices.Equal(l.b.advertised(), want) {
		t.Errorf("b advertises %v, want %v", l.b.advertised(), want)
	}

	for _, f := range families {
		for _, c := range []struct {
			what, from, at string
			to, want       netip.Addr
		}{
			{"a pod on the holder", remote.ns, onActive.ns, onActive.Addresses[f], remote.Addresses[f]},
			{"another node", remote.ns, l.a.ns, l.a.addr[f], l.c.addr[f]},
			{"the pod's node", remote.ns, l.c.ns, l.c.addr[f], remote.Addresses[f]},
			{"a steered pod as the server", l.server, remote.ns, remote.Addresses[f], netip.Addr{}},
		} {
			conn := connect(t, c.from, c.at, c.to)
			if conn.exchange(t, 10_000); c.want.IsValid() && conn.source().Addr() != c.want {
				t.Errorf("%s sees the source %s, want %s", c.what, conn.source(), c.want)
			}
		}
		// A Service with an endpoint outside the cluster.
		udp, service := newFlow(t, remote.ns, l.server, serverAddr[f]), numbered(2, 0, 99)[f]
		run(t, l.c.ns, fmt.Sprintf("table %s proxy { chain c { type nat hook prerouting priority -100; %[1]s daddr %s dnat to %s; }; }", f.table().Family, service, serverAddr[f]), "nft", "-f", "-")
		udp.client = dialUDP(t, remote.ns, netip.AddrPortFrom(service, udp.server.LocalAddr().(*net.UDPAddr).AddrPort().Port()))
		from := udp.request([]byte("request"))
		if udp.reply([]byte("reply"), from); from.Addr() != first[f] {
			t.Errorf("the endpoint of a Service sees %s for %s", from, udp.client.LocalAddr())
		}

		// The router cannot reach the pod, so the reply proves the translation of ICMP and of its fragments.
		ip(t, l.router, "route add blackhole %s", remote.Addresses[f])
		ping(t, remote.ns, serverAddr[f], 3000)
		ip(t, l.router, "route delete blackhole %s", remote.Addresses[f])
		ping(t, remote.ns, l.a.addr[f], 56)

		if p := l.c.Explain(remote.Addresses[f], serverAddr[f]); p.Rule.Via != first[f] || p.Holder != "a" || p.Remote != l.a.addr[f] {
			t.Errorf("path %+v", p)
		}
		if p := l.c.Explain(remote.Addresses[f], l.a.addr[f]); p != (Path{}) {
			t.Errorf("path to a node %+v", p)
		}
		if held, accepted := l.a.Accepts(remote.Addresses[f], second[f]); !held || accepted {
			t.Errorf("held %t, accepted %t for an address that the pod has not selected", held, accepted)
		}
	}

	// By destination: one pod uses two addresses, or its usual source.
	var rules []model.EgressRule
	for _, f := range families {
		rules = append(rules, model.EgressRule{To: hostPrefix(otherServer[f]), Via: second[f]})
	}
	remote.annotate(append(rules, via(first)...))
	remote.wantSource(otherServer, second)
	remote.wantSource(serverAddr, first)
	remote.annotate(append([]model.EgressRule{{To: hostPrefix(otherServer[ipv4])}, {To: hostPrefix(otherServer[ipv6])}}, via(first)...))
	remote.wantSource(otherServer, l.c.addr)
	if st := l.a.status(); len(st.Addresses) != 4 || !st.Addresses[0].Held || st.Addresses[0].Accepted != 2 || !slices.Equal(st.Addresses[0].Pods, []string{"ns/pod1"}) {
		t.Errorf("status %+v", st)
	}
}

// TestHairpin_Slow connects a client to an external load balancer, which keeps the source and leads to a NodePort of the holder.
func TestHairpin_Slow(t *testing.T) {
	l := newLab(t)
	client, backend := l.c.addPod(via(first)), l.b.addPod(via(second))
	for _, f := range families {
		udp := newFlow(t, client.ns, backend.ns, backend.Addresses[f])
		port, balancer := udp.server.LocalAddr().(*net.UDPAddr).AddrPort().Port(), otherServer[f]
		forward := func(ns string, from, to netip.Addr, source string) {
			run(t, ns, fmt.Sprintf(`table %s proxy {
				chain before { type nat hook prerouting priority -100; %[1]s daddr %[2]s udp dport %[3]d dnat to %[4]s; }
				chain after { type nat hook postrouting priority 100; ct status dnat %[5]s; }
				}`, f.table().Family, from, port, to, source), "nft", "-f", "-")
		}
		forward(l.router, balancer, l.a.addr[f], "accept")
		forward(l.a.ns, l.a.addr[f], backend.Addresses[f], "masquerade")
		udp.client = dialUDP(t, client.ns, netip.AddrPortFrom(balancer, port))
		udp.reply([]byte("reply"), udp.request([]byte("request")))
	}
}

// TestChangedSelection changes the selection under a running flow, which must continue with the new source only.
func TestChangedSelection(t *testing.T) {
	l := newLab(t)
	p := l.c.addPod(nil)
	flows := [2]flow{newFlow(t, p.ns, l.server, serverAddr[ipv4]), newFlow(t, p.ns, l.server, serverAddr[ipv6])}
	for i, step := range []struct {
		rules []model.EgressRule
		want  pair
	}{{nil, l.c.addr}, {via(first), first}, {via(second), second}, {nil, l.c.addr}} {
		p.annotate(step.rules)
		for f, udp := range flows {
			data := fmt.Append(nil, "step ", i)
			from := udp.request(data)
			if udp.reply(data, from); from.Addr() != step.want[f] {
				t.Errorf("step %d: source %s, want %s", i, from, step.want[f])
			}
		}
	}
}

// TestNoWrongSource checks each reason for which a packet is dropped.
func TestNoWrongSource(t *testing.T) {
	l := newLab(t)
	const reason = "no gateway matches"
	client, blocked := l.c.addPod(via(first)), l.c.addPod([]model.EgressRule{{To: ipv4.everything(), Blocked: reason}, {To: ipv6.everything(), Blocked: reason}})
	unheld, stranger, unknown := l.c.addPod(via(numbered(2, 0, 3))), l.b.addPod(via(second)), l.c.newPod()
	unknown.attach()
	stranger.rules = via(first) // the active holder permits that address to no pod of b
	l.b.Update(l.b.update(stranger))
	l.b.settle()
	l.awaitHolder(l.a, l.nodes()...)
	if got := l.c.status().Blocked; len(got) != 6 || got[0].Reason != reason || !strings.Contains(got[2].Reason, "no node holds") || got[4].Reason != unknownSelection {
		t.Errorf("blocked: %+v", got)
	}
	for _, f := range families {
		for _, c := range []struct {
			pod    *testPod
			at     *node
			reason string
		}{{blocked, l.c, "blocked"}, {unknown, l.c, "unknown-pod"}, {unheld, l.c, "no-route"}, {stranger, l.a, "not-client"}} {
			udp := newFlow(t, c.pod.ns, l.server, serverAddr[f])
			c.at.drops(c.reason, udp.send)
			wantNothing(t, udp.server)
		}
		connect(t, unknown.ns, client.ns, client.Addresses[f]).exchange(t, 1) // the cluster stays reachable

		// A FIN without a connection is INVALID, and NAT would not apply to it.
		raw := in(t, client.ns, func() (net.Conn, error) { return net.Dial(pick(f, "ip4:tcp", "ip6:tcp"), serverAddr[f].String()) })
		l.c.drops("invalid", func() { _, _ = raw.Write([]byte{1, 1, 0, 80, 0, 0, 0, 1, 0, 0, 0, 1, 0x50, 0x11, 1, 0, 0, 0, 0, 0}) })

		// A packet without a connection is relayed once, and gets no reply.
		scan := dialUDP(t, l.server, netip.AddrPortFrom(first[f], 53))
		l.b.drops("no-connection", func() { _, _ = scan.Write([]byte("lost")) })
		wantNothing(t, scan)

		// The tunnel accepts a client's packet only from a node.
		udp := newFlow(t, client.ns, l.server, serverAddr[f])
		port := netip.AddrPortFrom(l.a.addr[f], 4790)
		packet := encapsulate(first[f], netip.AddrPortFrom(client.Addresses[f], 1000), udp.server.LocalAddr().(*net.UDPAddr).AddrPort())
		l.c.drops("not-node", func() { _, _ = dialUDP(t, blocked.ns, port).Write(packet) })
		l.a.drops("not-node", func() { _, _ = dialUDP(t, l.server, port).Write(packet) })
		wantNothing(t, udp.server)
		_, _ = dialUDP(t, l.c.ns, port).Write(packet)
		_ = udp.server.SetReadDeadline(deadline())
		if _, from, err := udp.server.ReadFromUDPAddrPort(make([]byte, 1)); from.Addr() != first[f] {
			t.Errorf("a node's packet arrives from %s, %v", from, err)
		}
	}

	// Without the agent nothing is repaired.
	l.a.stop()
	l.c.stop()
	run(t, l.a.ns, "flush chain ip causeway-egress nat; flush chain ip6 causeway-egress nat", "nft", "-f", "-")
	for _, f := range families {
		udp := newFlow(t, client.ns, l.server, serverAddr[f])
		l.a.drops("wrong-source", udp.send)
		run(t, l.a.ns, "delete "+f.table().String(), "nft", "-f", "-")
		udp.send()
		sandbox.In(t, l.c.ns, "ip", pick(f, "-4", "-6"), "rule", "flush", "protocol", "82")
		l.c.drops("no-route", udp.send)
		wantNothing(t, udp.server)
	}
}

// encapsulate returns the payload of a tunnel packet with an empty UDP datagram.
func encapsulate(egress netip.Addr, from, to netip.AddrPort) []byte {
	inner, f := refreshPacket(unix.IPPROTO_UDP, from, to), familyOf(egress)
	inner[pick(f, 8, 7)] = 64 // the TTL
	if f == ipv4 {
		binary.BigEndian.PutUint16(inner[10:], checksum.Internet(inner[:20]))
	}
	mac, _ := net.ParseMAC(requestMAC(egress))
	return slices.Concat([]byte{8, 0, 0, 0, 0, 0x10, 0x01, 0}, mac, []byte{2, 0, 0, 0, 0, 1}, pick(f, []byte{0x08, 0}, []byte{0x86, 0xdd}), inner)
}

// TestPathMTU sends full-sized and fragmented packets through a narrow link behind the holder, and through the tunnel.
func TestPathMTU(t *testing.T) {
	l := newLab(t)
	pods := []*testPod{l.c.addPod(via(first)), l.a.addPod(via(second))}
	l.awaitHolder(l.a, l.nodes()...)
	for _, mtu := range []int{1500, 1300} {
		// The server announces the full MSS, so the pod depends on the router's errors.
		ip(t, l.router, "route replace %s dev port9 mtu lock %d; route replace %s dev port9 mtu lock %[2]d", serverAddr[ipv4], mtu, serverAddr[ipv6])
		for _, p := range pods {
			p.wantSource(serverAddr, pair{p.rules[ipv4].Via, p.rules[ipv6].Via})
			for _, f := range families {
				for _, size := range []int{1450, 4000} {
					udp, data := newFlow(t, p.ns, l.server, serverAddr[f]), bytes.Repeat([]byte{1}, size)
					udp.reply(data, udp.request(data))
				}
			}
		}
	}
	if route := sandbox.In(t, l.server, "ip", "route", "get", first[ipv6].String()); !strings.Contains(route, "mtu 1430") {
		t.Errorf("the server has not learned the tunnel's MTU: %s", route)
	}
}

// TestRanges selects pods and clients by address, as a directory datastore does.
func TestRanges(t *testing.T) {
	l := newLab(t)
	l.c.in.hasPods = false
	client, excluded := l.c.newPod(), l.c.newPod()
	u := &model.EgressUpdate{PodsKnown: true, ClientsKnown: true, Clients: map[netip.Prefix]*model.EgressClient{}}
	for _, f := range families {
		block := subnet(client.Addresses[f])
		u.Ranges = append(u.Ranges, model.EgressRange{Source: block, Rules: via(first)})
		u.Clients[block] = &model.EgressClient{Node: "c", Addresses: []netip.Addr{first[f]}}
		u.Clients[netip.PrefixFrom(excluded.Addresses[f], block.Addr().BitLen()-1)] = &model.EgressClient{}
	}
	l.c.Update(&model.EgressUpdate{PodsKnown: true, Ranges: u.Ranges})
	l.a.Update(u)
	l.a.settle()
	client.attach()
	excluded.attach()
	client.wantSource(serverAddr, first)
	l.setClaims(map[*node]string{l.b: ""}) // beside an older holder the tunnel has the addresses of pods
	client.wantSource(serverAddr, first)
	for _, f := range families {
		l.a.drops("not-client", newFlow(t, excluded.ns, l.server, serverAddr[f]).send)
	}
	l.c.Update(&model.EgressUpdate{PodsKnown: true})
	l.c.settle()
	client.wantSource(serverAddr, l.c.addr)
}
