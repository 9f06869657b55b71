package egress

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// openConnections opens a connection of each family from each pod.
func (l *lab) openConnections() (out []connection) {
	for _, p := range l.pods {
		for _, f := range families {
			c := connect(l.t, p.ns, l.server, serverAddr[f])
			c.exchange(l.t, 1000)
			out = append(out, c)
		}
	}
	return out
}

// setReachable cuts or restores a node's link without a change of its carrier, as if the node froze.
func (l *lab) setReachable(n *node, on bool) {
	script := "delete table inet cut"
	if !on {
		script = fmt.Sprintf(`table inet cut { chain c { type filter hook forward priority 0; iifname "port%d" drop; oifname "port%[1]d" drop; }; }`, n.number)
	}
	run(l.t, l.router, script, "nft", "-f", "-")
}

func TestFailover(t *testing.T)      { testFailover(t, 20) }
func TestFailover_Slow(t *testing.T) { testFailover(t, 1000) }

// testFailover freezes the active holder, and then lets it return with outdated conntrack entries.
func testFailover(t *testing.T, connections int) {
	l := newLab(t)
	l.c.addPod(via(first))
	l.b.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	idle, uploads, downloads, resets := l.openConnections(), l.openConnections(), l.openConnections(), l.openConnections()
	var many []connection
	for i := range connections {
		many = append(many, connect(t, l.pods[0].ns, l.server, serverAddr[i%2]))
	}
	udp := newFlow(t, l.pods[0].ns, l.server, serverAddr[ipv6])
	source := udp.request([]byte("before"))

	// Both ends have data in flight when the fabric converges.
	l.setReachable(l.a, false)
	done := make(chan error)
	for i := range uploads {
		go func() { done <- transfer(uploads[i].client, uploads[i].server, 1<<20) }()
		go func() { done <- transfer(downloads[i].server, downloads[i].client, 1<<20) }()
	}
	l.deliverTo(l.b)
	for range 2 * len(uploads) {
		if err := <-done; err != nil {
			t.Errorf("a transfer has not survived: %v", err)
		}
	}
	l.awaitHolder(l.b, l.b, l.c)
	for _, c := range idle {
		c.exchange(t, 1<<20) // the server sends first
	}
	for _, c := range many {
		c.exchange(t, 1)
	}
	udp.reply([]byte("push"), source)
	wantNothing(t, udp.server, "before") // the holder has discarded the packet that made it track the flow
	for _, c := range resets {
		_ = c.server.(*net.TCPConn).SetLinger(0)
		_, _ = c.server.Close(), c.client.SetDeadline(deadline())
		if _, err := io.ReadAll(c.client); err == nil || !strings.Contains(err.Error(), "reset") {
			t.Errorf("the server's reset: %v", err)
		}
	}

	l.deliverTo(l.a)
	l.setReachable(l.a, true)
	l.awaitHolder(l.a, l.nodes()...)
	l.setReachable(l.b, false) // so that no relay hides a packet that a drops
	for _, all := range [][]connection{idle, uploads, downloads} {
		for _, c := range all[:len(families)] {
			c.exchange(t, 1<<20)
		}
	}
	if a := l.c.status().Addresses[0]; a.Changes != 2 {
		t.Errorf("status %+v, want 2 changes", a)
	}
}

// TestRelay moves the address while no agent runs. The clients keep their holder, and the other one relays the replies.
func TestRelay(t *testing.T) {
	l := newLab(t)
	l.c.addPod(via(first))
	l.a.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	old := l.openConnections()
	for _, n := range l.nodes() {
		n.stop()
	}
	l.deliverTo(l.b)
	all := append(old, l.openConnections()...)
	for _, c := range all {
		c.exchange(t, 100_000)
	}
	if entries := sandbox.In(t, l.b.ns, "conntrack", "-L", "-w", "7201"); entries != "" {
		t.Errorf("the relay has created connections:\n%s", entries)
	}

	// The kernel of b replies to the probes without its agent. The connections of a's own pod move, too.
	for _, n := range []*node{l.a, l.c} {
		n.start()
		n.sync(l.snap, true)
	}
	l.awaitHolder(l.b, l.a, l.c)
	for _, c := range all {
		c.exchange(t, 100_000)
	}
}

// TestRelayWithTimestamps_Slow has the qdisc fq on the relay's uplink, and a socket with receive timestamps.
func TestRelayWithTimestamps_Slow(t *testing.T) {
	l := newLab(t)
	if out, err := sandbox.Output("tc", "-n", l.b.ns, "qdisc", "add", "dev", "eth0", "root", "fq"); err != nil {
		t.Skipf("the kernel lacks sch_fq; make test-vm runs this test: %s %v", out, err)
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMP, 1); err != nil {
		t.Fatal(err)
	}
	l.b.stop()
	l.b.start()
	l.b.sync(l.snap, true)
	client := l.c.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	for _, n := range l.nodes() {
		n.stop()
	}
	l.deliverTo(l.b)
	for _, server := range serverAddr { // across a veth, TCP keeps its departure time and gets no timestamp
		udp := newFlow(t, client.ns, l.server, server)
		udp.reply([]byte("reply"), udp.request([]byte("request")))
	}
}

// TestHandover_Slow checks that the previous holder releases the ports of the connections that have moved.
func TestHandover_Slow(t *testing.T) { testHandover(t, false) }

// TestHandoverAcrossRestart is the same for an upgrade, in which the address moves while the holder has no agent.
// It skips the handover's time, which TestHandoverAfterRestart checks.
func TestHandoverAcrossRestart(t *testing.T) { testHandover(t, true) }

// shortenHandovers ends each running handover at the next reply.
func (n *node) shortenHandovers() {
	for _, s := range n.session.stacks {
		s.prober.mu.Lock()
		for _, t := range s.prober.targets {
			t.remaining = min(t.remaining, 1)
		}
		s.prober.mu.Unlock()
	}
}

func testHandover(t *testing.T, restart bool) {
	l := newLab(t)
	l.c.addPod(via(first))
	l.a.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	all := l.openConnections()
	translated := func() string {
		return sandbox.In(t, l.a.ns, "sh", "-c", fmt.Sprintf("conntrack -L -q %s; conntrack -L -f ipv6 -q %s", first[ipv4], first[ipv6]))
	}
	if entries := translated(); strings.Count(entries, "ESTABLISHED") != len(all) {
		t.Fatalf("the active holder has these entries:\n%s", entries)
	}
	if restart {
		l.a.stop()
	}
	l.deliverTo(l.b)
	if restart {
		l.a.start()
		l.a.sync(l.snap, true)
	}
	l.awaitHolder(l.b, l.nodes()...)
	if restart {
		l.a.shortenHandovers()
	}
	wait.Until(t, "the previous holder has no entries", func() bool { return !strings.Contains(translated(), "ESTABLISHED") })
	for _, c := range all {
		c.exchange(t, 1000)
	}
}

// TestHolderWithoutRoute_Slow checks that a holder without a route to its address is the active one.
func TestHolderWithoutRoute_Slow(t *testing.T) {
	l := newLab(t)
	p := l.b.addPod(via(first))
	l.awaitHolder(l.a, l.b)
	l.deliverTo(l.b)
	for _, f := range families {
		ip(t, l.b.ns, "route add %s via %s; route delete %s", subnet(serverAddr[f]), numbered(0, 2, 1)[f], f.everything())
	}
	l.awaitHolder(l.b, l.b)
	p.wantSource(serverAddr, first)
}
