package fastpath

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/felix/features/offload/members"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// AddStatus implements features.Reporter.
func (o *Offload) AddStatus(st *status.Status, _ bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := &status.FlowOffload{Path: status.OffloadEBPF, Inactive: o.inactive(), Flushes: o.flushes}
	st.FlowOffload = out
	if o.table == nil {
		return
	}
	s := *o.table.summary.Load()
	out.Connections = &s.connections
	out.Packets = s.packets
	out.Excluded = o.devices.Excluded
	o.devices.Describe(out)
}

// inactive returns why the programs are not loaded, or "". o.mu must be held.
func (o *Offload) inactive() string {
	switch err := o.loop.Err(); {
	case o.table != nil:
		return ""
	case err != nil:
		return err.Error()
	}
	return members.AwaitingPolicy
}

// Faults implements features.Feature. It omits the excluded pods, whose owners have caused the exclusion.
func (o *Offload) Faults() (out fault.List) {
	const prefix = "eBPF offload: "
	o.mu.Lock()
	defer o.mu.Unlock()
	out.AddErr(members.FaultInactive, prefix, o.loop.Err())
	if o.table != nil {
		s := o.table.summary.Load()
		out.AddErr(members.FaultInactive, prefix, s.err)
		if s.full {
			out.Addf(faultFull, fault.ThisNode, "%ssome busy connections take the normal path, because the node or their pod has reached its limit", prefix)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.devices.Excluded)) {
		if reason := o.devices.Excluded[name]; !members.IsPod(name) && (reason == notEthernet || reason == foreignFilter) {
			out.AddErr(members.FaultInactive, prefix, fmt.Errorf("%s is excluded: %s", name, reason))
		}
	}
	return out
}

// ExplainPacket implements features.Explainer.
func (o *Offload) ExplainPacket(_ context.Context, p trace.Packet) string {
	if !members.Forwarded(p) {
		return ""
	}
	o.mu.Lock()
	t, inactive := o.table, o.inactive()
	o.mu.Unlock()
	if t == nil {
		return "not offloaded: " + inactive
	}
	switch reason, offloaded := t.explain(p); {
	case reason != "":
		return "not offloaded: " + reason
	case offloaded == 0:
		return "eligible for offload; no such connection is busy"
	default:
		return "offloaded: " + plural.Count(offloaded, "connection", "connections")
	}
}

// A tenant can cause this fault, so it must not alert.
var faultFull = fault.Declare("offload-full", fault.Info,
	"The eBPF path has no room for some busy connections. They work, and need more CPU time.", "None is needed. To offload them, spread their pods over more nodes.")
