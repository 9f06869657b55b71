package egress

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
)

// TestReplyToTunnelPort_Slow checks flows whose source a node translates to its own tunnel port, as random masquerading can.
func TestReplyToTunnelPort_Slow(t *testing.T) {
	l := newLab(t)
	pod := l.c.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	for _, f := range families {
		translate := func(n *node, hook, rule string, to netip.AddrPort) {
			const table = "table %s translate { chain nat { type nat hook %s; %s to %s; }; }"
			run(t, n.ns, fmt.Sprintf(table, pick(f, "ip", "ip6"), hook, rule, to), "nft", "-f", "-")
		}
		tunnelPort := netip.AddrPortFrom(l.a.addr[f], 4790)
		translate(l.a, "postrouting priority 100", "udp dport > 30000 snat", tunnelPort)
		udp := newFlow(t, l.a.ns, pod.ns, pod.Addresses[f])
		if source := udp.request([]byte("direct")); source != tunnelPort {
			t.Fatalf("source %s, want %s", source, tunnelPort)
		}
		udp.reply([]byte("reply"), tunnelPort)

		// Behind a host port the reply would get a node's source, so the pod could forge a tunnel packet.
		udp = newFlow(t, l.a.ns, pod.ns, pod.Addresses[f])
		translate(l.c, "prerouting priority -100", "udp dport 30001 dnat", udp.server.LocalAddr().(*net.UDPAddr).AddrPort())
		udp.client = dialUDP(t, l.a.ns, netip.AddrPortFrom(l.c.addr[f], 30001))
		source := udp.request([]byte("host port"))
		l.c.drops("not-node", func() { _, _ = udp.server.WriteToUDPAddrPort([]byte("lost"), source) })
		wantNothing(t, udp.client)
	}
}
