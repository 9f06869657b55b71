package cache

import (
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// A connection without a reply, such as UDP to a metrics server, never becomes ESTABLISHED in conntrack. Each of its
// packets meets the rules, also after the address has expired. A rule with names therefore has a second form for such
// packets: it matches the expired addresses, and only connections that conntrack has confirmed.
//
// All clients share that set. Conntrack confirms only a connection that policy has allowed for its own source.

// expiredKey identifies the set of expired addresses for the names of a rule.
type expiredKey struct {
	names  string // domain.Set.ID
	family int
}

// allowsOneWay reports whether a rule has DNS names, and matches a protocol without a handshake.
func allowsOneWay(r *policy.Rule) bool {
	return r.Dst.Domains != nil && r.Protocol != model.ProtocolTCP && r.Protocol != model.ProtocolSCTP
}

// updateExpiredSets creates and removes the sets of expired addresses after the chains have changed.
func (c *Cache) updateExpiredSets() {
	wanted := map[expiredKey]bool{}
	for _, chain := range c.chains {
		for family, rules := range [][]policy.Rule{chain.IPv4, chain.IPv6} {
			for i := range rules {
				if !allowsOneWay(&rules[i]) {
					continue
				}
				names := rules[i].Dst.Domains
				key := expiredKey{names.ID(), family}
				wanted[key] = true
				if c.expiredSets[key] == nil {
					c.expiredSets[key] = c.addSet("expired "+names.ID(), "expired addresses of "+names.String(), families[family])
					c.fillExpiredSet(key)
				}
			}
		}
	}
	for key, s := range c.expiredSets {
		if !wanted[key] {
			c.removeSet(s)
			delete(c.expiredSets, key)
		}
	}
}

func (c *Cache) fillExpiredSet(key expiredKey) {
	for _, client := range c.clients {
		l := client.lists[key.names]
		if l == nil {
			continue
		}
		for _, e := range client.all() {
			if e.expired && familyIndex(e.addr) == key.family && slices.Contains(e.lists, l) {
				c.count(c.expiredSets[key], e.addr, 1)
			}
		}
	}
}

// accountExpired adds an expired entry to its sets (n = 1), or removes it (n = -1).
func (c *Cache) accountExpired(e *entry, n int) {
	for _, l := range e.lists {
		if s := c.expiredSets[expiredKey{l.names.ID(), familyIndex(e.addr)}]; s != nil {
			c.count(s, e.addr, n)
		}
	}
}

// oneWayRule returns the second form of a rule for which allowsOneWay is true.
func (c *Cache) oneWayRule(r policy.Rule, family int) policy.Rule {
	s := c.expiredSets[expiredKey{r.Dst.Domains.ID(), family}]
	r.Confirmed = true
	r.Dst.Domains = nil
	r.Dst.In = append(slices.Clip(r.Dst.In), s.ID)
	return r
}
