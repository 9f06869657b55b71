package trace

import (
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/match/domain"
)

// MissingNames returns the DNS names with which a path would allow a packet that it denies. They are those of the rules
// that precede the denial and match in all other criteria. With staged, staged policies count as enforced.
func MissingNames(prog *policy.Program, path *policy.Path, p Packet, staged bool) (out []*domain.Set) {
	w := way{prog: prog}
tiers:
	for _, tier := range path.Tiers {
		for _, id := range tier.Chains {
			if id.Policy.Kind.Staged() && !staged {
				continue
			}
			for _, r := range rulesFor(prog, id, &p) {
				names := r.Dst.Domains
				if r.Action == policy.Return {
					r.Action = r.Would
				}
				switch r.Dst.Domains = nil; {
				case !w.matches(&r, &p):
				case names != nil:
					out = append(out, names)
				case r.Action == policy.Pass:
					continue tiers
				case r.Action == policy.Allow, r.Action == policy.Deny:
					return out
				}
			}
		}
		if tier.End != policy.Pass || staged && tier.Trial {
			break
		}
	}
	return out
}

// rulesFor returns a chain's rules of the packet's IP family.
func rulesFor(prog *policy.Program, id policy.ChainID, p *Packet) []policy.Rule {
	if p.Src.Is6() {
		return prog.Chains[id].IPv6
	}
	return prog.Chains[id].IPv4
}
