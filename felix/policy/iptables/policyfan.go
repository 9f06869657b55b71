package iptables

import "github.com/causeway-net/causeway/felix/policy"

// fanGroup begins the names of fans' groups.
const fanGroup = "/fan/"

// fan has an interface go by the fans of these paths.
func (s *ruleset) fan(e *edit, iface string, paths ...*policy.Path) {
	made, gone := s.fans.Set(iface, paths...)
	for _, f := range made {
		var chains []Chain
		for _, node := range s.frame().Fan(f) {
			c := s.printChain(&node)
			c.Fallback = []Rule{{Action: Drop(), Comment: "policies by port: the rules are refused"}}
			chains = append(chains, c)
		}
		s.put(e, Filter, fanGroup+f.ID, chains)
	}
	for _, id := range gone {
		s.put(e, Filter, fanGroup+id, nil)
	}
}
