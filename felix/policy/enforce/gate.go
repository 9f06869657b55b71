package enforce

import (
	"github.com/causeway-net/causeway/felix/policy"
)

// inputs records which of the engine's inputs are complete.
type inputs struct {
	policies   bool // every kind of policy object was read
	references bool // the pods, nodes and Services that the policies select were read
	recalled   bool // both were loaded from the previous agent's complete cache
	recovering bool // the identity of some running pods is still being restored
}

func (in inputs) complete() bool {
	return !in.recovering && (in.policies && in.references || in.recalled)
}

// gate is the only path from the engine to the backend (I2). The engine allows all traffic of a pod that no known
// policy selects, so its output is valid only while its inputs are complete. The gate holds the output until then.
// It releases the net change, and never a state that was computed from incomplete inputs.
type gate struct {
	inputs inputs
	held   []*policy.Delta
	ready  func(*policy.Delta) bool // see Names.Ready; optional
	// The chains and endpoints that the backend has after applying all released deltas.
	chains    map[policy.ChainID]bool
	endpoints map[string]bool // by interface
	inherited map[string]bool // interfaces with the previous agent's rules; nil after the first release
}

func newGate() *gate {
	return &gate{chains: map[policy.ChainID]bool{}, endpoints: map[string]bool{}, inherited: map[string]bool{}}
}

// inherit records that the previous agent left rules for an interface.
func (g *gate) inherit(iface string) {
	if g.inherited != nil {
		g.inherited[iface] = true
	}
}

// hasRules reports whether the kernel may have rules for an interface name.
func (g *gate) hasRules(iface string) bool { return g.endpoints[iface] || g.inherited[iface] }

// hold queues the engine's next delta.
func (g *gate) hold(d *policy.Delta) {
	if !d.Empty() {
		g.held = append(g.held, d)
	}
}

// release returns the deltas for the backend. open is false while an input is incomplete, or the backend is not ready.
func (g *gate) release() (deltas []*policy.Delta, open bool) {
	if !g.inputs.complete() {
		return nil, false
	}
	if len(g.held) > 1 {
		g.held = []*policy.Delta{g.merge(g.held)}
	}
	if len(g.held) > 0 && g.ready != nil && !g.ready(g.held[0]) {
		return nil, false
	}
	deltas, g.held, g.inherited = g.held, nil, nil
	for _, d := range deltas {
		for i := range d.Chains {
			g.chains[d.Chains[i].ID] = true
		}
		for _, id := range d.GoneChains {
			delete(g.chains, id)
		}
		for i := range d.Endpoints {
			g.endpoints[d.Endpoints[i].Interface] = true
		}
		for _, name := range d.GoneEndpoints {
			delete(g.endpoints, name)
		}
	}
	return deltas, true
}
