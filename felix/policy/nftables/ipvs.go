package nftables

import (
	"maps"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
)

// ipvsGroup is the group of the chains of frame.Frame.IPVSWorkloads.
const ipvsGroup = "/ipvs"

// SetIPVS sets whether policy applies to the backends that IPVS selects.
func (p *Policy) SetIPVS(on bool) {
	p.add(step{change: func(s *ruleset) {
		s.ipvs = on
		s.ipvsWorkloads()
		s.hosts()
	}})
}

// defers reports whether the table has the chains for IPVS. Until InSync it has them only if the previous agent left them.
// Otherwise its rules may be in iptables, and this table must leave their deferred packets alone.
func (s *ruleset) defers() bool {
	_, inherited := s.t.actual.chains[frameChains[frame.IPVSInput].name]
	return s.ipvs && (!s.adopting || inherited)
}

// ipvsWorkloads generates the chains that identify the workload of a deferred packet. The previous agent's chains stay
// until the first delta with endpoints, which has all running pods.
func (s *ruleset) ipvsWorkloads() {
	if !s.defers() || s.adopting && len(s.endpoints) == 0 {
		s.put(ipvsGroup, s.adoptIPVS(frame.IPVSWorkloadKinds))
		return
	}
	var workloads []policy.Endpoint
	for _, name := range slices.Sorted(maps.Keys(s.endpoints)) {
		if s.workloads(name) && s.unsayable[name] == nil {
			workloads = append(workloads, s.endpoints[name])
		}
	}
	s.put(ipvsGroup, s.printChains(s.frame().IPVSWorkloads(workloads)))
}

// adoptIPVS returns chains that keep the previous agent's rules. It returns none on a node without IPVS.
func (s *ruleset) adoptIPVS(kinds []frame.Kind) (out []*chain) {
	if !s.defers() {
		return nil
	}
	for _, k := range kinds {
		out = append(out, &chain{name: frameChains[k].name, adopt: true})
	}
	return out
}
