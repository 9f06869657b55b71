package iptables

import (
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/internal/model"
)

// ipvsAcceptChain accepts the deferred packets that would skip the host's firewall on a node without IPVS.
const ipvsAcceptChain = "cali-ipvs-accept"

// SetIPVS sets whether policy applies to the backends that IPVS selects. The table of IPVSGuard must exist while it is on.
func (p *Policy) SetIPVS(on bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ipvs = on
	p.add(policyStep{ipvs: &on})
	p.frame = p.put
}

// changesIPVS reports whether a workload's new state changes the chains of frame.Frame.IPVSWorkloads, which have addresses.
func (p *Policy) changesIPVS(old, ep *policy.Endpoint) bool {
	return p.ipvs && frame.HasEgressPolicies(ep) && !slices.Equal(old.Sources, ep.Sources)
}

func (s *ruleset) setIPVS(e *edit, on bool) {
	s.ipvs = on
	s.ipvsWorkloads(e)
	s.hosts(e)
}

// ipvsWorkloads generates the chains that identify the workload of a deferred packet. The previous agent's chains stay
// until the first delta with endpoints, which has all running pods.
func (s *ruleset) ipvsWorkloads(e *edit) {
	const group = "/ipvs"
	if !s.ipvs || s.adopting && len(s.endpoints) == 0 {
		s.put(e, Filter, group, s.adoptIPVS(frame.IPVSWorkloadKinds))
		return
	}
	var workloads []policy.Endpoint
	for _, name := range slices.Sorted(maps.Keys(s.endpoints)) {
		if strings.HasPrefix(name, s.prefix) {
			workloads = append(workloads, s.endpoints[name])
		}
	}
	var chains []Chain
	for _, c := range s.frame().IPVSWorkloads(workloads) {
		chains = append(chains, s.printChain(&c))
	}
	s.put(e, Filter, group, chains)
}

// adoptIPVS returns chains that keep the previous agent's rules. It returns none on a node without IPVS.
func (s *ruleset) adoptIPVS(kinds []frame.Kind) (out []Chain) {
	if !s.ipvs {
		return nil
	}
	for _, k := range kinds {
		out = append(out, Chain{Name: frameChains[k].name, Adopt: true})
	}
	return out
}

// ipvsHosts returns the chains for IPVS that frame.Frame.Hosts does not provide.
//
// A packet that a host endpoint or defaultEndpointToHostAction accepts skips the host's firewall. A deferred packet has no
// verdict yet, so it skips the firewall if its later verdict can only be to accept or to drop.
func (s *ruleset) ipvsHosts(hosts []policy.Endpoint) []Chain {
	if !s.ipvs {
		return nil
	}
	accept := Chain{Name: ipvsAcceptChain, Adopt: s.adopting}
	if s.adopting {
		return append(s.adoptIPVS(frame.IPVSHostKinds), accept)
	}
	var rules []frame.Rule
	if s.host != nil && s.host.EndpointToHost == model.EndpointToHostAccept {
		rules = append(rules, frame.Rule{In: frame.Workloads, Do: frame.Accept})
	}
	for i := range hosts {
		in := frame.Link(hosts[i].Interface)
		if in == "*" {
			in = frame.Others
		}
		rules = append(rules, frame.Rule{In: in, NotFromLocal: true, Do: frame.Accept})
	}
	accept.Rules = s.print(rules)
	return []Chain{accept}
}

// ipvsAcceptHook calls ipvsAcceptChain after kube-proxy's rules, which enforce loadBalancerSourceRanges.
func (s *ruleset) ipvsAcceptHook() Hook {
	return Hook{Chain: "INPUT", Rule: Rule{Match: marked(frame.IPVSMarksOf(s.marks).Deferred), Action: Jump(ipvsAcceptChain)}, AfterKubeProxy: true}
}

// ipvsNeeds adds the chains that decide on an endpoint's deferred packets to the result of needs.
func (s *ruleset) ipvsNeeds(needs map[Table][]string) {
	if !s.ipvs {
		return
	}
	for g, chains := range s.groups {
		for _, c := range chains {
			if g.table == Filter && strings.HasPrefix(c.Name, "cali-ipvs-") {
				needs[Filter] = append(needs[Filter], c.Name)
			}
		}
	}
	needs[NAT] = needs[Filter]
}
