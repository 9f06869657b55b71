// Package transfer keeps the connections of a virtual machine alive through a live migration.
//
// The source's agent opens one TLS session to the target's agent for each machine. It copies the machine's conntrack
// entries before the switch, so that policy need not be relaxed. The target signals the switch. The source then relays
// the packets that still reach the old pod's link.
//
// The kernel has all lasting state, and each session starts with a full copy. Either agent may therefore restart.
package transfer

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

const (
	retryInterval = 200 * time.Millisecond
	// The pause between two walks of the conntrack table is ten times the last walk's duration, within these limits.
	minRefresh = 2 * time.Second
	maxRefresh = 15 * time.Second
)

// Policy is the node's policy. felix/policy/enforce implements it.
type Policy interface {
	Programmed() <-chan struct{}
	Cut() uint64
	AllowsCopy(p trace.Packet, fromHost, toHost bool) bool
	ReconsiderCopies([]netip.Addr)
	SetMigrationPorts(in, out []model.FailsafePort)
}

// Names holds the DNS answers that pods have received. felix/features/dnspolicy implements it.
type Names interface {
	Export(pod netip.Addr, only ...netip.Addr) []cache.Answer
	Import(pod netip.Addr, answers []cache.Answer)
}

// Config holds the dependencies of Transfers.
type Config struct {
	Log       *slog.Logger  // required
	Key       func() []byte // required: the agents' shared key, which may be empty or change
	Policy    Policy        // required
	Names     Names         // required
	Forbidden uint32        // required: policy.Marks.Forbidden
	// Enter runs a function in the node's network namespace. Optional.
	Enter func(func() error) error
}

// Machine is one end of a migration.
type Machine struct {
	Endpoint    model.Endpoint // the local pod; it has an address
	Local, Peer netip.Addr     // the addresses of this node and of the other one
}

func (m *Machine) has(addr netip.Addr) bool { return slices.Contains(m.Endpoint.Addresses, addr) }

func (m *Machine) isEndOf(t conntrack.Tuples) bool {
	return m.has(t.Source.Addr()) || m.has(t.Destination.Addr())
}

// Transfers runs the sessions of a node. Its methods may be called from any goroutine.
type Transfers struct {
	cfg   Config
	table *conntrack.Table

	changing sync.Mutex // orders the calls of SetMigrationPorts; taken before mu

	mu        sync.Mutex
	running   []*transfer
	listeners map[netip.Addr]*listener
}

// transfer is one call of Send or Receive.
type transfer struct {
	Machine
	node *Transfers
	log  *slog.Logger

	// These fields are nil on the source.
	live     <-chan struct{}
	sessions chan *session

	// These fields are guarded by Transfers.mu.
	entries     *entries
	connections int
	err         error
}

// New returns Transfers. It starts nothing.
func New(cfg Config) *Transfers {
	if cfg.Enter == nil {
		cfg.Enter = func(f func() error) error { return f() }
	}
	return &Transfers{cfg: cfg, table: conntrack.NewTableIn(cfg.Enter), listeners: map[netip.Addr]*listener{}}
}

// Status returns the number of a pod's connections that the target had after the last full copy. err is why there is
// no session, or why entries were refused. Both are zero unless Send or Receive runs.
func (t *Transfers) Status(key model.AttachmentKey) (connections int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, x := range slices.Backward(t.running) {
		if x.Endpoint.Key == key {
			return x.connections, x.err
		}
	}
	return 0, nil
}

// run registers the transfer, and repeats attempt until ctx ends.
func (t *Transfers) run(ctx context.Context, x *transfer, attempt func() error) {
	x.node = t
	x.log = t.cfg.Log.With("namespace", x.Endpoint.Namespace, "pod", x.Endpoint.Pod, "peer", x.Peer)
	x.err = x.noSession(errNotConnected)
	t.change(func() { t.running = append(t.running, x) })
	defer t.change(func() { t.running = slices.DeleteFunc(t.running, func(o *transfer) bool { return o == x }) })
	for ctx.Err() == nil {
		err := x.openEntries()
		if err == nil {
			err = attempt()
		}
		x.fail(err)
		sleep(ctx, retryInterval, nil)
	}
	if x.entries != nil {
		x.entries.close(context.WithoutCancel(ctx))
	}
}

// change edits the list of transfers. It then closes unused listeners, and opens host endpoints for exactly the peers.
func (t *Transfers) change(edit func()) {
	t.changing.Lock()
	defer t.changing.Unlock()
	t.mu.Lock()
	edit()
	var in, out []model.FailsafePort
	used := map[netip.Addr]bool{}
	for _, x := range t.running {
		ports := &out
		if x.isTarget() {
			ports = &in
			used[x.Local] = true
		}
		port := model.FailsafePort{Protocol: model.ProtocolTCP, Port: numbers.MigrationPort, Net: netip.PrefixFrom(x.Peer, x.Peer.BitLen())}
		if x.Peer.IsValid() && !slices.Contains(*ports, port) {
			*ports = append(*ports, port)
		}
	}
	var unused []*listener
	for addr, l := range t.listeners {
		if !used[addr] {
			unused = append(unused, l)
			delete(t.listeners, addr)
		}
	}
	t.mu.Unlock()
	for _, l := range unused {
		l.close()
	}
	t.cfg.Policy.SetMigrationPorts(in, out)
}

func (x *transfer) isTarget() bool { return x.sessions != nil }

func (x *transfer) fail(err error) {
	x.node.mu.Lock()
	defer x.node.mu.Unlock()
	x.err = err
}

func (x *transfer) report(r result) {
	x.node.mu.Lock()
	defer x.node.mu.Unlock()
	x.connections = r.Connections
	x.err = r.err()
}

// sleep waits for d, for wake, or for the end of ctx.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	select {
	case <-ctx.Done():
	case <-wake:
	case <-time.After(d):
	}
}

func refreshPause(began time.Time) time.Duration {
	return min(max(10*time.Since(began), minRefresh), maxRefresh)
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// await reports whether c was closed before ctx ended.
func await(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}
