package balancer

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// proxy gives the node kube-proxy's rules for one endpoint, with another masquerade bit than the default.
func (n *node) proxy(endpoint [2]netip.Addr) {
	l := n.lab
	for _, f := range families {
		l.sh(n.ns, `nft 'table %[1]s proxy; delete table %[1]s proxy; table %[1]s proxy {
chain in { type nat hook prerouting priority -100; %[1]s daddr %[2]s meta l4proto { tcp, udp } mark set mark or 0x20 dnat to %[3]s; }
chain out { type nat hook postrouting priority 100; mark and 0x20 != 0 masquerade; }
}'`, pick(f, "ip", "ip6"), serviceAddr[f], netip.AddrPortFrom(endpoint[f], podPort))
		for _, other := range l.nodes {
			l.sh(l.router, "ip route replace %s via %s", hostPrefix(other.pod(0)[f]), other.addr[f])
		}
	}
}

// source sends a request, and returns the source address that the pod sees. It returns "" without a reply.
func (c *connection) source() string {
	_ = c.SetDeadline(time.Now().Add(sandbox.Slow(silenceTimeout)))
	_, _ = fmt.Fprintln(c, "source")
	for {
		line, err := c.replies.ReadString('\n')
		if err != nil {
			return ""
		}
		if reply := strings.Fields(line); reply[2] == "source" {
			return netip.MustParseAddrPort(reply[1]).Addr().String()
		}
	}
}

// masqueraded returns a connection of each family that reaches its pod with the address of n0.
func (l *lab) masqueraded(network string) (out []*connection) {
	l.t.Helper()
	for f, from := range clientAddr(0) {
		c, _ := l.dial(network, from, replyTimeout())
		wait.Until(l.t, "a masqueraded connection", func() bool { return c != nil && c.source() == l.nodes[0].addr[f].String() })
		out = append(out, c)
	}
	return out
}

// checkDropped checks that the guard drops new connections of each family and protocol.
func (l *lab) checkDropped(situation string) {
	l.t.Helper()
	for _, network := range []string{"tcp", "udp"} {
		for _, from := range clientAddr(1) {
			l.dialDropped(situation, network, from, dropMasquerade)
		}
	}
}

func (n *node) warns(text string) {
	n.lab.t.Helper()
	wait.Until(n.lab.t, text, func() bool { return strings.Contains(strings.Join(n.Faults().Messages(), "\n"), text) })
}

// TestNoMasquerade_Slow visits the situations in which n0 leaves a packet to kube-proxy.
func TestNoMasquerade_Slow(t *testing.T) {
	l := newLab(t, endpoints{})
	n := l.nodes[0]
	n.proxy(l.nodes[1].pod(0))
	l.checkDropped("kube-proxy has an outdated endpoint")

	n.SetService(serviceID, nil)
	must(t, n.applied())
	l.checkDropped("only kube-proxy has read the Service")

	n.endpoints = endpoints{"", "r", "", ""}
	for name, warning := range map[string]string{"": "dropped if a proxy translates them", "absent": "without other endpoints are dropped"} {
		service := n.service()
		for _, f := range families {
			service.Forwarding.Ports[0].Backends[f].Nodes[0].Name = name // both ports have the same list
		}
		n.SetService(serviceID, service)
		n.warns(warning)
		l.checkDropped(fmt.Sprintf("an endpoint on the node %q", name))
	}

	l.sh(l.nodes[1].ns, "sysctl -qw net.ipv4.icmp_echo_ignore_all=1 net.ipv6.icmp.echo_ignore_all=1")
	n.SetService(serviceID, n.service())
	wait.Until(t, "no owner", func() bool { return strings.Count(l.sh(n.ns, "nft list ruleset"), "jump no-owner") == 4 })
	l.checkDropped("no reachable owner")

	n.hostEndpoints.Store(&[]string{"eth0"})
	n.Changed()
	n.warns("drops the balanced connections")
	l.checkDropped("an obstacle")
	if !n.Failed() {
		t.Error("the routers should avoid a node with an obstacle")
	}

	n.stop()
	n.hostEndpoints.Store(&[]string{})
	l.sh(n.ns, "nft delete table ip causeway-balancer-guard; nft delete table ip6 causeway-balancer-guard")
	n.start()
	n.Set(l.snap)
	_ = n.applied()
	l.checkDropped("a boot without the Services")

	var taken net.PacketConn
	must(t, sandbox.Do(n.ns, func() (err error) { taken, err = net.ListenPacket("udp", ":7180"); return err }))
	defer taken.Close()
	n.ServicesInSync()
	n.warns("if UDP port 7180 has another use")
	l.checkDropped("no tunnel")
}

// TestGuardExceptions has the connections that a node without the balancer's rules still forwards.
func TestGuardExceptions(t *testing.T) {
	l := newLab(t, endpoints{})
	n := l.nodes[0]
	n.hostEndpoints.Store(&[]string{"eth0"})
	_ = n.applied()

	n.proxy(n.pod(0))
	l.open(1, "tcp", "udp") // the pod must see the client

	external := numbered(0, 8, 2)
	ns := l.attach(l.router, "external", 0, 8, 1)
	for _, addr := range external {
		serve(t, ns, netip.AddrPortFrom(addr, podPort))
	}
	n.proxy(external)
	l.masqueraded("tcp")

	n.proxy(l.nodes[1].pod(0))
	for _, to := range serviceAddr {
		must(t, sandbox.Do(n.pods, func() error {
			c, err := net.DialTimeout("tcp", netip.AddrPortFrom(to, servicePort).String(), replyTimeout())
			if err != nil {
				return err
			}
			return c.Close()
		}))
	}

	l.changeSnapshot(l.nodes[:1], func(snap *model.Snapshot) {
		snap.Pools = slices.Clone(snap.Pools)
		for i := range snap.Pools {
			snap.Pools[i].Disabled = true
		}
	})
	_ = n.applied()
	l.checkDropped("a pod of a disabled pool")
}

// TestOlderConnections_Slow has masqueraded connections from before the ranges were enabled, and from a time without rules.
func TestOlderConnections_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	n := l.nodes[0]
	n.proxy(l.nodes[1].pod(0))
	awaitClient := func(flows []*connection) {
		t.Helper()
		for f, c := range flows {
			wait.Until(t, "the pod sees the client of a UDP flow", func() bool { return c.source() == clientAddr(0)[f].String() })
		}
	}
	n.Set(&model.Snapshot{Nodes: l.snap.Nodes})
	must(t, n.applied())
	streams, flows := l.masqueraded("tcp"), l.masqueraded("udp")
	n.Set(l.snap)
	awaitClient(flows)
	for _, c := range streams {
		wait.Until(t, "the TCP connection continues", func() bool { return c.source() != "" })
	}

	openInGap := func(network string) []*connection {
		n.passing.Lock() // it delays the repair
		defer n.passing.Unlock()
		l.sh(n.ns, "for f in ip ip6; do nft delete table $f causeway-balancer; nft delete table $f causeway-balancer-guard; done")
		return l.masqueraded(network)
	}
	awaitClient(openInGap("udp"))

	n.hostEndpoints.Store(&[]string{"eth0"})
	if err := n.applied(); err == nil || n.Failed() {
		t.Errorf("the routers must not move the masqueraded connections: %v", err)
	}
	for _, c := range streams {
		c.Close()
	}
	wait.Until(t, "the routers may avoid the node", func() bool { return n.apply(t.Context(), true) != nil && n.Failed() })

	n.hostEndpoints.Store(&[]string{})
	l.settle()
	for _, c := range openInGap("tcp") {
		wait.Until(t, "the end of a connection that has bypassed the guard", func() bool { return c.source() == "" })
	}
}
