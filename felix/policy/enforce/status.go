package enforce

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// Status is what an Enforcer says of itself.
type Status struct {
	// Synced: the rules of what was there at the start were handed to the backend; before,
	// those of an earlier agent hold.
	Synced bool
	// Waiting: changes are held back until what they need was read; Missing names it as
	// far as it is known.
	Waiting bool
	Missing []string
	Err     error // why rules are not in the kernel
	Flows   conntrack.Stats
	Size    policy.Size
	Changes Changes
}

// Changes are those that the datastore told and the kernel took.
type Changes struct {
	Count uint64
	// Took is how long they took together, from when the datastore told all that they need
	// until they stood in the kernel, and Last the last of them.
	Took, Last time.Duration
}

// took counts a change that stands in the kernel.
func (e *Enforcer) took(d time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.changes.Count++
	e.changes.Took += d
	e.changes.Last = d
}

// Status returns the state as it is now.
func (e *Enforcer) Status() Status {
	e.mu.Lock()
	st := Status{Synced: e.synced, Waiting: len(e.gate.held) > 0, Missing: e.missing, Flows: e.cutter.Stats(), Size: e.engine.Size(), Changes: e.changes}
	if e.gate.inputs.recovering {
		st.Missing = append(slices.Clone(st.Missing), "the IPAMBlocks of pods that are missing from the journal")
	}
	if st.Waiting && e.gate.inputs.complete() && e.backend != nil {
		st.Missing = []string{"the capture of DNS answers for a new rule with names"}
	}
	b := e.backend
	e.mu.Unlock()
	if b != nil {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		st.Err = e.backendError(b.Wait(ctx))
	}
	return st
}

// writeTimeout is how long the backend may work on one change before that counts as an error.
const writeTimeout = time.Minute

// awaitBackend waits until the backend has written all deltas, and records the result for Status.
func (e *Enforcer) awaitBackend(ctx context.Context, b Backend) error {
	e.mu.Lock()
	e.writing = time.Now()
	e.mu.Unlock()
	err := b.Wait(ctx)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.writing = (time.Time{}); ctx.Err() == nil {
		e.failure = err
	}
	return err
}

// backendError interprets the result of a Wait that did not block. A change in progress does not hide the last error.
func (e *Enforcer) backendError(err error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case !errors.Is(err, context.Canceled):
		e.failure = err
	case e.failure == nil && !e.writing.IsZero() && time.Since(e.writing) > writeTimeout:
		return fmt.Errorf("a change of rules has not finished within %s", writeTimeout)
	}
	return e.failure
}

// ReferencesRead reports whether the pods, nodes and Services that the applied policies select were read.
func (e *Enforcer) ReferencesRead() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.gate.inputs.references
}

// Problems are what is wrong with policies as only the engine sees it, such as a tier that
// is not there. Their order is stable.
func (e *Enforcer) Problems() []model.Problem {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.gate.inputs.policies || !e.gate.inputs.references {
		return e.engine.Problems()
	}
	return append(e.engine.Problems(), e.engine.MissingProfiles()...)
}

// Applies reports for how many endpoints of this node a policy is in force.
func (e *Enforcer) Applies(id model.PolicyID) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.engine.Applies(id)
}

// Policies lists the policies in force, in the order in which they are asked; see Applies.
func (e *Enforcer) Policies() []policy.Standing {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.engine.Policies()
}

// Endpoints lists the endpoints of this node, by interface. They are not to be changed.
func (e *Enforcer) Endpoints() []policy.Endpoint {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.engine.Endpoints()
}

// Workloads lists the attached pods of this node whose labels are known, by name. known: those that the datastore has
// were read, or what an earlier agent knew of them.
func (e *Enforcer) Workloads() (pods []model.Workload, known bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.engine.Workloads(), (e.gate.inputs.policies || e.pods.recalled) && !e.gate.inputs.recovering
}

// Limits are those of the attached pods that have any, by the host's ends of their links. known: the datastore was read;
// what an earlier agent knew of limits may be older than what it did.
func (e *Enforcer) Limits() (limits map[string]model.Limits, known bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.pods.limits(), e.annotationsKnown()
}

// Counters say how much met each rule of the policies in force here; none before Use.
func (e *Enforcer) Counters(ctx context.Context) ([]policy.Counter, error) {
	e.mu.Lock()
	b := e.backend
	e.mu.Unlock()
	if b == nil {
		return nil, nil
	}
	return b.Counters(ctx)
}

// Trace evaluates the programmed rules for a packet. For rules that almost match, the result has the selectors and
// networks as the user wrote them, and why they do not match. The indexes of rules are those of the user's objects.
func (e *Enforcer) Trace(p trace.Packet) trace.Result {
	r := e.judge.Trace(p)
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range r.Near {
		m := &r.Near[i]
		if !m.Peer.IsValid() {
			continue
		}
		selects, mismatch := e.engine.ExplainPeer(m.Chain, m.Index, m.Peer)
		if selects == "" {
			continue
		}
		m.Wants, m.Mismatch = "from "+selects, mismatch
		if m.Chain.Direction == policy.Egress {
			m.Wants = "to " + selects
		}
	}
	for i, m := range r.Near {
		r.Near[i].Index = e.engine.WrittenIndex(m.Chain, m.Index)
	}
	r.Near = slices.Compact(r.Near) // one rule of a policy can be several rules in the kernel
	for _, s := range r.Stages {
		for i, h := range s.Hits {
			s.Hits[i].Index = e.engine.WrittenIndex(h.Chain, h.Index)
		}
		if h := s.Untranslated; h != nil {
			h.Index = e.engine.WrittenIndex(h.Chain, h.Index)
		}
	}
	return r
}

// Label returns the value of an endpoint's label, or "".
func (e *Enforcer) Label(id model.PolicyEndpointID, key string) string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.engine.Label(id, key)
}

// WrittenIndex converts a policy.Rule.Index to the index of the rule in the user's object.
func (e *Enforcer) WrittenIndex(chain policy.ChainID, index int) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.engine.WrittenIndex(chain, index)
}

// Rules hands over the rules that stand in the kernel, which are not to be changed, nor kept.
func (e *Enforcer) Rules(f func(*policy.Program)) { e.judge.Rules(f) }

// Name gives addresses the names of the pods that have them, as NAMESPACE/POD, as far as policies here know them.
func (e *Enforcer) Name(names map[netip.Addr]string) {
	if len(names) == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.engine.Name(names)
}
