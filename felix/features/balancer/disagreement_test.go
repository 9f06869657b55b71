package balancer

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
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

// TestSkippedMember_Slow uses moved UDP flows while n1 omits their member from searches, and their owner has not noticed
// that. A search would end without a result, and the owner would give each flow another pod.
func TestSkippedMember_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "", "r", ""})
	flows := l.open(10, "udp")
	l.set(endpoints{"r", "u", "t", ""})
	owner, skipping, member := l.nodes[0], l.nodes[1], l.nodes[2]
	l.use(flows)
	owner.stop()

	expired := owner.shortenLocations()
	l.use(flows)
	l.sh(member.ns, "sysctl -qw net.ipv4.icmp_echo_ignore_all=1 net.ipv6.icmp.echo_ignore_all=1")
	wait.Until(t, "n1 reports n2", func() bool { return slices.Contains(skipping.Status(false).Unreachable, member.name) })
	wait.Until(t, "the end of the locations' time", expired)
	l.use(flows)
}

// shortenLocations makes the node's locations expire in one second. expired reports whether that time has passed.
func (n *node) shortenLocations() (expired func() bool) {
	l := n.lab
	element := regexp.MustCompile(`(0x[0-9a-f]+) timeout \S+ expires \S+ : ([0-9a-f.:]+)`)
	for _, table := range []string{"ip causeway-balancer", "ip6 causeway-balancer"} {
		elements := element.FindAllStringSubmatch(l.sh(n.ns, "nft list map %s locations", table), -1)
		if len(elements) == 0 {
			l.t.Fatalf("the table %s has no locations", table)
		}
		script := "flush map " + table + " locations"
		for _, e := range elements {
			script += fmt.Sprintf("; add element %s locations { %s timeout 1s : %s }", table, e[1], e[2])
		}
		l.sh(n.ns, "nft '%s'", script)
	}
	l.sh(n.ns, "nft 'add table ip clock; add set ip clock s { type mark; flags timeout; elements = { 1 timeout 1s }; }'")
	return func() bool { return !strings.Contains(l.sh(n.ns, "nft list set ip clock s"), "elements") }
}
