package egress

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/egress/ports"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// report is the result of a pass. It does not change.
type report struct {
	views     [2]*view // nil unless the kernel was read
	addresses map[netip.Addr]addressReport
	ports     *ports.Claim // the ranges in the kernel; nil if they are unknown
	exhausted bool         // some addresses have no slot
	faults    [2]failure
	limited   error // see stack.limitation; a retry does not help
	err       error
}

// failure is why the rules of a family's pods may be missing or outdated.
type failure struct {
	err error // nil if the rules were written
	// guardsOnly is set if the kernel has no table, and has all guards. These block the pods that select a gateway or whose
	// selection is unknown. The other pods are not affected.
	guardsOnly bool
}

// affects reports whether a pod cannot use the network as its selection demands. p may be nil.
func (x failure) affects(p *pod, f family) bool {
	return x.err != nil && (!x.guardsOnly || p != nil && len(rulesOf(p.rules, f)) > 0)
}

// failed returns the report of a pass that could not read the kernel.
func failed(err error) report { return report{err: err, faults: [2]failure{{err: err}, {err: err}}} }

// addressReport is an address that this node uses or holds.
type addressReport struct {
	slot        slot
	via, active string // via is the holder in the kernel's route
	changes     uint64
	held        bool
}

// Err returns the faults of the last pass, or nil.
func (e *Egress) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	errs := []error{e.report.err, e.report.limited, e.portsErr()}
	if e.report.exhausted {
		errs = append(errs, errNoSlot)
	}
	return errors.Join(errs...)
}

// Faults returns the result of Err, and the lasting outages of the local pods and of the held addresses.
func (e *Egress) Faults() (out fault.List) {
	out.AddErr(faultFailed, "egress: ", e.Err())
	e.mu.Lock()
	defer e.mu.Unlock()
	return append(out, e.warnings...)
}

// AddStatus adds the problems of annotations, and fills st.Egress if egress addresses are enabled.
func (e *Egress) AddStatus(st *status.Status, detailed bool) {
	e.mu.Lock()
	st.AddProblems(e.in.problems)
	if e.in.enabled() {
		st.Egress = e.status()
	}
	e.mu.Unlock()
	if st.Egress != nil && detailed {
		// The counters are missing from the status if the tables cannot be read, which Err reports.
		_ = e.cfg.Within(func() (err error) { st.Egress.Dropped, err = readDropped(); return err })
	}
}

// status is called with mu held.
func (e *Egress) status() *status.Egress {
	out, pods, accepted := &status.Egress{}, map[netip.Addr][]string{}, map[netip.Addr]int{}
	for _, p := range e.in.pods {
		for _, r := range p.effectiveRules() {
			if r.Via.IsValid() {
				pods[r.Via] = append(pods[r.Via], p.String())
			}
			if reason := e.blocked(p, r); reason != "" {
				out.Blocked = append(out.Blocked, status.EgressBlocked{Pod: p.String(), To: r.To, Reason: reason})
			}
		}
	}
	slices.SortFunc(out.Blocked, func(a, b status.EgressBlocked) int {
		return cmp.Or(cmp.Compare(a.Pod, b.Pod), a.To.Addr().Compare(b.To.Addr()), a.To.Bits()-b.To.Bits())
	})
	for _, c := range e.in.clients.all {
		for _, a := range c.Addresses {
			accepted[a]++
		}
	}
	for _, a := range e.in.addresses {
		r, ok := e.report.addresses[a.Addr]
		if !ok {
			continue
		}
		slices.Sort(pods[a.Addr])
		x := status.EgressAddress{
			Address: a.Addr, Gateway: a.Gateway.Namespace + "/" + a.Gateway.Name, Holders: a.Holders,
			Active: r.active, Via: r.via, Changes: r.changes, Pods: slices.Compact(pods[a.Addr]), Held: r.held,
		}
		if r.held {
			x.Accepted = accepted[a.Addr]
		}
		out.Addresses = append(out.Addresses, x)
	}
	return out
}

// blocked returns why the packets of a pod's rule are dropped, or "". It is called with mu held.
func (e *Egress) blocked(p *pod, r model.EgressRule) string {
	v := e.report.views[familyOf(r.To.Addr())]
	switch x := e.report.faults[familyOf(r.To.Addr())]; {
	case x.guardsOnly:
		return "the rules of egress addresses cannot be programmed on its node: " + x.err.Error()
	case v == nil || !p.known && e.in.provisional(p): // the kernel has no rules, or those of the previous agent
		return ""
	case !r.Via.IsValid():
		return r.Blocked
	case e.report.addresses[r.Via].via != "":
		return cmp.Or(when(e.report.ports != nil && e.report.ports.Active.Size == 0 && !v.addresses[r.Via].keepsSources, noRange), e.outages[r.Via])
	case len(v.addresses[r.Via].Holders) == 0:
		return "no node holds the egress address " + r.Via.String() + "; check the status and the nodeSelector of its EgressGateway"
	}
	return "no tunnel leads to the holder of " + r.Via.String() + "; both nodes need an address of its family, and a WireGuard address if WireGuard is required"
}
