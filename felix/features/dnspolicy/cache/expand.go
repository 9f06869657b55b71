package cache

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
)

// addressSet is a set in the kernel.
type addressSet struct {
	policy.Set // without members
	members    map[netip.Addr]member
	pending    map[netip.Addr]bool // the changes since the last Flush; true: added
	flushed    bool                // the backend has the set
	removed    bool
}

type member struct {
	entries int    // that have the address
	version uint64 // of the Flush that adds it
}

// addSet creates a set. Its ID depends only on key and family, so a restarted agent finds its sets in place (I3).
func (c *Cache) addSet(key, origin string, f policy.Family) *addressSet {
	s := &addressSet{
		Set:     policy.Set{ID: policy.AddressSetID("DNS: "+key, f), Kind: policy.SetIP, Family: f, Origin: origin},
		members: map[netip.Addr]member{}, pending: map[netip.Addr]bool{},
	}
	c.dirtySets[s] = true
	return s
}

func (c *Cache) removeSets(sets *[2]*addressSet) {
	for i, s := range sets {
		if s != nil {
			c.removeSet(s)
			sets[i] = nil
		}
	}
}

func (c *Cache) removeSet(s *addressSet) {
	s.removed = true
	c.dirtySets[s] = true
}

// count changes the number of entries that have an address by n, which is 1 or -1.
func (c *Cache) count(s *addressSet, addr netip.Addr, n int) {
	m, had := s.members[addr]
	if !had {
		m.version = c.version
	}
	m.entries += n
	if m.entries > 0 {
		s.members[addr] = m
	} else {
		delete(s.members, addr)
	}
	if had && m.entries > 0 {
		return // the set is unchanged
	}
	if _, opposite := s.pending[addr]; opposite { // the two changes cancel out
		delete(s.pending, addr)
	} else {
		s.pending[addr] = !had
		c.dirtySets[s] = true
	}
}

// Flush returns the changes for the backend. They include the delta of the preceding Update, without
// its DNS names. Without an Update, pass an empty delta.
func (c *Cache) Flush(d *policy.Delta) *policy.Delta {
	c.version++
	if len(c.dirtySets)+len(c.dirtyChains) == 0 {
		return d
	}
	out := *d
	// An append must not write to the caller's arrays.
	out.NewSets = slices.Clip(d.NewSets)
	out.ChangedSets = slices.Clip(d.ChangedSets)
	out.GoneSets = slices.Clip(d.GoneSets)
	for _, s := range slices.SortedFunc(maps.Keys(c.dirtySets), func(a, b *addressSet) int { return cmp.Compare(a.ID, b.ID) }) {
		s.flush(&out)
	}
	out.Chains = slices.DeleteFunc(slices.Clone(d.Chains), func(chain policy.Chain) bool { return c.chains[chain.ID] != nil })
	for _, id := range slices.SortedFunc(maps.Keys(c.dirtyChains), policy.ChainID.Compare) {
		if chain := c.chains[id]; chain != nil {
			out.Chains = append(out.Chains, c.expand(chain.Chain))
		}
	}
	clear(c.dirtySets)
	clear(c.dirtyChains)
	return &out
}

func (s *addressSet) flush(to *policy.Delta) {
	if s.removed {
		if s.flushed {
			to.GoneSets = append(to.GoneSets, s.ID)
		}
		return
	}
	change := policy.SetChange{ID: s.ID, Kind: s.Kind, Family: s.Family}
	for _, a := range slices.SortedFunc(maps.Keys(s.pending), netip.Addr.Compare) {
		if m := (policy.Member{Prefix: netip.PrefixFrom(a, a.BitLen())}); s.pending[a] {
			change.Add = append(change.Add, m)
		} else {
			change.Remove = append(change.Remove, m)
		}
	}
	if set := s.Set; !s.flushed {
		set.Members = change.Add
		to.NewSets = append(to.NewSets, set)
	} else if len(s.pending) > 0 {
		to.ChangedSets = append(to.ChangedSets, change)
	}
	s.flushed = true
	s.pending = map[netip.Addr]bool{}
}

// expand replaces each rule with DNS names by a rule for each client that has resolved one of them.
//
// One set of address pairs would need fewer rules. But ipset's hash:net,net is optional in kernels, and hash:net,iface
// limits the number of pods with the same destination.
func (c *Cache) expand(chain policy.Chain) policy.Chain {
	clients := slices.DeleteFunc(c.Clients(), func(client *Client) bool { return !client.chains[chain.ID] })
	for f, rules := range []*[]policy.Rule{&chain.IPv4, &chain.IPv6} {
		var out []policy.Rule
		for _, r := range *rules {
			if r.Dst.Domains == nil {
				out = append(out, r)
				continue
			}
			for _, client := range clients {
				out = c.appendClientRules(out, r, client, f)
			}
			if allowsOneWay(&r) {
				out = append(out, c.oneWayRule(r, f))
			}
		}
		*rules = out
	}
	return chain
}

func (c *Cache) appendClientRules(to []policy.Rule, r policy.Rule, client *Client, family int) []policy.Rule {
	s := client.lists[r.Dst.Domains.ID()].sets[family]
	if s == nil {
		return to
	}
	r.Dst.Domains = nil
	r.Dst.In = append(slices.Clip(r.Dst.In), s.ID)
	if client.Interface == Host {
		r.Src.In = append(slices.Clip(r.Src.In), c.host.sets[family].ID)
		return append(to, r)
	}
	src := r.Src
	for _, a := range client.addrs {
		matchesNets := (!src.Net.IsValid() || src.Net.Contains(a)) && !src.NotNet.Contains(a)
		if familyIndex(a) == family && matchesNets {
			// The address replaces both networks, so that no other pod can use this client's set.
			r.Src.Net = netip.PrefixFrom(a, a.BitLen())
			r.Src.NotNet = netip.Prefix{}
			to = append(to, r)
		}
	}
	return to
}
