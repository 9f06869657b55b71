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
	"net/netip"
	"slices"
	"sync"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/internal/egress/ports"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

const defaultResync = 30 * time.Second

// Agent receives the output of an Egress.
type Agent interface {
	// SetEgress is called with the addresses that this node must advertise: after their translation is programmed, and
	// before it is removed. It is not called while the addresses of a previous agent may still be valid.
	SetEgress([]model.EgressHold)
	// UnadvertisedEgress returns why no router receives the route of a held address, or "".
	UnadvertisedEgress(netip.Addr) string
	// PublishEgressPorts publishes this node's ports.Claim, which later snapshots have. The empty text withdraws it.
	PublishEgressPorts(claim string) error
	// Exempt sets whether the feature's packets with numbers.ExemptMark must pass the packet filter.
	Exempt(feature string, on bool)
	// FlushOffload is called after the path of running connections may have changed.
	FlushOffload()
}

// Config holds the dependencies of an Egress. A takeover keeps egress addresses off, because the nodes of Calico can be
// neither clients nor holders.
type Config struct {
	features.Env
	Agent Agent
	// HasPods is set if the datastore has Pod objects. Otherwise ranges of addresses select the pods.
	HasPods bool

	check func(nft.Feature, nft.Family) error // tests replace nft.Feature.Check
}

// Egress reconciles the node's state of egress addresses. Its loop starts when they are first enabled.
type Egress struct {
	cfg  Config
	loop *reconcile.Loop

	mu       sync.Mutex // guards the fields below
	in       input
	inKernel bool // the kernel may have state of egress addresses
	report   report
	usage    ports.Usage           // the last count
	outages  map[netip.Addr]string // why an address does not work for the local pods
	warnings fault.List            // of the monitor

	session *session // belongs to the loop; nil while egress addresses are disabled
}

// New looks for the state of a previous agent. It changes nothing in the kernel.
func New(cfg Config) *Egress {
	if cfg.check == nil {
		cfg.check = nft.Feature.Check
	}
	e := &Egress{cfg: cfg, in: newInput(cfg.Node, cfg.HasPods)}
	e.loop = (&reconcile.Loop{Name: e.String(), Log: cfg.Log, Apply: e.apply, Resync: cmp.Or(cfg.Resync, defaultResync), MaxBackoff: 5 * time.Second}).Init()
	if err := cfg.Within(func() (err error) { e.inKernel, err = leftInKernel(); return err }); err != nil {
		cfg.Log.Warn("cannot search for the rules of a previous agent", "error", err)
	}
	if e.inKernel {
		cfg.Agent.Exempt(e.String(), true) // before the first policy, which would otherwise cut the tunnel
	}
	return e
}

func (e *Egress) String() string { return "egress" }

// Needs implements features.Guarded.
func (e *Egress) Needs() features.Inputs { return features.OwnNode | features.FelixConfiguration }

// Use implements features.Switched.
func (e *Egress) Use(snap *model.Snapshot) features.Use {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case snap.Felix.Egress.Enabled():
		return features.Enabled
	case e.inKernel:
		return features.Leftover
	}
	return features.Unused
}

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

// Set implements features.Configured.
func (e *Egress) Set(snap *model.Snapshot) {
	unused := false
	e.change(func(in *input) {
		unused = in.snap == nil && !e.inKernel && !snap.Felix.Egress.Enabled()
		in.setSnapshot(snap)
	})
	if unused {
		e.cfg.Agent.SetEgress(nil)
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
	if err := e.loop.Wait(ctx); err != nil {
		return errors.Join(errors.New("the rules of egress addresses are not programmed yet"), err)
	}
	if err := e.podErr(ep); err != nil {
		return fmt.Errorf("the rules of egress addresses cannot be programmed: %w", err)
	}
	// Without a port range the pod starts blocked, which the status reports.
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	_ = e.loop.Until(ctx, func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		p := e.in.pods[ep.Key]
		return p == nil || !slices.ContainsFunc(p.rules, func(r model.EgressRule) bool { return e.blocked(p, r) == noRange })
	})
	return nil
}

// podErr returns why the kernel lacks the rules that a pod needs, or nil.
func (e *Egress) podErr(ep model.Endpoint) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, a := range ep.Addresses {
		if f := familyOf(a); e.report.faults[f].affects(e.in.pods[ep.Key], f) {
			return e.report.faults[f].err
		}
	}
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
		e.loop.Request()
	} else {
		e.in.clearChanges() // the first pass plans everything
	}
}
