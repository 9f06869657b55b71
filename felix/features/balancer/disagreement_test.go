package balancer

import (
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// changeSnapshot gives the nodes a changed copy of the snapshot.
func (l *lab) changeSnapshot(nodes []*node, change func(*model.Snapshot)) {
	snap := *l.snap
	snap.Nodes = slices.Clone(snap.Nodes)
	change(&snap)
	l.snap = &snap
	for _, n := range nodes {
		n.Set(l.snap)
	}
}

// TestChangedAddress_Slow moves n1 from the end of a search to its start, while the other agents are down. With WireGuard
// the tunnel ends at another address than the node's, so their packets still reach n1.
func TestChangedAddress_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "u", "r", ""})
	n := l.nodes[1]
	setAddress := func(snap *model.Snapshot, subnet int) {
		addr := numbered(0, subnet, 2)
		snap.Nodes[1].IPv4 = hostPrefix(addr[ipv4])
		snap.Nodes[1].IPv6 = hostPrefix(addr[ipv6])
	}
	for f, addr := range numbered(0, 8, 2) {
		l.sh(n.ns, "ip addr add %s dev lo", addr)
		l.sh(l.router, "ip route add %s via %s", addr, n.addr[f])
	}
	l.changeSnapshot(l.nodes, func(snap *model.Snapshot) {
		setAddress(snap, 8)
		for _, f := range families {
			snap.Felix.WireGuard.Devices[f].Enabled = true
			for i, peer := range l.nodes {
				snap.Nodes[i].WireGuard[f].Addr = peer.addr[f]
			}
		}
	})
	l.settle()
	l.open(1, "udp")

	for _, i := range []int{0, 2, 3} {
		l.nodes[i].stop()
	}
	l.changeSnapshot(l.nodes[1:2], func(snap *model.Snapshot) { setAddress(snap, 1) })
	wait.Succeeds(t, n.applied)
	for _, from := range clientAddr(1) {
		received, dropped := l.count("received"), l.count("not-node")
		_, _ = l.dial("udp", from, silenceTimeout)
		if visits := l.count("received") - received; visits > 1 {
			t.Fatalf("one packet from %s has visited n1 %d times", from, visits)
		}
		wait.Until(t, "the end of the search", func() bool { return l.count("not-node") > dropped })
	}

	for _, i := range []int{0, 2, 3} {
		l.nodes[i].run()
	}
	l.settle()
	l.open(5, "udp")
}
