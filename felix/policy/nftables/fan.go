package nftables

import "github.com/causeway-net/causeway/felix/policy"

// fanGroup begins the names of fans' groups.
const fanGroup = "/fan/"

// fan has an interface go by the fans of these paths.
//
// Their chains are a tree, and no verdict map: nft asks the kernel for all members of all sets of rules whenever
// anything changes.
func (s *ruleset) fan(iface string, paths ...*policy.Path) {
	made, gone := s.fans.Set(iface, paths...)
	for _, f := range made {
		s.put(fanGroup+f.ID, s.printChains(s.frame().Fan(f)))
	}
	for _, id := range gone {
		s.put(fanGroup+id, nil)
	}
}
