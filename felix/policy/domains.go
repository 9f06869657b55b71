package policy

import "github.com/causeway-net/causeway/internal/match/domain"

// moveDomains records that a network set with DNS names begins or ceases to match the set's selector.
func (s *set) moveDomains(it *item, in bool) {
	if len(it.domains) == 0 || s.source != fromSelector {
		return
	}
	s.domainsChanged = true
	if !in {
		delete(s.withDomains, it)
		return
	}
	if s.withDomains == nil {
		s.withDomains = map[*item]bool{}
	}
	s.withDomains[it] = true
}

// domainEnds returns the additional alternative of a destination that selects network sets with DNS names. It keeps the
// destination's other conditions.
func (e *Engine) domainEnds(f *peerForm, fam int) []Peer {
	if len(f.in) != 1 || f.byName() {
		return nil
	}
	var patterns []string
	for it := range e.sets[f.in[0].definition].withDomains {
		patterns = append(patterns, it.domains...)
	}
	if len(patterns) == 0 {
		return nil
	}
	byDomain := *f
	byDomain.in, byDomain.named, byDomain.domains = nil, nil, domain.NewSet(patterns...)
	return e.ends(&byDomain, fam)
}

// Domains returns the different sets of DNS names in the chain's rules.
func (c *Chain) Domains() (out []*domain.Set) {
	seen := map[string]bool{}
	for _, rules := range [2][]Rule{c.IPv4, c.IPv6} {
		for i := range rules {
			if s := rules[i].Dst.Domains; s != nil && !seen[s.ID()] {
				seen[s.ID()], out = true, append(out, s)
			}
		}
	}
	return out
}

// AddressSetID returns the ID of a set of kind SetIP that the Engine does not manage. key must not be a valid selector.
func AddressSetID(key string, f Family) SetID { return definition{text: key}.newID(SetIP, f) }
