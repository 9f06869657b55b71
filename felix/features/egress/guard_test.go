package egress

import (
	"net"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestFlushedRuleset flushes the rules of a node without an agent. Only the steered pods lose the outside.
func TestFlushedRuleset(t *testing.T) {
	l := newLab(t)
	steered, unknown, plain, neighbour := l.c.addPod(via(first)), l.c.newPod(), l.c.addPod(nil), l.a.addPod(nil)
	unknown.attach()
	l.awaitHolder(l.a, l.nodes()...)
	l.c.stop()
	run(t, l.c.ns, "flush ruleset", "nft", "-f", "-")
	for _, f := range families {
		udp := newFlow(t, plain.ns, l.server, serverAddr[f])
		for _, p := range []*testPod{steered, unknown} {
			// This resolves the pod's gateway, so that the next datagram does not wait for it.
			connect(t, p.ns, neighbour.ns, neighbour.Addresses[f]).exchange(t, 1)
			flow{t, dialUDP(t, p.ns, udp.server.LocalAddr().(*net.UDPAddr).AddrPort()), udp.server}.send()
		}
		if from := udp.request([]byte("not steered")); from.Addr() != plain.Addresses[f] {
			t.Errorf("a pod without a gateway has the source %s", from)
		}
		wantNothing(t, udp.server, "not steered")
	}
	l.c.start()
	l.c.sync(l.snap, true)
	steered.wantSource(serverAddr, first)
}

// TestSourceValidMark checks that only a node with a steered pod and with rp_filter gets the sysctl.
func TestSourceValidMark(t *testing.T) {
	l := newLab(t)
	l.b.stop()
	sandbox.In(t, l.b.ns, "sh", "-ec", "for f in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$f; done")
	l.b.start()
	l.b.sync(l.snap, true)
	l.a.addPod(nil)
	l.b.addPod(via(first))
	l.c.addPod(via(first))
	value := func(n *node) string {
		return strings.TrimSpace(sandbox.In(t, n.ns, "cat", "/proc/sys/net/ipv4/conf/all/src_valid_mark"))
	}
	if got := value(l.a) + value(l.b) + value(l.c); got != "001" {
		t.Errorf("src_valid_mark of a, b and c: %s, want 001", got)
	}
	sysctls(t, l.b.ns, "ipv4/conf/eth0/rp_filter=2")
	l.b.loop.PokeResync()
	wait.Until(t, "the resync sets src_valid_mark", func() bool { return value(l.b) == "1" })
}

// TestPodsOutsidePools_Slow checks the reverse paths of pods with addresses outside the pools, with and without src_valid_mark.
func TestPodsOutsidePools_Slow(t *testing.T) {
	l := newLab(t)
	l.b.stop()
	sandbox.In(t, l.b.ns, "sh", "-ec", "for f in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$f; done")
	l.b.start()
	l.b.sync(l.snap, true)
	pods := [][2]*testPod{{l.b.addPod(via(first)), l.b.addPod(nil)}, {l.c.addPod(via(first)), l.c.addPod(nil)}}
	snap := *l.snap
	snap.Pools = []model.Pool{snap.Pools[1], snap.Pools[3]} // those of the egress addresses
	for _, p := range pods {
		steered, plain := p[0], p[1]
		steered.node.sync(&snap, false)
		steered.wantSource(serverAddr, first)
		connect(t, plain.ns, steered.ns, steered.Addresses[ipv4]).exchange(t, 1)
	}
}

func TestGuardsFollowThePriority(t *testing.T) {
	l := newLab(t)
	l.c.addPod(via(first))
	snap := *l.snap
	snap.Felix.Egress.RulePriority = 50
	if l.c.sync(&snap, false); strings.Contains(l.c.kernel(), "100:\t") || strings.Count(l.c.kernel(), "lookup 7200") != 2 {
		t.Errorf("want all rules at priority 50:\n%s", sandbox.In(t, l.c.ns, "sh", "-c", "ip rule; ip -6 rule"))
	}
}

// TestInheritedGuard starts an agent without the pods' selections after a flush. Connections to a guarded pod must work (I4).
func TestInheritedGuard(t *testing.T) {
	l := newLab(t)
	p := l.c.addPod(via(first))
	l.c.stop()
	run(t, l.c.ns, "flush ruleset", "nft", "-f", "-")
	l.c.start()
	l.c.sync(l.snap, false)
	for _, f := range families {
		connect(t, l.server, p.ns, p.Addresses[f]).exchange(t, 1)
		l.c.drops("unknown-pod", newFlow(t, p.ns, l.server, serverAddr[f]).send)
	}
}

// TestRemovedGuardNeedsNoResync checks that the removal of a pod costs no full read of the kernel (I8).
func TestRemovedGuardNeedsNoResync(t *testing.T) {
	l := newLab(t)
	stays, leaves := l.c.addPod(via(first)), l.c.addPod(via(first))
	l.c.Detach(leaves.Endpoint)
	l.c.settle()
	if kernel := l.c.kernel(); strings.Contains(kernel, leaves.HostInterface) || strings.Count(kernel, "iif "+stays.HostInterface) != 2 {
		t.Errorf("want only the guards of %s:\n%s", stays.HostInterface, sandbox.In(t, l.c.ns, "sh", "-c", "ip rule; ip -6 rule"))
	}
	for link, want := range map[string]bool{stays.HostInterface: true, leaves.HostInterface: false, "": true} {
		if got := l.c.session.concerns(drift.Change{Kind: drift.Rule, Deleted: true, Table: tableBase, Link: link}); got != want {
			t.Errorf("a deleted rule for the link %q starts a resync: %t, want %t", link, got, want)
		}
	}
}
