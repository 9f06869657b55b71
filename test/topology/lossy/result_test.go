package lossy

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/operator"
)

var pairedTrials = flag.Int("trials", 40, "number of trials that compare the modes report and leave")

const (
	trialSeconds = 70
	// attemptSeconds is the time for which leaving may do harm (I10).
	attemptSeconds = 15
	// One pair needs up to 0.7 cores during a fault. A third pair can saturate 2 cores.
	pairsOfLabs = 2
)

// pairedTrial has one or two faults. The second begins after delay, often when the node has left already.
type pairedTrial struct {
	faults []damage
	delay  int
}

func (p pairedTrial) String() string {
	if len(p.faults) == 1 {
		return p.faults[0].String()
	}
	return fmt.Sprintf("%s; after %d s %s", p.faults[0], p.delay, p.faults[1])
}

// drawTrial gives each kind of fault two trials alone. The other trials begin with a fault that invites leaving.
func drawTrial(random *rand.Rand, number int) pairedTrial {
	if number < 2*damageKinds {
		return pairedTrial{faults: []damage{drawDamage(random, number, random.IntN(2))}}
	}
	first := drawDamage(random, pick(random, 0, 0, 0, 1, 2, 4), 0)
	return pairedTrial{[]damage{first, drawDamage(random, number, 1)}, pick(random, 0, 5, 30, 35)}
}

// TestLongRandomNeverWorse runs each trial in two equal fabrics at the same time, and compares the pods' loss (I10).
// It runs alone. On a busy machine the streams catch up in bursts, which overflow the queues of the two fabrics unequally.
func TestLongRandomNeverWorse(t *testing.T) {
	random := rand.New(rand.NewPCG(*seed, 1))
	shares := map[int][]pairedTrial{}
	for i := range *pairedTrials {
		if trial := drawTrial(random, i); regexp.MustCompile(*only).MatchString(trial.String()) {
			shares[i%pairsOfLabs] = append(shares[i%pairsOfLabs], trial)
		}
	}
	// These subtests take longest, so they do not wait for the limit of -parallel.
	var running sync.WaitGroup
	for number, share := range shares {
		running.Go(func() { t.Run(fmt.Sprint("labs", number), func(t *testing.T) { runTrials(t, number, share) }) })
	}
	running.Wait()
}

func runTrials(t *testing.T, number int, trials []pairedTrial) {
	var twins [2]*twin
	for i, mode := range []string{"report", "leave"} {
		twins[i] = &twin{bed: up(t, Options{DefaultHash: true, HashSeed: uint16(number)}), mode: mode}
		twins[i].connect()
	}
	for _, trial := range trials {
		trial.run(t, twins)
	}
}

// twin is one of the two fabrics. Each pod of n1 has a flow of each family to a pod on each other node.
type twin struct {
	*bed
	mode   string
	prober traffic.Prober
	probes []*traffic.Probe
}

func (b *bed) splitPods() (local, remote []*lab.Pod) {
	return b.Node("n1").Pods(), b.Pods[1:]
}

func (w *twin) connect() {
	t := w.t
	w.AddPods(t, 1)
	w.PodsTalk(t, time.Minute)
	for i := range 7 {
		_, err := w.Node("n1").AddPod(t.Context(), fmt.Sprint("client", i), lab.PodOptions{})
		kerneltest.Must(t, err)
	}
	w.prober.Tick = 50 * time.Millisecond
	local, remote := w.splitPods()
	// Random flow labels would give the IPv6 flows of the two fabrics different paths.
	for _, p := range slices.Concat(local, remote) {
		_, err := p.Exec(t.Context(), "sysctl", "-w", "net.ipv6.auto_flowlabels=0")
		kerneltest.Must(t, err)
	}
	for _, to := range remote {
		kerneltest.Must(t, w.prober.ServeUDP(t.Context(), traffic.Server{At: to, Port: podPort}))
		for _, from := range local {
			for _, v6 := range []bool{false, true} {
				w.probes = append(w.probes, &traffic.Probe{
					Mode: traffic.UDPFlow, From: from, To: to.Name, Target: netip.AddrPortFrom(to.Address(v6), podPort),
					SourcePort: uint16(20000 + len(w.probes)), Interval: 310 * time.Millisecond,
				})
			}
		}
	}
	kerneltest.Must(t, w.prober.Start(t.Context(), w.probes...))
}

// reset ends the faults' counts and the back-off of the previous trial.
func (w *twin) reset() {
	w.manifests.Write(w.t, "bgp.yaml", BGPConfiguration(""))
	eachSecond.Until(w.t, "the probes have ended", func() bool {
		return !slices.ContainsFunc(w.Agents(), func(n *lab.Node) bool { return operator.Status(w.t, n).Links != nil })
	})
	w.manifests.Write(w.t, "bgp.yaml", BGPConfiguration(w.mode))
}

func (w *twin) faults() []status.LinkFault {
	st := operator.Status(w.t, w.Node("n1"))
	return st.LinkFaults()
}

// take returns the round trips of each second.
func (w *twin) take(began time.Time) (seconds [trialSeconds]status.ProbeCount) {
	end := began.Add(trialSeconds * time.Second)
	for _, probe := range w.probes {
		for _, packet := range probe.Take(end) {
			if packet.Sent.Before(began) {
				continue
			}
			second := &seconds[packet.Sent.Sub(began)/time.Second]
			second.Probes++
			if !packet.Answered {
				second.Lost++
			}
		}
	}
	return seconds
}

func (p pairedTrial) run(t *testing.T, twins [2]*twin) {
	for _, w := range twins {
		w.reset()
	}
	time.Sleep(8 * time.Second) // the routes return, and the probes begin
	began := time.Now()
	var stops []func()
	var history []string
	for second := range trialSeconds + 1 {
		for i, fault := range p.faults {
			if second == i*p.delay {
				stops = append(stops, fault.start(twins[0].bed), fault.start(twins[1].bed))
			}
		}
		left := slices.ContainsFunc(twins[1].faults(), func(f status.LinkFault) bool { return f.Left })
		if wasLeft := len(history)%2 == 1; left != wasLeft {
			history = append(history, fmt.Sprint(map[bool]string{true: "left ", false: "returned "}[left], second, " s"))
		}
		time.Sleep(time.Until(began.Add(time.Duration(second+1) * time.Second)))
	}
	for _, f := range twins[1].faults() {
		if !f.Left {
			history = append(history, fmt.Sprintf("%s: %s", f.ID(), f.NotLeft))
		}
		if !f.Left && f.NotLeft == "" {
			t.Errorf("%s: no reason for %s", p, f)
		}
	}
	report, leave := twins[0].take(began), twins[1].take(began)
	inTurn(stops...)()
	t.Logf("RESULT | %s | %s | %s | %s | %s | %s |", p, lossOf(report[:]), lossOf(leave[:]),
		lossOf(report[trialSeconds-10:]), lossOf(leave[trialSeconds-10:]), strings.Join(history, ", "))
	if !neverWorse(report[:], leave[:]) {
		t.Errorf("%s: the pods lose more with leave\nreport %v\nleave  %v", p, report, leave)
	}
}

func sum(seconds []status.ProbeCount) (total status.ProbeCount) {
	for _, c := range seconds {
		total.Add(c.Probes, c.Lost)
	}
	return total
}

func lossOf(seconds []status.ProbeCount) string { return status.Percent(sum(seconds).Loss()) }

// neverWorse reports whether one attempt covers all periods of 5 s in which leave loses noticeably more.
func neverWorse(report, leave []status.ProbeCount) bool {
	const period = 5
	for attempt := range len(report) {
		worse := false
		for at := 0; at+period <= len(report); at++ {
			outside := at+period <= attempt || at >= attempt+attemptSeconds
			r, l := sum(report[at:at+period]), sum(leave[at:at+period])
			noise := 4 * math.Sqrt((r.Loss()+l.Loss())/float64(max(l.Probes, 1)))
			worse = worse || outside && l.Loss() > 1.1*r.Loss()+noise
		}
		if !worse {
			return true
		}
	}
	return false
}

func TestNeverWorse(t *testing.T) {
	report := slices.Repeat([]status.ProbeCount{{Probes: 260, Lost: 3}}, trialSeconds)
	for harmful, want := range map[int]bool{0: true, attemptSeconds: true, attemptSeconds + 10: false} {
		leave := slices.Clone(report)
		for second := range harmful {
			leave[20+second].Lost = 60
		}
		if got := neverWorse(report, leave); got != want {
			t.Errorf("%d harmful seconds: got %t", harmful, got)
		}
	}
}

// TestLongFullLoad fills the ports of a healthy fabric with TCP. No node may leave an uplink.
func TestLongFullLoad(t *testing.T) {
	t.Parallel()
	for name, connections := range map[string]int{"one-download": 1, "all-ports": 12} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := up(t, Options{Mode: "leave", DefaultHash: connections == 1})
			b.AddPods(t, 1)
			b.PodsTalk(t, time.Minute)
			for _, d := range slices.Concat(Nodes[:2], ToRs[:2]) {
				for _, p := range d.Uplinks() {
					b.slow(p.Peer, 20)
				}
			}
			for i := range connections {
				b.transfer(b.Pods[2+i%4], b.Pods[i%2], uint16(podPort+i))
			}
			lost := 0
			eachSecond.Consistently(t, 150*time.Second, func() error {
				s := b.statuses()
				for _, u := range s["n1"].Uplinks {
					lost = max(lost, u.In.Lost)
				}
				return leftAre()(s)
			})
			t.Logf("an uplink lost up to %d probes in a window: %s", lost, asJSON(b.statuses()["n1"]))
			if lost == 0 {
				t.Error("the load has filled no port")
			}
		})
	}
}

// transfer sends through one TCP connection as fast as it can, until the test ends.
func (b *bed) transfer(from, to *lab.Pod, port uint16) {
	target := netip.AddrPortFrom(to.Address(false), port).String()
	var listener net.Listener
	var sender net.Conn
	kerneltest.Must(b.t, to.Do(func() (err error) {
		listener, err = net.Listen("tcp", target)
		return err
	}))
	defer listener.Close()
	kerneltest.Must(b.t, from.Do(func() (err error) {
		sender, err = net.Dial("tcp", target)
		return err
	}))
	receiver, err := listener.Accept()
	kerneltest.Must(b.t, err)
	context.AfterFunc(b.t.Context(), func() { _ = errors.Join(sender.Close(), receiver.Close()) })
	go func() { _, _ = io.Copy(io.Discard, receiver) }()
	go func() {
		for block := make([]byte, 1<<16); ; {
			if _, err := sender.Write(block); err != nil {
				return
			}
		}
	}()
}
