package offload_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/offload/fastpath"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/routing/tunnel/ethtool"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

// ebpfNode is a node with three pods and the eBPF path. It has no resync, unless a test sets one.
type ebpfNode struct {
	*fastpath.Offload
	pods   openPods
	remote *host
	stop   func()

	mu       sync.Mutex
	bypassed map[uint16]conntrack.Bypass // the sums, by the server's port
}

func needEBPF(t *testing.T) {
	if err := fastpath.Check(); err != nil {
		t.Skipf("%v; run make test-vm", err)
	}
}

// startEBPF returns nil in the parent of the test's own process.
func startEBPF(t *testing.T, change ...func(*fastpath.Config)) *ebpfNode {
	needEBPF(t)
	if !sandbox.ReexecTest(t) {
		return nil
	}
	n := &ebpfNode{bypassed: map[uint16]conntrack.Bypass{}}
	n.pods, n.remote = newOpenNode(t)
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	cfg := fastpath.Config{Env: features.Env{Log: log, Resync: time.Hour}, Policy: n.pods, Bypassed: n.add}
	for _, f := range change {
		f(&cfg)
	}
	n.Offload = fastpath.New(cfg)
	n.Set(&model.Snapshot{})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- n.Run(ctx) }()
	n.stop = sync.OnceFunc(func() {
		cancel()
		must(t, <-done)
	})
	t.Cleanup(n.stop)
	wait.Eventually(t, func() string {
		if st := n.status(); st.Pods != len(n.pods) {
			return fmt.Sprintf("%+v", st)
		}
		return ""
	})
	return n
}

func (n *ebpfNode) add(b conntrack.Bypass) {
	n.mu.Lock()
	defer n.mu.Unlock()
	sum := n.bypassed[b.Destination.Port()]
	for i := range 2 {
		sum.Packets[i] += b.Packets[i]
		sum.Bytes[i] += b.Bytes[i]
	}
	n.bypassed[b.Destination.Port()] = sum
}

func (n *ebpfNode) status() *status.FlowOffload {
	var st status.Status
	n.AddStatus(&st, true)
	return st.FlowOffload
}

// burstRounds is the number of round trips of a burst. A few of its packets may renew leases.
const burstRounds = 40

// burst returns how many packets of each connection have traversed the forward hook. No message may be lost.
func burst(t *testing.T, conns []*conn) (out []uint64) {
	t.Helper()
	before := forwarded(t)
	for _, c := range conns {
		for range burstRounds {
			must(t, c.echo(8, sandbox.Slow(wait.Timeout)))
		}
	}
	after := forwarded(t)
	for _, c := range conns {
		port := fmt.Sprint(c.port)
		out = append(out, after[port]-before[port])
	}
	return out
}

// awaitLeases waits until both directions of the connections bypass the forward hook.
func awaitLeases(t *testing.T, conns ...*conn) {
	t.Helper()
	for _, c := range conns {
		sandbox.Wait{Timeout: wait.Timeout, Interval: 20 * time.Millisecond}.Eventually(t, func() string {
			if n := burst(t, []*conn{c})[0]; n > burstRounds/8 {
				burst(t, conns) // the others become busy meanwhile
				return fmt.Sprintf("%s: %d packets of %d round trips traversed the forward hook", c.name, n, burstRounds)
			}
			return ""
		})
	}
}

// awaitNoLeases waits until the connections take the normal path, and checks that they stay there although they are busy.
func awaitNoLeases(t *testing.T, conns ...*conn) {
	t.Helper()
	check := func() error {
		for i, n := range burst(t, conns) {
			if n < 2*burstRounds {
				return fmt.Errorf("%s: only %d packets of %d round trips traversed the forward hook", conns[i].name, n, burstRounds)
			}
		}
		return nil
	}
	// A notification of the kernel suspends all leases for two ticks, and a whole check can fit into them.
	// The leases then resume until the agent has handled the change.
	const suspension = 30 * time.Millisecond // more than two ticks at 100 Hz
	wait.Succeeds(t, func() error {
		if err := check(); err != nil {
			return err
		}
		time.Sleep(suspension)
		return check()
	})
	wait.Consistently(t, 1500*time.Millisecond, check)
}

// echoAll sends one message on each connection. A lost datagram fails the test.
func echoAll(t *testing.T, size int, conns ...*conn) {
	t.Helper()
	for _, c := range conns {
		must(t, c.echo(size, sandbox.Slow(10*time.Second)))
	}
}

// checksumInSoftware makes a link complete the checksums, so that the receiver verifies them.
func checksumInSoftware(t *testing.T, ns, link string) {
	must(t, sandbox.Do(ns, func() error {
		tool, err := ethtool.Open()
		if err != nil {
			return err
		}
		defer tool.Close()
		return tool.SetChecksum(link, false)
	}))
}

func linkIndex(t *testing.T, name string) int {
	l, err := netlink.LinkByName(name)
	must(t, err)
	return l.Attrs().Index
}

// attachedPrograms returns the tcx programs of a link.
func attachedPrograms(t *testing.T, name string) (out []link.AttachedProgram) {
	for _, hook := range []ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress} {
		found, err := link.QueryPrograms(link.QueryOptions{Target: linkIndex(t, name), Attach: hook})
		must(t, err)
		out = append(out, found.Programs...)
	}
	return out
}
