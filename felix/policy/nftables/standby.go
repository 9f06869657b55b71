package nftables

import (
	"maps"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
)

const (
	standbyChain = "workload-standby"
	standbyGroup = "/standby"
)

// standby updates the chain with the reverse path checks of standby workloads, and returns the rule that calls it.
// Without such workloads there is neither. The iptables backend checks the reverse path of all workloads.
func (s *ruleset) standby() []rule {
	_, inherited := s.t.actual.chains[standbyChain]
	c := &chain{name: standbyChain, adopt: s.adopting && inherited}
	for _, name := range slices.Sorted(maps.Keys(s.endpoints)) {
		ep := s.endpoints[name]
		if !ep.Standby || s.unsayable[name] != nil {
			continue
		}
		for _, a := range ep.Addresses {
			match := and("iifname", quoted(name), ip(policy.FamilyOf(a)), "saddr", a.String())
			c.rules = append(c.rules, rule{match + " fib saddr . iif oif 0 counter drop", "a standby pod has no route"})
		}
	}
	if len(c.rules) == 0 && !c.adopt {
		s.put(standbyGroup, nil)
		return nil
	}
	s.put(standbyGroup, []*chain{c})
	return []rule{{text: "jump " + standbyChain}}
}
