package felix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/routing/overlay"
	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/felix/routing/tunnel"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
)

// firstRulesTimeout limits how long Ready waits for the packet filter after a restart. It is well below wire.Away,
// after which a failing CNI STATUS makes the node NotReady.
const firstRulesTimeout = 20 * time.Second

// Ready returns why no pod can be attached, or nil. It decides the CNI STATUS, whose failure takes the node's running
// pods out of their Services. It therefore passes while running pods keep rules that cannot be updated.
func (d *Dataplane) Ready() error {
	if err := d.kernelRead(); err != nil {
		return err
	}
	if d.inherited && time.Since(d.started) > firstRulesTimeout {
		return nil
	}
	return d.filter.Ready()
}

// Healthy is Ready, but also fails while policy cannot be written.
func (d *Dataplane) Healthy() error {
	if err := d.kernelRead(); err != nil {
		return err
	}
	if err := d.filter.Ready(); err != nil {
		return err
	}
	if err := d.policy.Status().Err; err != nil {
		return fmt.Errorf("policy cannot be written, and running pods keep their last rules: %w", err)
	}
	return nil
}

func (d *Dataplane) kernelRead() error {
	if !d.routes.Ready() {
		return errors.New("the kernel's routes were not read yet")
	}
	return d.links.Ready() // a pod's MTU cannot be corrected later
}

// PolicyErr returns why the kernel's rules differ from the datastore's policies, or nil.
func (d *Dataplane) PolicyErr() error {
	switch st := d.policy.Status(); {
	case st.Err != nil:
		return reconcile.Named(d.policy, st.Err)
	case st.Waiting:
		return fmt.Errorf("%s: changes wait for objects that were not read yet: %s", d.policy, cmp.Or(strings.Join(st.Missing, ", "), "pods or Services that policies select"))
	}
	return nil
}

// Faults returns the faults of the dataplane that need an operator.
func (d *Dataplane) Faults() (out fault.List) {
	out.AddErr(faultUplinks, "", d.links.Trouble())
	out.Add(faultSource, "FelixConfiguration", d.links.SourceWarnings(d.Snapshot().Felix)...)
	policy := d.policy.Status()
	if policy.Err != nil {
		out.AddErr(faultPolicy, "", d.PolicyErr())
	} else {
		out.AddErr(faultPolicyWaits, "", d.PolicyErr())
	}
	if policy.Flows.Unsupported {
		out.AddErr(faultConntrack, "", conntrack.ErrUnsupported)
	}
	if text := d.overlay.Status().Error; text != "" {
		out.AddErr(faultTunnels, d.overlay.String()+": ", errors.New(text))
	}
	out = slices.Concat(out, d.tables.Faults(), d.filter.Faults(), d.diag.Faults())
	for _, f := range d.features.List() {
		out = append(out, f.Faults()...)
	}
	return append(out, d.poolFaults()...)
}

// Probes returns a liveness probe for each part.
func (d *Dataplane) Probes() []task.Probe {
	probes := []task.Probe{
		task.Responds("routes", d.routes.Status), task.Responds("links", d.links.Names), task.Responds("tunnels", d.tunnels.Status),
		task.Responds("overlay", d.overlay.Status), task.Responds("ipset", d.filter.Sets.Status), task.Responds("policy", d.policy.Status),
	}
	for _, r := range d.filter.Rules {
		probes = append(probes, task.Responds(r.String(), r.Status))
	}
	for _, f := range d.features.List() {
		probes = append(probes, task.Responds(f.String(), f.Faults))
	}
	return probes
}

// AddStatus fills the fields of the applied snapshot, routes, tunnels, policy and kernel tables.
func (d *Dataplane) AddStatus(st *status.Status, detailed bool) {
	snap := d.Snapshot()
	st.Snapshot, st.MTU, st.AddressChanges = snap.Revision, d.PodMTU(), d.links.AddressChanges()
	st.AddProblems(snap.Problems)
	st.AddProblems(d.policy.Problems())
	for _, p := range snap.Pools {
		st.Pools = append(st.Pools, status.Pool{Name: p.Name, CIDR: p.CIDR, Disabled: p.Disabled})
	}
	for _, b := range snap.Blocks {
		if b.Node == d.cfg.Node {
			st.Blocks = append(st.Blocks, b.CIDR)
		}
	}
	st.Routes = routeStatus(d.routes.Status())
	st.Encapsulation = encapStatus(d.overlay.Status(), d.tunnels.Status())
	st.Policy = d.policyStatus()
	for _, f := range features.All[features.Reporter](d.features.List()) {
		f.AddStatus(st, detailed)
	}
	if !detailed {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	st.Encapsulation.Dropped, st.Encapsulation.Strangers = d.filter.Guard.Dropped(ctx)
	for _, t := range d.tables.Tables() {
		st.KernelTables = append(st.KernelTables, status.KernelTable{Name: t.Name, Entries: t.Entries, Limit: t.Limit, Full: t.Full})
	}
}

func (d *Dataplane) policyStatus() status.Policy {
	st := d.policy.Status()
	out := status.Policy{
		Synced: st.Synced, Waiting: st.Waiting, Backend: d.filter.Backend(), DNSNames: true,
		Endpoints: st.Size.Endpoints, Policies: st.Size.Policies, Chains: st.Size.Chains, Sets: st.Size.Sets, Members: st.Size.Members,
		Changes: st.Changes.Count, ChangeSeconds: st.Changes.Took.Seconds(), LastChange: st.Changes.Last.Seconds(),
		Connections: status.Connections{
			Rounds: st.Flows.Rounds, Failures: st.Flows.Failures, Cut: st.Flows.Cut, Restored: st.Flows.Cleared, Held: st.Flows.Marked, Delay: st.Flows.LastDelay.Seconds(),
		},
	}
	if st.Waiting {
		out.Missing = st.Missing
	}
	if st.Err != nil {
		out.Error = st.Err.Error()
	}
	return out
}

func routeStatus(s route.Status) status.Routes {
	out := status.Routes{ByOwner: map[string]int{}, Stale: s.Stale, Pending: s.Pending, LeftOutCount: s.LeftOutCount, ConflictCount: s.ConflictCount, ErrorCount: s.FailureCount}
	for _, o := range s.Owners {
		out.ByOwner[o.Name] = o.Installed
	}
	for _, u := range s.Unresolved {
		nexthop := u.Device
		if u.Addr.IsValid() {
			nexthop = u.Addr.String()
		}
		out.Unresolved = append(out.Unresolved, fmt.Sprintf("%s, wanted by %d routes", nexthop, u.Candidates))
	}
	for _, c := range s.Conflicts {
		out.Conflicts = append(out.Conflicts, fmt.Sprintf("%s metric %d: %s", c.Prefix, c.Metric, c.Foreign))
	}
	for _, l := range s.LeftOut {
		out.LeftOut = append(out.LeftOut, l.String())
	}
	for _, f := range s.Failures {
		out.Errors = append(out.Errors, fmt.Sprintf("%s: %s (%d tries)", f.Prefix, f.Error, f.Tries))
	}
	return out
}

// encapStatus joins the desired tunnels with the devices in the kernel.
func encapStatus(o overlay.Status, devices []tunnel.Status) status.Encapsulation {
	out := status.Encapsulation{Routes: o.Routes, Waiting: o.Waiting, Error: o.Error}
	for _, t := range o.Tunnels {
		st := status.Tunnel{Device: t.Device, Wanted: t.Wanted, Up: t.There, Address: t.Addr, Held: t.Held}
		if i := slices.IndexFunc(devices, func(d tunnel.Status) bool { return d.Device == t.Device }); i >= 0 {
			d := devices[i]
			st.MTU, st.Peers, st.PeersWanted, st.Errors, st.ErrorCount = d.MTU, d.Peers, d.PeersWanted, d.Errors, d.ErrorCount
			st.ChecksumOffload, st.ChecksumOffloadReason = d.Offload, d.OffloadReason
		}
		out.Tunnels = append(out.Tunnels, st)
	}
	return out
}
