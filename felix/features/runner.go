package features

import (
	"slices"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/task"
)

// Inputs is a set of inputs that a snapshot can lack.
type Inputs uint8

// The inputs.
const (
	// OwnNode is the Node object of this node.
	OwnNode Inputs = 1 << iota
	// Current is missing in the snapshot from the disk cache, which can be older than the kernel's state.
	Current
	// FelixConfiguration and BGPConfiguration are missing while the object may exist without a valid version. The snapshot
	// then has the defaults, which disable a feature.
	FelixConfiguration
	BGPConfiguration
)

// Use is the state of a Switched feature under a snapshot.
type Use uint8

// The states.
const (
	Unused   Use = iota // the snapshot disables it, and it has nothing to remove
	Enabled             // the snapshot enables it
	Leftover            // the snapshot disables it, and it may have objects in the kernel or in the datastore
)

// Runner starts features, and passes the snapshots to them.
type Runner struct {
	node  string
	list  []Feature
	tasks []*task.OnDemand // by the index in list
}

// NewRunner returns the Runner of an ordered list.
func NewRunner(node string, list ...Feature) *Runner {
	r := &Runner{node: node, list: list}
	for _, f := range list {
		t := task.NewOnDemand(f)
		if _, waits := f.(Switched); !waits {
			t.Start()
		}
		r.tasks = append(r.tasks, t)
	}
	return r
}

// List returns the features.
func (r *Runner) List() []Feature { return slices.Clip(r.list) }

// Tasks returns a task for each feature.
func (r *Runner) Tasks() (out []task.Task) {
	for _, t := range r.tasks {
		out = append(out, t)
	}
	return out
}

// Complete returns the snapshot with the settings that apply to this node.
func (r *Runner) Complete(snap *model.Snapshot) *model.Snapshot {
	for _, f := range All[Completer](r.list) {
		snap = f.Complete(snap)
	}
	return snap
}

// Set passes a result of Complete to each feature that may act on it. The others keep their state (I4).
func (r *Runner) Set(snap *model.Snapshot) {
	missing := r.missing(snap)
	for i, f := range r.list {
		use := Leftover
		if s, ok := f.(Switched); ok {
			use = s.Use(snap)
		}
		if c, ok := f.(Configured); ok && needs(f, use)&missing == 0 {
			c.Set(snap)
		}
		if use != Unused {
			r.tasks[i].Start()
		}
	}
}

func (r *Runner) missing(snap *model.Snapshot) (out Inputs) {
	if snap.Node(r.node) == nil {
		out |= OwnNode
	}
	if snap.Saved {
		out |= Current
	}
	if snap.FelixUnknown {
		out |= FelixConfiguration
	}
	if snap.BGP.Unknown {
		out |= BGPConfiguration
	}
	return out
}

// needs returns the inputs that a feature needs now. Only a removal needs the configuration.
func needs(f Feature, use Use) Inputs {
	g, ok := f.(Guarded)
	switch {
	case !ok:
		return 0
	case use == Leftover:
		return g.Needs()
	}
	return g.Needs() &^ (FelixConfiguration | BGPConfiguration)
}
