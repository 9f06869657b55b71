package cache

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// Clients returns all clients, sorted by interface.
func (c *Cache) Clients() []*Client {
	return slices.SortedFunc(maps.Values(c.clients), func(a, b *Client) int { return cmp.Compare(a.Interface, b.Interface) })
}

// Empty reports whether there is no client.
func (c *Cache) Empty() bool { return len(c.clients)+len(c.departed) == 0 }

// Pod returns the pod with an address, or nil.
func (c *Cache) Pod(addr netip.Addr) *Client { return c.byAddr[addr] }

// Host returns the client Host, or nil.
func (c *Cache) Host() *Client { return c.clients[Host] }

// WatchesHost reports whether a rule of a host endpoint has DNS names.
func (c *Cache) WatchesHost() bool { return c.Host() != nil && c.Host().Watched }

// ByAddress returns the pod or host with an address, or nil.
func (c *Cache) ByAddress(addr netip.Addr) *Client {
	if _, own := c.host.addrs[addr]; own && c.Pod(addr) == nil {
		return c.Host()
	}
	return c.Pod(addr)
}

// Resolved returns the client's entries for an address.
func (c *Client) Resolved(addr netip.Addr) domain.Resolutions {
	out := resolutions(c.entries[addr])
	slices.SortFunc(out, func(a, b domain.Resolution) int { return b.Resolved.Compare(a.Resolved) })
	return out
}

// Resolutions returns all of the client's entries, in no order.
func (c *Client) Resolutions() []domain.Resolution { return resolutions(c.all()) }

func resolutions(entries []*entry) (out []domain.Resolution) {
	out = slices.Grow(out, len(entries))
	for _, e := range entries {
		out = append(out, domain.Resolution{
			Addr: e.addr, Chain: e.chain, Resolved: e.resolved, Expires: e.expires, Expired: e.expired, Evicted: e.evicted, Matched: len(e.lists) > 0,
		})
	}
	return out
}

// Watched returns the number of watched clients.
func (c *Cache) Watched() (n int) {
	for _, client := range c.clients {
		if client.Watched {
			n++
		}
	}
	return n
}

// Sets returns the number of sets, and of their members.
func (c *Cache) Sets() (sets, members int) {
	all := slices.AppendSeq(slices.Clone(c.host.sets[:]), maps.Values(c.expiredSets))
	for _, client := range c.clients {
		for _, l := range client.lists {
			all = append(all, l.sets[:]...)
		}
	}
	for _, s := range all {
		if s != nil {
			sets++
			members += len(s.members)
		}
	}
	return sets, members
}
