package enforce

import (
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// ObservePods calls f with the endpoints of each local pod, now and after each change. A removed pod has none. f must
// return quickly and must not call the Enforcer. nil ends the calls.
func (e *Enforcer) ObservePods(f func(model.PolicyEndpointID, []model.PolicyEndpoint)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.pods.observer = f; f == nil {
		return
	}
	for id, x := range e.pods.byID {
		f(id, e.pods.endpoints(id, x))
	}
}

// Programmed returns a channel that is closed when Evaluate has the kernel's rules for the first time.
func (e *Enforcer) Programmed() <-chan struct{} { return e.programmed }

// Marks returns the bits of the packet and connection marks.
func (e *Enforcer) Marks() policy.Marks { return e.cfg.Marks }

// Evaluate is conntrack.Judge.Evaluate for the programmed rules.
func (e *Enforcer) Evaluate(p trace.Packet, fromHost, toHost bool) conntrack.Evaluation {
	return e.judge.Evaluate(p, fromHost, toHost)
}

// Generation is conntrack.Judge.Generation for the programmed rules.
func (e *Enforcer) Generation() (generation uint64, beyondPods bool) { return e.judge.Generation() }

// Cut returns the number of connections that policy has cut since the agent's start.
func (e *Enforcer) Cut() uint64 { return uint64(e.cutter.Stats().Cut) }
