package balancer

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestRandomWalk(t *testing.T)      { walk(t, 3) }
func TestRandomWalk_Slow(t *testing.T) { walk(t, 8) }

// walk changes the states of endpoints at random. The nodes read each change one by one.
func walk(t *testing.T, steps int) {
	e := endpoints{"r", "u", "u", "u"}
	l := newLab(t, e)
	seed := sandbox.Seed()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	var busy, idle []*connection
	for range steps {
		busy = append(busy, l.open(10, "tcp", "udp")...)
		idle = append(idle, l.open(10, "tcp")...)
		for range 2 {
			e[random.IntN(nodeCount)] = []string{"r", "rr", "trrrr", "t", "u"}[random.IntN(5)]
		}
		e[random.IntN(nodeCount)] = "ur"
		for _, i := range random.Perm(nodeCount) {
			l.set(e, i)
			l.route(random.IntN(nodeCount))
			l.use(busy)
		}
		if random.IntN(2) == 0 {
			l.endWindows()
		}
	}
	l.endWindows()
	l.useEverywhere(slices.Concat(busy, idle))
}

// TestSearchOnce checks that only the first packet of a moved connection needs a search, and no packet of a new one.
func TestSearchOnce(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", ""})
	moved := l.open(20, "tcp", "udp")
	l.set(endpoints{"", "t", "r", "r"})
	l.use(moved)
	l.endWindows()
	before := l.count("searched")
	l.useEverywhere(append(moved, l.open(20, "tcp", "udp")...))
	if after := l.count("searched"); before < uint64(len(moved)) || after != before {
		t.Errorf("%d searches for %d moved connections, and then %d more", before, len(moved), after-before)
	}
	if entries := l.sh(l.nodes[0].ns, "cat /proc/net/nf_conntrack"); strings.Contains(entries, "dport=80") || strings.Contains(entries, "dport=7180") {
		t.Errorf("the node without endpoints tracks:\n%s", entries)
	}
}

// TestSearchEnds checks that a search after all windows visits each member once.
func TestSearchEnds(t *testing.T) {
	l := newLab(t, endpoints{"", "", "", "r"})
	idle := l.open(5, "tcp")
	l.set(endpoints{"r", "u", "u", "u"})
	l.endWindows()
	l.use(idle)
	wait.Eventually(t, func() string {
		searched, found := l.count("searched"), l.count("found")
		return when(searched == 0 || searched != found, "%d searches have found %d connections", searched, found)
	})
}

// TestStaleNode has an endpoint on a Node whose addresses now belong to a node of another name.
func TestStaleNode(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "r", ""})
	snap := *l.snap
	stale := snap.Nodes[1]
	stale.Name = "stale"
	snap.Nodes = append(slices.Clone(snap.Nodes), stale)
	for _, n := range l.nodes {
		service := n.service()
		for f := range families {
			udp := &service.Forwarding.Ports[1].Backends[f]
			udp.Nodes = append(slices.Clone(udp.Nodes), model.BackendNode{Name: stale.Name})
		}
		n.Set(&snap)
		n.SetService(serviceID, service)
		wait.Succeeds(t, n.applied)
	}
	l.open(5, "udp") // each search must end
}

// TestOutdatedMember ends each search on a node that has not read a rollout.
func TestOutdatedMember(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "", "u"})
	l.set(endpoints{"", "", "r", "u"}, 0, 1, 2)
	l.open(5, "udp")
}

// TestFlowBypassesOwner moves UDP flows that have arrived on their pod's node during the whole udpWindow.
func TestFlowBypassesOwner(t *testing.T) {
	l := newLab(t, endpoints{"r", "", "", ""})
	flows := l.open(20, "udp")
	l.set(endpoints{"t", "r", "r", ""})
	l.use(flows)
	l.endWindows()
	l.useEverywhere(flows)
}

func TestEqualShares(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "rrr", "rrrrrrrr"})
	const pods, mean = 12, 100
	counts := map[string]int{}
	for _, c := range l.open(pods*mean, "udp") {
		counts[c.pod]++
	}
	for pod, n := range counts {
		if len(counts) != 2*pods || n < mean/2 || n > mean*16/10 { // over five standard deviations
			t.Errorf("%s is one of %d pods and has %d flows, want about %d", pod, len(counts), n, mean)
		}
	}
}

func TestAffinity(t *testing.T) {
	l := newLab(t, endpoints{})
	l.forwarding.Affinity = time.Hour
	l.set(endpoints{"", "rr", "", ""})
	first := l.open(clientAddrs, "tcp", "udp")
	l.set(endpoints{"rr", "rrrr", "rr", "rr"})
	l.endWindows()
	for i := range l.nodes {
		l.route(i)
		l.use(first) // an idle UDP flow may move
		for k, c := range l.open(clientAddrs, "tcp", "udp") {
			if c.pod != first[k].pod {
				t.Fatalf("%s has moved from %s to %s", c.LocalAddr(), first[k].pod, c.pod)
			}
		}
	}
	l.set(endpoints{"rr", "tt", "rr", "rr"})
	if slices.ContainsFunc(l.open(clientAddrs, "tcp"), func(c *connection) bool { return c.on(l.nodes[1]) }) {
		t.Error("a client has kept its terminating pod")
	}
	l.useEverywhere(first)
}

// TestLostNode_Slow cuts off a node whose endpoints stay ready.
func TestLostNode_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "", "", "r"})
	moved := l.open(10, "tcp", "udp")
	l.set(endpoints{"", "r", "r", "r"})
	all := l.open(20, "tcp")
	onLost := func(c *connection) bool { return c.on(l.nodes[1]) }
	lost := all[slices.IndexFunc(all, onLost)]
	const cut = `nft 'add table inet cut; add chain inet cut c { type filter hook forward priority 0; }; add rule inet cut c oifname "n1" drop'`

	l.sh(l.router, cut)
	l.settle("n1")
	wait.Until(t, "n1 reports the others", func() bool { return len(l.nodes[1].Faults().Messages()) == 2 })
	l.nodes[1].stop() // its rules at the moment of its return must be right
	l.use(slices.Concat(moved, slices.DeleteFunc(slices.Clone(all), onLost), l.open(10, "tcp", "udp")))
	if warnings := l.nodes[0].Faults().Messages(); len(warnings) != 1 || !strings.Contains(warnings[0], "n1 does not reply") {
		t.Errorf("warnings: %q", warnings)
	}
	if err := lost.exchange(0, silenceTimeout); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("within resetDelay: %v", err)
	}
	l.sh(l.router, "nft delete table inet cut")
	l.route(1)
	l.use(moved)
	l.route(0)
	l.nodes[1].run()
	l.settle()
	l.use(all)

	l.set(endpoints{"", "", "r", "r"})
	l.use(all) // a pod that leaves the Service keeps its connections for a while
	l.endWindows()
	for _, n := range l.nodes { // the kernel has its own clock
		l.sh(n.ns, "nft flush map ip causeway-balancer locations; nft flush map ip6 causeway-balancer locations")
	}
	if err := lost.exchange(0, replyTimeout()); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection of a deleted endpoint: %v", err)
	}
}

// TestLostOnlyPeer_Slow checks that a node with traffic does not take the loss of all other members for its own isolation.
func TestLostOnlyPeer_Slow(t *testing.T) {
	l := newLab(t, endpoints{"r", "rrrrrrrr", "", ""})
	l.sh(l.router, "ip route add blackhole %s; ip route add blackhole %s", l.nodes[1].addr[ipv4], l.nodes[1].addr[ipv6])
	l.open(10, "tcp")
}

// TestLateOwner uses moved UDP flows while their owner misses probes.
func TestLateOwner(t *testing.T) {
	l := newLab(t, endpoints{"", "", "r", ""})
	flows := l.open(10, "udp")
	l.set(endpoints{"", "r", "t", ""})
	n := l.nodes[0]
	l.sh(l.router, "ip route add blackhole %s; ip route add blackhole %s", l.nodes[1].addr[ipv4], l.nodes[1].addr[ipv6])
	wait.Until(t, "n1 is no owner", func() bool {
		return !strings.Contains(l.sh(n.ns, "nft list ruleset"), `1::2 device "balance.cali" goto sent`)
	})
	wait.Until(t, "the same in IPv4", func() bool {
		return !strings.Contains(l.sh(n.ns, "nft list ruleset"), `1.2 device "balance.cali" goto sent`)
	})
	n.stop()
	l.use(flows)
}

// TestLostProbes_Slow checks that connections survive on a node that only ignores the probes.
func TestLostProbes_Slow(t *testing.T) {
	l := newLab(t, endpoints{"", "r", "r", ""})
	connections := l.open(20, "tcp")
	l.sh(l.nodes[1].ns, "sysctl -qw net.ipv4.icmp_echo_ignore_all=1 net.ipv6.icmp.echo_ignore_all=1")
	l.settle("n1")
	l.use(connections)
}
