package kerneltest

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/offload"
	"github.com/causeway-net/causeway/felix/features/offload/fastpath"
	"github.com/causeway-net/causeway/felix/felixtest"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

var offloadedCuts = flag.Int("kernel-offloaded", 30, "how many offloaded connections the changes of a random differential test must forbid")

const (
	connectionsPerCluster = 100
	stepsPerCluster       = 4
	maxChangesPerStep     = 30
	maxClusters           = 1000
)

// HasFlowtable reports whether a test can expect a flowtable: always in the machine of `make test-vm`, and elsewhere if
// the kernel accepts one.
func HasFlowtable() bool {
	const probe = "add table inet probe; add flowtable inet probe f { hook ingress priority 0; }; " +
		"add chain inet probe c { type filter hook forward priority 0; }; add rule inet probe c flow add @f"
	cmd := exec.Command("nft", probe)
	sandbox.Isolate(cmd)
	return os.Getenv("CAUSEWAY_TEST_VM") != "" || cmd.Run() == nil
}

// DifferentialOffload is Differential for established connections, with the flowtable on. It opens connections that
// the golden model allows, waits until the kernel has offloaded them, and changes the cluster. The packets of both
// directions must then follow the model, and a connection that stays allowed must lose none.
func DifferentialOffload(t *testing.T, start func(*testing.T, *Lab) Backend) {
	if !HasFlowtable() {
		t.Skip("this kernel has no flowtable; run make test-vm")
	}
	differentialOffload(t, start, offload.Off)
}

// DifferentialEBPF is DifferentialOffload with the eBPF path.
func DifferentialEBPF(t *testing.T, start func(*testing.T, *Lab) Backend) {
	if err := fastpath.Check(); err != nil {
		t.Skipf("%v; run make test-vm", err)
	}
	differentialOffload(t, start, offload.PreferEBPF)
}

func differentialOffload(t *testing.T, start func(*testing.T, *Lab) Backend, mode offload.Mode) {
	first := *seed
	var total offloadCounts
	n := uint64(0)
	for ; total.cut < *offloadedCuts && n < maxClusters && !t.Failed(); n++ {
		t.Run(fmt.Sprintf("seed=%d", first+n), func(t *testing.T) {
			l := New(t, RandomConfig())
			newOffloadRun(t, l, start(t, l), first+n, &total, mode).run()
		})
	}
	t.Logf("seed %d: %d packets in %d clusters; of the offloaded connections, changes forbade %d and kept %d", first, total.packets, n, total.cut, total.kept)
}

type offloadCounts struct{ packets, cut, kept int }

// connection is a UDP connection with the model's verdict on each direction.
type connection struct {
	packets   [2]trace.Packet // original and reply
	want      [2]bool
	offloaded bool
}

type offloadPath interface {
	offload.Path
	features.Configured
	features.PerPod
	features.Reporter
}

// offloadRun is one random cluster on a host with a backend, the connection check and the offload.
type offloadRun struct {
	*testing.T
	lab       *Lab
	backend   Backend
	generator *felixtest.Generator
	trial     *felixtest.Trial
	total     *offloadCounts

	flows       *conntrack.Table
	judge       *conntrack.Judge
	cutter      *conntrack.Cutter
	offload     offloadPath
	ebpf        bool
	bypassed    sync.Map // has the ends of the connections whose packets the eBPF path has reported
	endpoints   atomic.Pointer[[]policy.Endpoint]
	connections []*connection
}

// Endpoints implements members.Policy.
func (r *offloadRun) Endpoints() []policy.Endpoint { return *r.endpoints.Load() }

// Limits implements members.Policy.
func (r *offloadRun) Limits() (map[string]model.Limits, bool) { return nil, r.endpoints.Load() != nil }

func newOffloadRun(t *testing.T, l *Lab, b Backend, seed uint64, total *offloadCounts, mode offload.Mode) *offloadRun {
	r := &offloadRun{T: t, lab: l, backend: b, generator: felixtest.NewGenerator(seed), trial: felixtest.NewTrial(), total: total}
	marks, err := policy.NewMarks(policy.DefaultMarkMask)
	Must(t, err)
	log := slog.New(slog.DiscardHandler)
	r.flows = conntrack.NewTableIn(l.Within)
	r.judge = conntrack.NewJudge(r.flows.Route)
	r.ebpf = mode == offload.PreferEBPF
	r.offload = offload.New(offload.Config{
		Env: features.Env{Log: log, Namespace: l.Within}, Mode: mode, Policy: r, Forbidden: marks.Forbidden,
		Bypassed: func(b conntrack.Bypass) { r.bypassed.Store([2]netip.AddrPort{b.Source, b.Destination}, true) },
	}).(offloadPath)
	r.offload.Set(&model.Snapshot{Felix: model.Felix{FlowOffload: true, FlowOffloadLinks: "^eth"}})
	r.cutter, err = conntrack.New(conntrack.Config{Log: log, Bit: marks.Forbidden, Verdict: r.judge.Verdict, Kernel: r.flows, Marked: r.offload.Flush})
	Must(t, err)
	var running sync.WaitGroup
	running.Go(func() {
		if err := task.Run(t.Context(), log, r.offload, r.cutter); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(running.Wait)
	return r
}

func (r *offloadRun) run() {
	for _, c := range r.generator.Start() {
		Must(r, r.trial.Change(c))
	}
	r.apply()
	r.backend.InSync()
	r.cutter.InSync()
	r.apply()
	r.open()
	for range stepsPerCluster {
		r.awaitOffload()
		for range maxChangesPerStep {
			Must(r, r.trial.Change(r.generator.Next()))
			if slices.ContainsFunc(r.connections, func(c *connection) bool { return c.offloaded && !r.trial.World.Verdict(c.packets[0]).Allowed }) {
				break
			}
		}
		r.apply()
		r.check()
	}
}

// apply programs the engine's changes in the order of felix/policy/enforce.
func (r *offloadRun) apply() {
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Minute)
	defer cancel()
	d := r.trial.Engine.Flush()
	endpoints := r.trial.Engine.Endpoints()
	r.endpoints.Store(&endpoints)
	r.offload.PodsChanged()
	r.backend.Apply(d)
	Must(r, r.lab.SetRoutes(routes(r.trial.World)), r.backend.Wait(ctx))
	concern, err := r.judge.Apply(d)
	Must(r, err)
	concern.Poke(r.cutter)
}

// routed reports whether both directions of the connection still use their links, and are tracked.
func (r *offloadRun) routed(c *connection) bool {
	for _, p := range c.packets {
		if p.In == "" || !r.lab.Possible(p) || !r.trial.World.Possible(p) || r.trial.World.Verdict(p).Untracked {
			return false
		}
	}
	return true
}

// verdicts returns which directions must pass. A reply meets only the stages that precede conntrack.
func (r *offloadRun) verdicts(c *connection) [2]bool {
	allowed, reply := r.trial.World.Verdict(c.packets[0]).Allowed, r.trial.World.Verdict(c.packets[1])
	return [2]bool{allowed, allowed && (reply.Allowed || reply.At != trace.SourceCheck && reply.At != trace.UntrackedIngress)}
}

// open picks connections of pods that the model allows.
func (r *offloadRun) open() {
	seen := map[flow]bool{}
	for tries := 0; len(r.connections) < connectionsPerCluster && tries < 40*connectionsPerCluster; tries++ {
		p := r.generator.Packet()
		p = trace.Packet{Src: p.Src, Dst: p.Dst, SrcPort: p.SrcPort, DstPort: p.DstPort, Protocol: model.ProtocolUDP}
		p.In, _ = r.lab.Out(p.Src)
		p.Out, _ = r.lab.Out(p.Dst)
		reply := trace.Packet{Src: p.Dst, Dst: p.Src, SrcPort: p.DstPort, DstPort: p.SrcPort, Protocol: p.Protocol, In: p.Out, Out: p.In}
		c := &connection{packets: [2]trace.Packet{p, reply}}
		if seen[flowOf(p)] || pods(p) == 0 || !r.routed(c) {
			continue
		}
		if c.want = r.verdicts(c); c.want == [2]bool{true, true} {
			seen[flowOf(p)], seen[flowOf(reply)] = true, true
			r.connections = append(r.connections, c)
		}
	}
}

// pods counts the ends of a packet that are local pods.
func pods(p trace.Packet) (n int) {
	for _, link := range []string{p.In, p.Out} {
		if strings.HasPrefix(link, trace.WorkloadPrefix) {
			n++
		}
	}
	return n
}

// exchange sends one packet in each direction of each connection, and returns the packets that contradict the model.
func (r *offloadRun) exchange(connections []*connection) (wrong []string) {
	for direction := range 2 {
		var packets []trace.Packet
		var want []bool
		for _, c := range connections {
			packets, want = append(packets, c.packets[direction]), append(want, c.want[direction])
		}
		arrived, err := r.lab.sendAll(packets)
		Must(r, err)
		r.total.packets += len(packets)
		for i, p := range packets {
			if arrived[i] != want[i] {
				wrong = append(wrong, fmt.Sprintf("%s (direction %d): arrived %v", p, direction, arrived[i]))
			}
		}
	}
	return wrong
}

// mustExchange fails the test if a packet contradicts the model.
func (r *offloadRun) mustExchange(connections []*connection) {
	r.Helper()
	if wrong := r.exchange(connections); len(wrong) > 0 {
		r.Fatal(strings.Join(wrong, "\n"))
	}
}

var offloadWait = sandbox.Wait{Interval: 200 * time.Millisecond}

// awaitOffload sends packets until the kernel has offloaded exactly the eligible connections.
func (r *offloadRun) awaitOffload() {
	hosts := slices.DeleteFunc(slices.Clone(r.Endpoints()), func(ep policy.Endpoint) bool { return ep.ID.Kind != model.EndpointHost })
	untracked := frame.FeaturesOf(hosts).Untracked
	r.bypassed.Clear()
	offloadWait.Eventually(r, func() string {
		r.mustExchange(r.connections)
		if r.ebpf {
			r.makeBusy()
		}
		offloaded := map[[2]netip.AddrPort]bool{}
		Must(r, r.flows.Flows(r.Context(), nil, func(f *conntrack.Flow) { offloaded[[2]netip.AddrPort{f.Source, f.Destination}] = f.Offloaded }))
		for ends := range r.bypassed.Range {
			offloaded[ends.([2]netip.AddrPort)] = true
		}
		for _, c := range r.connections {
			p := c.packets[0]
			c.offloaded = offloaded[[2]netip.AddrPort{netip.AddrPortFrom(p.Src, p.SrcPort), netip.AddrPortFrom(p.Dst, p.DstPort)}]
			want := c.want[0] && p.DstPort != 53 && (pods(p) == 2 || !untracked)
			if c.offloaded != want {
				r.bypassed.Delete([2]netip.AddrPort{netip.AddrPortFrom(p.Src, p.SrcPort), netip.AddrPortFrom(p.Dst, p.DstPort)}) // it may be a late report
				var st status.Status
				r.offload.AddStatus(&st, false)
				return fmt.Sprintf("%s: offloaded %v; status %+v", p, c.offloaded, st.FlowOffload)
			}
		}
		return ""
	})
}

// makeBusy sends enough packets for the admission to the eBPF path.
func (r *offloadRun) makeBusy() {
	for some := range slices.Chunk(r.connections, 10) {
		for range 70 {
			r.mustExchange(some)
		}
	}
}

// check waits until the connections whose verdict changed follow the model. The others must follow it all the time.
func (r *offloadRun) check() {
	r.connections = slices.DeleteFunc(r.connections, func(c *connection) bool { return !r.routed(c) })
	var changed, unchanged []*connection
	for _, c := range r.connections {
		before := c.want
		if c.want = r.verdicts(c); c.want == before {
			unchanged = append(unchanged, c)
		} else {
			changed = append(changed, c)
		}
		switch {
		case c.offloaded && c.want[0]:
			r.total.kept++
		case c.offloaded:
			r.total.cut++
		}
	}
	offloadWait.Eventually(r, func() string {
		r.mustExchange(unchanged)
		return strings.Join(r.exchange(changed), "\n")
	})
}
