package lossy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	leaveGoal = 45 * time.Second
	cleanTime = 2 * time.Minute // after which a node first returns to an uplink
)

func TestLongLeave(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		direction  string
		percent    int
		unnumbered bool
		signal     syscall.Signal
	}{{out, 1, false, syscall.SIGTERM}, {in, 1, false, syscall.SIGKILL}, {both, 20, false, syscall.SIGTERM}, {in, 5, true, syscall.SIGTERM}} {
		t.Run(fmt.Sprint(c.direction, "-", c.percent), func(t *testing.T) {
			t.Parallel()
			b := up(t, Options{Mode: "leave", Unnumbered: c.unnumbered})
			b.leaveAndReturn(Fault{Kind: Uplink, Device: Nodes[0], Direction: c.direction, Percent: c.percent}, c.signal)
		})
	}
}

// leaveAndReturn takes a fault of n1/eth1. The agent restarts while the uplink is left.
func (b *bed) leaveAndReturn(f Fault, signal syscall.Signal) {
	t := b.t
	pods := b.connectPods()
	b.awaitIdle()
	tr := b.begin(f)
	b.await(tr, leftAre("n1/eth1"))
	t.Logf("left after %.0f s; %s", time.Since(tr.began).Seconds(), tr)
	b.keep(tr, 20*time.Second, leftAre("n1/eth1"))
	lost, last := pods.takeLosses(t)
	t.Logf("the pods lost %d packets, the last after %.0f s", lost, last.Sub(tr.began).Seconds())
	if lost == 0 || last.Sub(tr.began) > lab.Slow(leaveGoal) {
		t.Errorf("want a loss that ends within %s", lab.Slow(leaveGoal))
	}
	unused := func(when string) {
		if received, sent := b.podPackets(); received || sent {
			t.Errorf("%s the pods use the uplink: in %t, out %t", when, received, sent)
		}
	}
	b.countPodPackets()
	b.restart("n1", signal)
	b.await(tr, leftAre("n1/eth1"))
	unused("in the restart")
	b.keep(tr, cleanTime+20*time.Second, leftAre("n1/eth1"))
	unused("while it is lossy")
	if s := b.statuses(); !slices.ContainsFunc(s["n1"].Faults, func(f status.LinkFault) bool { return f.Left }) {
		t.Errorf("n1 reports no fault for the left uplink:%s", s)
	}

	b.clear(f)
	tr.cleared = time.Now()
	b.keep(tr, cleanTime/2, leftAre("n1/eth1"))
	b.await(tr, leftAre())
	t.Logf("returned %.0f s after the end of the loss", time.Since(tr.cleared).Seconds())
	eachSecond.Until(t, "the pods use the uplink in both directions", func() bool {
		received, sent := b.podPackets()
		return received && sent
	})
	b.await(tr, statuses.idle)
	if lost, last := pods.takeLosses(t); lost > 0 {
		sandbox.Interrupted(t, sandbox.PausedAt(last), "the pods lost %d more packets, the last at %s", lost, last)
	}
}

func TestLongLastUplink(t *testing.T) {
	t.Parallel()
	first := Fault{Kind: Uplink, Device: Nodes[0], Direction: both, Percent: 5}
	t.Run("other-is-down", func(t *testing.T) {
		t.Parallel()
		b := up(t, Options{Mode: "leave"})
		b.awaitIdle()
		kerneltest.Must(t, b.Node("n1").LinkDown("eth2"))
		b.inject(first)
		b.awaitOnlyUplink("n1/eth1", both)
	})
	t.Run("other-fails", func(t *testing.T) {
		t.Parallel()
		b := up(t, Options{Mode: "leave"})
		pods := b.connectPods()
		b.awaitIdle()
		b.await(b.begin(first), leftAre("n1/eth1"))
		kerneltest.Must(t, b.Node("n1").LinkDown("eth2"))
		pods.takeLosses(t)
		eachSecond.Until(t, "n1 has returned, and reports the fault with a reason", func() bool {
			return slices.ContainsFunc(b.statuses()["n1"].Faults, func(f status.LinkFault) bool { return strings.Contains(f.NotLeft, "no other uplink") })
		})
	})
	t.Run("other-loses", func(t *testing.T) {
		t.Parallel()
		b := up(t, Options{Mode: "leave"})
		pods := b.connectPods()
		b.awaitIdle()
		b.await(b.begin(first), leftAre("n1/eth1"))
		b.inject(Fault{Kind: Uplink, Device: Nodes[0], Port: 1, Direction: both, Percent: 5})
		eachSecond.Consistently(t, time.Minute, func() error {
			if s := b.statuses(); len(s.left()) > 1 {
				return fmt.Errorf("%v are left:%s", s.left(), s)
			}
			return nil
		})
		pods.takeLosses(t)
		t.Log(asJSON(b.statuses()["n1"].Faults))
	})
}

// TestLongOutagesStayLeft has an uplink that works four fifths of the time, and a peer's agent that restarts.
func TestLongOutagesStayLeft(t *testing.T) {
	t.Parallel()
	b := up(t, Options{Mode: "leave"})
	b.awaitIdle()
	defer b.outages(Nodes[0].Ports[0].Peer, 40*time.Millisecond, 160*time.Millisecond)()
	left := func() error { return leftAre("n1/eth1")(b.statuses()) }
	eachSecond.Succeeds(t, left)
	b.restart("n3", syscall.SIGKILL)
	b.manifests.Edit(t, "n1.yaml", "rack: rack1", "rack: rack1, repair: due")
	eachSecond.Consistently(t, cleanTime+20*time.Second, left)
}

func TestLongLimit(t *testing.T) {
	t.Parallel()
	b := up(t, Options{Mode: "leave"})
	b.manifests.Edit(t, "bgp.yaml", "leave", "leave\n    causeway-net.github.io/link-probes-max-left: \"2\"")
	b.awaitIdle()
	var faults []Fault
	for i, direction := range []string{out, in, out} {
		faults = append(faults, Fault{Kind: Uplink, Device: Nodes[2*i], Port: i % 2, Direction: direction, Percent: 10})
	}
	tr := b.begin(faults...)
	withinLimit := func(s statuses) error {
		if len(s.left()) > 2 {
			return fmt.Errorf("%v are left:%s", s.left(), s)
		}
		return nil
	}
	atLimit := func(s statuses) error {
		kerneltest.Must(t, withinLimit(s))
		for _, l := range s {
			if len(s.left()) == 2 && slices.ContainsFunc(l.Faults, func(f status.LinkFault) bool { return f.NotLeft != "" }) {
				return nil
			}
		}
		return fmt.Errorf("want two left uplinks, and a reason for the third:%s", s)
	}
	b.await(tr, atLimit)
	left := b.statuses().left()
	b.restart(left[0][:len("n1")], syscall.SIGKILL)
	b.keep(tr, leaveGoal, withinLimit)
	b.await(tr, leftAre(left...))
}

// left returns the sorted uplinks that the nodes avoid.
func (s statuses) left() (uplinks []string) {
	for node, l := range s {
		for _, u := range l.Uplinks {
			if !u.Left.IsZero() {
				uplinks = append(uplinks, node+"/"+u.Interface)
			}
		}
	}
	slices.Sort(uplinks)
	return uplinks
}

func leftAre(want ...string) func(statuses) error {
	return func(s statuses) error {
		if !slices.Equal(s.left(), want) {
			return fmt.Errorf("%v are left, want %v:%s", s.left(), want, s)
		}
		return nil
	}
}

const podPort = 9000

// podTraffic has UDP flows and TCP connections of both families, from a pod of n1 to a pod in each rack.
type podTraffic struct {
	prober traffic.Prober
	probes []*traffic.Probe
}

func (b *bed) connectPods() *podTraffic {
	t := b.t
	b.AddPods(t, 1)
	b.PodsTalk(t, time.Minute)
	p := &podTraffic{prober: traffic.Prober{Tick: 50 * time.Millisecond}}
	for _, to := range []*lab.Pod{b.Pods[1], b.Pods[2], b.Pods[4]} {
		kerneltest.Must(t, p.prober.ServeUDP(t.Context(), traffic.Server{At: to, Port: podPort}))
		kerneltest.Must(t, p.prober.ServeTCP(t.Context(), to, podPort))
		for i := range 12 {
			target := netip.AddrPortFrom(to.Address(i%2 == 0), podPort)
			p.probes = append(p.probes,
				&traffic.Probe{Mode: traffic.UDPFlow, From: b.Pods[0], To: to.Name, Target: target, Interval: 200 * time.Millisecond},
				&traffic.Probe{Mode: traffic.TCPFlow, From: b.Pods[0], To: to.Name, Target: target, Interval: time.Second})
		}
	}
	kerneltest.Must(t, p.prober.Start(t.Context(), p.probes...))
	return p
}

// takeLosses counts the lost round trips since its last call. A broken connection fails the test.
func (p *podTraffic) takeLosses(t *testing.T) (lost int, last time.Time) {
	t.Helper()
	end := time.Now()
	kerneltest.Must(t, traffic.AwaitReplies(t.Context(), p.probes...))
	p.prober.Settle(t.Context(), end, time.Second, p.probes...)
	for _, probe := range p.probes {
		for _, packet := range probe.Take(end) {
			if packet.Answered {
				continue
			}
			lost++
			if packet.Sent.After(last) {
				last = packet.Sent
			}
		}
	}
	return lost, last
}

// countPodPackets starts to count the pods' packets on n1/eth1, in its ToR.
func (b *bed) countPodPackets() {
	b.sh("tor1a", fmt.Sprintf(`nft 'table inet pods { counter received {}; counter sent {}; chain count { type filter hook forward priority 0;
		oifname %[1]s udp sport %[2]d counter name received; iifname %[1]s udp dport %[2]d counter name sent; }; }'`, Nodes[0].Ports[0].Peer.Name, podPort))
}

// podPackets reports whether n1 has received and sent such packets since the last call.
func (b *bed) podPackets() (received, sent bool) {
	counted := func(name string) bool {
		return !strings.Contains(b.sh("tor1a", "nft reset counter inet pods "+name), "packets 0 ")
	}
	return counted("received"), counted("sent")
}
