package iptables

import (
	"github.com/causeway-net/causeway/felix/policy/ipset"
	"github.com/causeway-net/causeway/internal/model"
)

// peerSet names the set of frame.Rule.ToPeer. The guard's set has the same members, but its creation and deletion are
// not ordered with the rules of policy.
func peerSet(f Family) string {
	if f == IPv6 {
		return ipset.Prefix6 + "tunnel-peers"
	}
	return ipset.Prefix4 + "tunnel-peers"
}

// declarePeers declares the sets of the next step's tunnels, and returns their names. It is called with mu held.
func (p *Policy) declarePeers(guards map[Family]model.EncapGuard) (touched []string) {
	for _, f := range p.families {
		family := f.rules.family
		set := ipset.Set{Name: peerSet(family), Type: ipset.HashNet, Family: ipset.Family(family)}
		g := guards[family]
		if f.hasPeers {
			p.gone[set.Name] = p.put + 1 // unless it is declared again below
		}
		f.hasPeers = g.IPIP || g.VXLANPort != 0
		if !f.hasPeers {
			continue
		}
		for _, peer := range g.Sources {
			set.Members = append(set.Members, ipset.Member{Prefix: peer})
		}
		delete(p.gone, set.Name)
		p.sets.Replace(set)
		touched = append(touched, set.Name)
	}
	return touched
}
