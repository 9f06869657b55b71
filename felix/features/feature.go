// Package features is the contract between the dataplane and its optional features, which are the packages below it.
//
// A feature implements Feature, and those of the other interfaces that it needs. It has one entry in the list of package
// felix. Its task, liveness probe, status, faults, cleanup, firewall probes and explanations derive from that entry.
package features

import (
	"context"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
)

// Feature is an optional part of the dataplane. Its constructor changes nothing in the kernel. When Run ends, the kernel
// keeps the objects that packets need (I3).
type Feature interface {
	task.Task
	// Faults returns the current faults. It reads only memory, because it is also the liveness probe.
	Faults() fault.List
}

// Configured is a feature that reads the snapshots.
type Configured interface {
	// Set applies a snapshot before IPAM and BGP receive it. It does not wait for the kernel.
	Set(*model.Snapshot)
}

// Guarded is a feature that must not act on a snapshot without some inputs (I4).
type Guarded interface {
	Needs() Inputs
}

// Switched is a feature that a setting enables. Its Run starts when it is first used.
type Switched interface {
	Use(*model.Snapshot) Use
}

// Completer is a feature that can replace its settings, such as by saved ones. All parts receive the result.
type Completer interface {
	// Complete returns the snapshot, or a changed copy.
	Complete(*model.Snapshot) *model.Snapshot
}

// Tunneled is a feature whose links follow the MTU of the uplinks.
type Tunneled interface {
	// SetMTU sets that MTU in bytes. 0 is ignored.
	SetMTU(uplink int)
}

// PerPod is a feature that follows the local pods and their annotations.
type PerPod interface {
	// PodsChanged must not block.
	PodsChanged()
}

// Awaited is a feature for which the ADD of a pod waits, after the pod has its routes.
type Awaited interface {
	Wait(context.Context) error
}

// Reporter is a feature with fields in the agent's status.
type Reporter interface {
	// AddStatus reads only memory, unless detailed is set.
	AddStatus(st *status.Status, detailed bool)
}

// Commanded is a feature with handlers on the agent's socket.
type Commanded interface {
	AddHandlers(*status.Config)
}

// Firewalled is a feature whose packets the host's firewall must pass.
type Firewalled interface {
	// FirewallProbes returns nothing while the feature is unused.
	FirewallProbes(View) []Probe
}

// Explainer is a feature with a line in `causewayctl explain`, for a packet that policy and the firewall have passed.
type Explainer interface {
	Feature
	// ExplainPacket returns "" if the feature does not apply. The packet has the destination after DNAT.
	ExplainPacket(context.Context, trace.Packet) string
}

// All returns the features that implement T, in order.
func All[T any](list []Feature) (out []T) {
	for _, f := range list {
		if x, ok := f.(T); ok {
			out = append(out, x)
		}
	}
	return out
}

// Find returns the first feature that implements the interface T, or nil.
func Find[T any](list []Feature) (found T) {
	if all := All[T](list); len(all) > 0 {
		return all[0]
	}
	return found
}
