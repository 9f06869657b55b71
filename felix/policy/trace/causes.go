package trace

import (
	"cmp"

	"github.com/causeway-net/causeway/felix/policy"
)

// addCauses sets Isolating and Untranslated of a stage that denies the packet.
func addCauses(prog *policy.Program, p Packet, s *Stage) {
	path := PathOf(prog, s)
	if path == nil {
		return
	}
	for i := range path.Tiers {
		if s.Reason != ByTier || path.Tiers[i].Name != s.Tier {
			continue
		}
		for _, id := range path.Tiers[i].Chains {
			if !id.Policy.Kind.Staged() {
				s.Isolating = append(s.Isolating, id.Policy)
			}
		}
	}
	if !p.FirstDst.IsValid() {
		return
	}
	// A rule may have the Service's address and port, or only one of them, such as the port with the backends' labels.
	port, address := p, p
	port.DstPort, address.Dst = cmp.Or(p.FirstDstPort, p.DstPort), p.FirstDst
	for _, q := range []Packet{p.first(), port, address} {
		if q.Dst != p.Dst {
			q.Names = "" // they are the backend's
		}
		w := way{prog: prog, record: true}
		if o := w.path(path, &q); o.action == policy.Allow && o.reason == ByRule {
			s.Untranslated = &o.hits[len(o.hits)-1]
			return
		}
	}
}
