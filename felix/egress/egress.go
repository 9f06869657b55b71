// Package egress gives the connections of selected pods an egress address as their source.
//
// Several nodes, the holders, advertise each address, and the fabric delivers it to one of them. A node finds that
// holder with probes. It marks the connections of its pods with the number of their address, and a routing table for
// each number leads through a VXLAN tunnel to the holder. The inner destination MAC address identifies the egress
// address. The holder translates in a conntrack zone of that address, and returns the replies through the tunnel. A pod
// on the holder itself takes the same path through a veth pair. The client's node chooses the source port; see ports.go.
//
// Each IP family has an nftables table, which works beside either policy backend. Its last rules drop every packet that
// would leave with another source, and a routing rule does so while the table is missing. All state survives the
// agent, and the next agent adopts it (I3).
package egress

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/internal/egress/ports"
	"github.com/causeway-net/causeway/internal/kernel/sysctl"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/process/task"
)

const defaultResync = 30 * time.Second

// Config holds the dependencies of an Egress. A field is required unless it is marked optional.
type Config struct {
	Log  *slog.Logger
	Node string
	// HasPods is set if the datastore has Pod objects. Otherwise ranges of addresses select the pods.
	HasPods bool
	// Takeover keeps egress addresses off, because the nodes of Calico can be neither clients nor holders.
	Takeover bool
	// ProcSys is the directory of the host's sysctls. Optional: /proc/sys.
	ProcSys string
	// Resync is the interval of full reads of the kernel. Optional: 30 s.
	Resync time.Duration
	// Within runs a function in the node's network namespace. Optional: that of the process.
	Within func(func() error) error
	// Holds is called with the addresses that this node must advertise: after their translation is programmed, and before
	// it is removed. It is not called while the addresses of a previous agent may still be valid.
	Holds func([]model.EgressHold)
	// Exempt is called with the mark of the tunnel's packets and of probes, which must pass the packet filter, or with 0.
	Exempt func(mark uint32)
	// Reselected is called after the path of running connections may have changed.
	Reselected func()
	// PublishPorts publishes this node's ports.Claim, which later snapshots have. The empty text withdraws it.
	PublishPorts func(claim string) error
	// Unadvertised returns why no router receives the route of a held address, or "". Optional.
	Unadvertised func(netip.Addr) string

	check func(nft.Feature, nft.Family) error // tests replace nft.Feature.Check
}

func (c *Config) sysctls() sysctl.Dir { return sysctl.Dir{Root: c.ProcSys} }

// Egress reconciles the node's state of egress addresses. Its loop starts when they are first enabled.
type Egress struct {
	cfg   Config
	loop  *reconcile.Loop
	start task.OnDemand

	mu        sync.Mutex // guards the fields below
	in        input
	inKernel  bool           // the kernel may have state of egress addresses
	requested uint64         // counts the changes of in
	applied   uint64         // requested, at the start of the last finished pass
	passed    reconcile.Cond // broadcast after each pass
	report    report
	usage     ports.Usage           // the last count
	outages   map[netip.Addr]string // why an address does not work for the local pods
	warnings  []string              // of the monitor

	session *session // belongs to the loop; nil while egress addresses are disabled
}

// New looks for the state of a previous agent. It changes nothing in the kernel.
func New(cfg Config) *Egress {
	if cfg.Within == nil {
		cfg.Within = func(f func() error) error { return f() }
	}
	if cfg.Unadvertised == nil {
		cfg.Unadvertised = func(netip.Addr) string { return "" }
	}
	if cfg.check == nil {
		cfg.check = nft.Feature.Check
	}
	e := &Egress{cfg: cfg, in: newInput(cfg.Node, cfg.HasPods)}
	e.loop = (&reconcile.Loop{Name: e.String(), Log: cfg.Log, Apply: e.apply, Resync: cmp.Or(cfg.Resync, defaultResync), MaxBackoff: 5 * time.Second}).Init()
	e.start.Run, e.passed.L = e.run, &e.mu
	if err := cfg.Within(func() (err error) { e.inKernel, err = leftInKernel(); return err }); err != nil {
		cfg.Log.Warn("cannot search for the rules of a previous agent", "error", err)
	}
	if e.inKernel {
		cfg.Exempt(markOwn) // before the first policy, which would otherwise cut the tunnel
	}
	return e
}

func (e *Egress) String() string { return "egress" }

// Beside returns a task that runs host, and also the loop once it is needed. The task removes nothing when it ends (I3).
func (e *Egress) Beside(host task.Task) task.Task { return e.start.Beside(host) }

// Complete returns the snapshot with the configuration that applies to this node.
func (e *Egress) Complete(snap *model.Snapshot) *model.Snapshot {
	if !e.cfg.Takeover || !snap.Felix.Egress.Enabled() {
		return snap
	}
	out := *snap
	out.Felix.Egress, out.Egress = model.EgressConfig{}, nil
	out.Problems = append(slices.Clip(out.Problems), model.Problem{
		Object: model.Object{Kind: v3.KindFelixConfiguration, Name: "default"}, Field: ".spec.egressIPSupport", Ignored: true,
		Message: "egress addresses stay off while the takeover from Calico is open, and pods use their usual source; finish the takeover",
	})
	return &out
}

// Set applies a snapshot that Complete has returned. It does not block. A snapshot without this node changes nothing (I4).
func (e *Egress) Set(snap *model.Snapshot) {
	if snap.Node(e.cfg.Node) == nil {
		return
	}
	unused := false
	e.change(func(in *input) {
		unused = in.snap == nil && !e.inKernel && !snap.Felix.Egress.Enabled()
		in.setSnapshot(snap)
	})
	if unused {
		e.cfg.Holds(nil)
	}
}

// SetMTU sets the uplink's MTU in bytes. 0 is ignored.
func (e *Egress) SetMTU(uplink int) {
	e.change(func(in *input) { in.uplink = cmp.Or(uplink, in.uplink) })
}

// Update applies a change of pods and clients. It does not block.
func (e *Egress) Update(u *model.EgressUpdate) { e.change(func(in *input) { in.update(u) }) }

// Restore adds running pods. Each keeps its rules in the kernel until its selection is known.
func (e *Egress) Restore(eps ...model.Endpoint) {
	e.change(func(in *input) {
		for _, ep := range eps {
			in.attach(ep, true)
		}
	})
}

// Recovering sets whether some restored pods still lack their identity.
func (e *Egress) Recovering(on bool) { e.change(func(in *input) { in.setRecovering(on) }) }

// Attach returns when the pod's packets are steered, blocked or left alone, as its selection demands. If the
// kernel refuses the whole table, it fails only for a pod that selects a gateway.
func (e *Egress) Attach(ctx context.Context, ep model.Endpoint) error {
	e.change(func(in *input) { in.attach(ep, false) })
	e.mu.Lock()
	defer e.mu.Unlock()
	requested := e.requested
	if err := e.passed.Wait(ctx, func() bool { return e.applied >= requested }); err != nil {
		return errors.Join(errors.New("the rules of egress addresses are not programmed yet"), err)
	}
	for _, a := range ep.Addresses {
		if f := familyOf(a); e.report.faults[f].affects(e.in.pods[ep.Key], f) {
			return fmt.Errorf("the rules of egress addresses cannot be programmed: %w", e.report.faults[f].err)
		}
	}
	// Without a port range the pod starts blocked, which the status reports.
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	_ = e.passed.Wait(ctx, func() bool {
		p := e.in.pods[ep.Key]
		return p == nil || !slices.ContainsFunc(p.rules, func(r model.EgressRule) bool { return e.blocked(p, r) == noRange })
	})
	return nil
}

// Detach removes a pod. It does not block.
func (e *Egress) Detach(ep model.Endpoint) { e.change(func(in *input) { in.detach(ep.Key) }) }

// change modifies the input, and schedules a pass unless egress addresses are unused.
func (e *Egress) change(f func(*input)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f(&e.in)
	if e.inKernel = e.inKernel || e.in.enabled(); e.inKernel && e.in.snap != nil {
		e.requested++
		e.start.Start()
		e.loop.Poke()
	} else {
		e.in.clearChanges() // the first pass plans everything
	}
}
