package lossy

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

var (
	oldAgent      = flag.String("old-agent", "", "path of the binary causeway of release 0.5.0")
	previousAgent = flag.String("previous-agent", "", "path of the binary causeway of release 0.6.0")
)

const (
	window       = 35 * time.Second // exceeds the age of the probes in a diagnosis
	deadPathTime = 70 * time.Second // exceeds the time after which a dead path is reported
)

// lossyTrunk needs the counts of several nodes, and traceroute.
var lossyTrunk = Fault{Kind: Trunk, Device: ToRs[0], Port: 1, Direction: out, Percent: 10}

// TestLongSurroundings checks that a situation raises no alarm, and that a fault is still named afterwards.
func TestLongSurroundings(t *testing.T) {
	t.Parallel()
	for name, situation := range map[string]func(*bed){
		"host-policy":      (*bed).denyOnHosts,
		"wireguard":        (*bed).requireWireGuard,
		"old-agent":        (*bed).downgradeNode,
		"previous-agent":   (*bed).mixReleases,
		"blocked-port":     (*bed).blockPort,
		"starved-agent":    (*bed).starveAgent,
		"saturated-uplink": (*bed).saturateUplink,
		"strict-rp-filter": (*bed).filterReversePaths,
		"deleted-node":     (*bed).deleteNode,
		"new-address":      (*bed).readdressNode,
		"key-rotation":     (*bed).rotateKey,
		"maintenance":      (*bed).maintain,
		"smaller-mtu":      (*bed).lowerMTU,
		"unnumbered":       func(*bed) {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := up(t, Options{Mode: "report", Unnumbered: name == "unnumbered"})
			b.awaitIdle()
			situation(b)
			b.quiet(window)
			b.awaitIdle()
			b.awaitNamed(b.begin(lossyTrunk))
		})
	}
}

// quiet fails at any alarm within d.
func (b *bed) quiet(d time.Duration) {
	b.t.Helper()
	eachSecond.Consistently(b.t, d, func() error { return b.statuses().noAlarm() })
}

func (b *bed) denyOnHosts() {
	for _, n := range Nodes {
		b.manifests.Write(b.t, n.Name+"-host.yaml",
			fmt.Sprintf("{apiVersion: projectcalico.org/v3, kind: HostEndpoint, metadata: {name: %s}, spec: {node: %[1]s, interfaceName: '*'}}", n.Name))
	}
	eachSecond.Until(b.t, "n1 denies pings", func() bool { return operator.Ping(b.t.Context(), b.Node("tor1a"), Nodes[0].IPv4) != nil })
}

func (b *bed) requireWireGuard() {
	for _, n := range b.Agents() {
		kerneltest.Must(b.t, n.ProvideWireGuard(b.t.Context(), "wireguard.cali", "wg-v6.cali"))
	}
	b.manifests.Write(b.t, "felix.yaml", `{apiVersion: projectcalico.org/v3, kind: FelixConfiguration,
  metadata: {name: default, annotations: {causeway-net.github.io/wireguard-required: "true"}}, spec: {}}`)
	b.AddPods(b.t, 1)
	eachSecond.Until(b.t, "n1 encrypts", func() bool {
		return strings.Contains(b.sh("n1", fmt.Sprint("ip route get ", b.Pods[2].Address(false), " || true")), "wireguard.cali")
	})
	b.PodsTalk(b.t, time.Minute)
}

func (b *bed) downgradeNode() {
	b.absent = "n6"
	b.replaceAgent(b.absent, *oldAgent)
	b.quiet(deadPathTime - window)
	if s := b.statuses(); !slices.Equal(s["n1"].Silent, []string{b.absent}) {
		b.t.Errorf("n1 does not list the old agent as silent:%s", s)
	}
}

func (b *bed) replaceAgent(node, binary string) {
	if binary == "" {
		b.t.Skip("needs the binary of an older release, which `make test-links` provides")
	}
	kerneltest.Must(b.t, b.Node(node).Daemon("agent").Stop(b.t.Context()))
	kerneltest.Must(b.t, b.Node(node).NewDaemon("old-agent", binary, "agent").Start(b.t.Context()))
	b.WaitEstablished(b.t, time.Minute)
}

// mixReleases runs release 0.6.0 on half of the nodes. One of them must name its own uplink.
func (b *bed) mixReleases() {
	for _, node := range []string{"n2", "n4", "n6"} {
		b.replaceAgent(node, *previousAgent)
	}
	b.awaitIdle()
	tr := b.begin(Fault{Kind: Uplink, Device: Nodes[1], Direction: both, Percent: 5})
	b.awaitNamed(tr)
	b.end(tr)
}

func (b *bed) blockPort() {
	var stops []func()
	for _, tor := range ToRs[:2] {
		stops = append(stops, dropping("", "", tor, "udp dport 7181").start(b))
	}
	eachSecond.Until(b.t, "n1 names the port", func() bool {
		return strings.Contains(fmt.Sprint(operator.Status(b.t, b.Node("n1")).Warnings), "UDP port 7181")
	})
	inTurn(stops...)()
}

// starveAgent lets an agent run for 1 ms in each 100 ms, as a CPU limit does, and then pauses it twice. The caller
// still sees an alarm of that agent, because its counts last for a window.
func (b *bed) starveAgent() {
	pid, err := b.Node("n1").Daemon("agent").PID(b.t.Context())
	kerneltest.Must(b.t, err)
	paused := func(wait func()) {
		b.absent = "n1"
		kerneltest.Must(b.t, syscall.Kill(pid, syscall.SIGSTOP))
		defer func() { kerneltest.Must(b.t, syscall.Kill(pid, syscall.SIGCONT)) }()
		wait()
		b.absent = ""
	}
	for range 300 {
		paused(func() { time.Sleep(99 * time.Millisecond) })
		time.Sleep(time.Millisecond)
	}
	for _, d := range []time.Duration{4 * time.Second, 25 * time.Second} {
		b.quiet(10 * time.Second)
		paused(func() { b.quiet(d) })
	}
}

// saturateUplink overfills the queue of n1/eth1, first with tail drops and then with head drops. A head drop returns no
// error to the sender, as in fq_codel.
func (b *bed) saturateUplink() {
	b.sh("n1", "tc qdisc add dev eth1 root handle 1: tbf rate 8mbit burst 5000 limit 30000")
	for _, queue := range []string{"pfifo", "pfifo_head_drop"} {
		b.t.Log(queue)
		b.sh("n1", "tc qdisc replace dev eth1 parent 1:1 "+queue+" limit 20")
		s := scenario.Stream(b.t.Context(), b.t, traffic.Config{From: b.Node("n1"), To: b.Node("tor1a"), Target: Nodes[0].Ports[0].Peer.IPv4, Size: 1400, PPS: 750})
		b.quiet(window)
		if r := s.Stop(); r.Lost == 0 {
			b.t.Errorf("the uplink was not saturated: %s", r)
		}
	}
	b.sh("n1", "tc qdisc delete dev eth1 root")
}

func (b *bed) filterReversePaths() {
	for _, n := range Nodes {
		b.sh(n.Name, "sysctl -w net.ipv4.conf.all.rp_filter=1")
	}
}

// deleteNode switches a node off long before its Node is deleted, as an autoscaler does.
func (b *bed) deleteNode() {
	b.absent = "n6"
	operator.Silence(b.t.Context(), b.t, b.Node(b.absent), "prerouting", "output")
	kerneltest.Must(b.t, b.Node(b.absent).Kill(b.t.Context(), syscall.SIGKILL))
	b.quiet(deadPathTime)
	b.manifests.Remove(b.t, "n6.yaml")
	eachSecond.Until(b.t, "n1 lists no silent node", func() bool { return len(b.statuses()["n1"].Silent) == 0 })
}

// readdressNode gives n6 new addresses, and adds a stale Node with those of n5.
func (b *bed) readdressNode() {
	b.sh("n6", "ip address flush dev lo scope global; ip address add 10.0.3.99/32 dev lo; ip address add fd00:0:3::99/128 dev lo")
	b.manifests.Write(b.t, "n6.yaml", strings.ReplaceAll(b.manifests.Read(b.t, "n6.yaml"), "16/", "99/"))
	node, _, _ := strings.Cut(b.manifests.Read(b.t, "n5.yaml"), "---")
	b.manifests.Write(b.t, "stale.yaml", strings.ReplaceAll(node, "n5", "stale"))
	b.quiet(deadPathTime - window)
}

// rotateKey replaces the key, deletes it, and creates a third one.
func (b *bed) rotateKey() {
	b.manifests.Write(b.t, "key.yaml", Secret("second"))
	b.quiet(window)
	b.awaitIdle()
	b.manifests.Remove(b.t, "key.yaml")
	eachSecond.Until(b.t, "n1 names the missing Secret", func() bool { return strings.Contains(b.statuses()["n1"].Error, "causeway-announce") })
	b.manifests.Write(b.t, "key.yaml", Secret("third"))
}

// maintain drains and restarts a node, drains a ToR, and unplugs two links.
func (b *bed) maintain() {
	b.sh("n3", "causewayctl drain")
	b.restart("n3", syscall.SIGTERM)
	b.sh("tor3a", "vtysh -c configure -c 'router bgp' -c 'bgp graceful-shutdown'")
	b.sh("tor1b", "ip link set eth1 down; ip link set eth4 down")
	b.quiet(deadPathTime)
	b.sh("tor1b", "ip link set eth1 up; ip link set eth4 up")
	b.sh("tor3a", "vtysh -c configure -c 'router bgp' -c 'no bgp graceful-shutdown'")
	b.sh("n3", "causewayctl drain --undo")
}

// lowerMTU gives both ends of one node's uplinks a smaller MTU, which is a valid configuration.
func (b *bed) lowerMTU() {
	for _, p := range Nodes[5].Uplinks() {
		b.sh(p.Device.Name, "ip link set mtu 1400 dev "+p.Name)
		b.sh(p.Peer.Device.Name, "ip link set mtu 1400 dev "+p.Peer.Name)
	}
}

func TestLongUnusualFaults(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(*bed){
		"no-icmp":    (*bed).loseWithoutICMP,
		"trunk-mtu":  (*bed).mismatchMTU,
		"some-flows": (*bed).loseSomeFlows,
		"one-family": (*bed).loseIPv6,
		"black-hole": (*bed).loseAllInSpine,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := up(t, Options{Mode: "report"})
			b.awaitIdle()
			run(b)
		})
	}
}

// loseWithoutICMP accepts any report that includes the link, because its spine cannot be known.
func (b *bed) loseWithoutICMP() {
	for _, d := range slices.Concat(Spines, ToRs) {
		b.sh(d.Name, "nft 'table inet mute { chain out { type filter hook output priority 0; icmp type time-exceeded drop; icmpv6 type time-exceeded drop; }; }'")
	}
	tr := b.begin(lossyTrunk)
	b.watch(tr)
	if tr.results[0].best == unrelated {
		b.t.Error(tr)
	}
}

// mismatchMTU lowers the MTU at one end of a link. That end drops large packets silently, and returns ICMP errors
// for those in the other direction.
func (b *bed) mismatchMTU() {
	tr := newTrial([]Fault{{Kind: Trunk, Device: ToRs[2], Direction: both, Percent: 100, Above: 1400}}, b.t.Errorf)
	b.sh("spine1", "ip link set mtu 1400 dev "+ToRs[2].Ports[0].Peer.Name)
	b.awaitNamed(tr)
}

// dropOnUplink makes n1/eth1 lose a fifth of the received packets that match, which must be half of all packets.
func (b *bed) dropOnUplink(match string) *trial {
	b.sh("n1", "nft 'table netdev some { chain loss { type filter hook ingress device eth1 priority 0; "+match+" numgen random mod 5 0 drop; }; }'")
	return newTrial([]Fault{{Kind: Uplink, Device: Nodes[0], Direction: in, Percent: 10}}, b.t.Errorf)
}

// loseSomeFlows stands for a bad member of a link aggregation that the node cannot see.
func (b *bed) loseSomeFlows() { b.awaitNamed(b.dropOnUplink("symhash mod 2 0")) }

func (b *bed) loseIPv6() {
	b.await(b.dropOnUplink("meta protocol ip6"), func(s statuses) error {
		if !slices.ContainsFunc(s["n1"].Faults, func(f status.LinkFault) bool { return f.Family == "IPv6" }) {
			return fmt.Errorf("n1 reports no loss of IPv6:%s", s)
		}
		return nil
	})
}

// loseAllInSpine makes a spine forward nothing, while its sessions stay up.
func (b *bed) loseAllInSpine() {
	b.awaitNamed(b.begin(Fault{Kind: Spine, Device: Spines[0], Direction: both, Percent: 100}))
	eachSecond.Until(b.t, "n1 reports dead paths", func() bool { return len(b.statuses()["n1"].DeadPaths) > 0 })
	b.t.Log(b.statuses()["n1"].DeadPaths)
}

// TestLongOneSubnet has three nodes on a switch.
func TestLongOneSubnet(t *testing.T) {
	t.Parallel()
	b := newBed(t, scenario.Up(t, "one-subnet"))
	b.probeOneSubnet()
	b.inject(Fault{Kind: Uplink, Device: Nodes[0], Direction: in, Percent: 2})
	b.awaitOnlyUplink("n1/eth1", in)
}

func (b *bed) probeOneSubnet() {
	t := b.t
	b.manifests.Write(t, "key.yaml", Secret("first"))
	b.manifests.Edit(t, "bgp.yaml", "name: default", "name: default\n  annotations: {causeway-net.github.io/link-probes: leave}")
	b.awaitIdle()
}

// awaitOnlyUplink waits until n1 reports its only uplink. It must not leave it, and no other fault may follow.
func (b *bed) awaitOnlyUplink(place, direction string) {
	t := b.t
	eachSecond.Until(t, "n1 reports a fault", func() bool { return len(b.statuses()["n1"].Faults) > 0 })
	eachSecond.Consistently(t, window, func() error {
		s := b.statuses()
		for _, l := range s {
			if slices.ContainsFunc(l.Faults, func(f status.LinkFault) bool { return f.Place != place || f.Direction != direction }) {
				return fmt.Errorf("WRONG:%s", s)
			}
		}
		return leftAre()(s)
	})
	t.Log(asJSON(b.statuses()["n1"].Faults))
}
