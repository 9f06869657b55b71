package cache

import (
	"container/heap"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// entry is one address of one CNAME chain for one client.
type entry struct {
	client            *Client
	addr              netip.Addr
	chain             domain.Names
	resolved, expires time.Time
	lifetime          time.Duration // the longest that an answer has granted since the entry last expired
	lists             []*list       // those that match the chain
	index             int           // in Cache.expiries, unless expired
	expired, evicted  bool
	saved             bool // the entry is in the journal
}

// allowed reports whether the address is in a set because of this entry.
func (e *entry) allowed() bool { return !e.expired && len(e.lists) > 0 }

func (c *Client) all() (out []*entry) {
	for _, entries := range c.entries {
		out = append(out, entries...)
	}
	return out
}

func (c *Client) find(addr netip.Addr, chain domain.Names) *entry {
	for _, e := range c.entries[addr] {
		if e.chain == chain {
			return e
		}
	}
	return nil
}

func (c *Client) matching(chain domain.Names) (out []*list) {
	for _, l := range c.lists {
		if l.names.Match(chain) != "" {
			out = append(out, l)
		}
	}
	return out
}

// Learn records an address of an answer. It returns the version of the Flush that must be in the kernel before the
// client can connect, or 0 if no rule has the names.
func (c *Cache) Learn(client *Client, chain domain.Names, addr netip.Addr, lifetime time.Duration, now time.Time) (version uint64) {
	if client.Interface != Host && !slices.ContainsFunc(client.addrs, func(a netip.Addr) bool { return a.Is4() == addr.Is4() }) {
		return 0 // the pod cannot connect in that family
	}
	e := client.find(addr, chain)
	if e != nil && !e.expired {
		e.resolved = now
		c.extend(e, now.Add(lifetime))
		if lifetime > e.lifetime {
			e.lifetime = lifetime
			c.save(e)
		}
	} else {
		next := &entry{client: client, addr: addr, chain: chain, resolved: now, expires: now.Add(lifetime), lifetime: lifetime, lists: client.matching(chain)}
		if !c.admit(next, now) {
			return 0
		}
		if e != nil {
			// The next record replaces the old one, so the removal needs none.
			next.saved = e.saved
			e.saved = false
			c.remove(e)
		}
		e = next
		c.add(e)
		c.limitNames(client, addr)
	}
	for _, l := range e.lists {
		version = max(version, l.sets[familyIndex(addr)].members[addr].version)
	}
	return version
}

func (c *Cache) extend(e *entry, to time.Time) {
	if to.After(e.expires) {
		e.expires = to
		heap.Fix(&c.expiries, e.index)
	}
}

func (c *Cache) add(e *entry) {
	e.client.entries[e.addr] = append(e.client.entries[e.addr], e)
	if !e.expired {
		heap.Push(&c.expiries, e)
	}
	c.account(e, 1)
	c.save(e)
}

func (c *Cache) remove(e *entry) {
	c.account(e, -1)
	if !e.expired {
		heap.Remove(&c.expiries, e.index)
	}
	entries := e.client.entries
	entries[e.addr] = slices.DeleteFunc(entries[e.addr], func(o *entry) bool { return o == e })
	if len(entries[e.addr]) == 0 {
		delete(entries, e.addr)
	}
	if e.saved {
		c.journal = append(c.journal, Record{Client: e.client.Interface, Address: e.addr, Chain: e.chain, Removed: true})
	}
}

// match updates an entry after the client's lists have changed.
func (c *Cache) match(e *entry) {
	old := *e
	e.lists = e.client.matching(e.chain)
	// In this order, an address that both versions allow never leaves its set.
	c.account(e, 1)
	c.account(&old, -1)
	if !e.saved {
		c.save(e)
	}
}

// account adds an entry to the usage and to the sets (n = 1), or removes it (n = -1).
func (c *Cache) account(e *entry, n int) {
	c.usage.add(e, n)
	e.client.usage.add(e, n)
	if e.expired {
		c.accountExpired(e, n)
		return
	}
	f := familyIndex(e.addr)
	for _, l := range e.lists {
		if l.sets[f] == nil {
			l.sets[f] = c.addSet(fmt.Sprint(e.client.Interface, e.client.addrs, l.names.ID()), fmt.Sprintf("%s for %s", l.names, e.client), families[f])
			// The client has no rule for these names until their set exists.
			for id := range e.client.chains {
				if c.hasRules(id, map[string]*list{l.names.ID(): l}) {
					c.dirtyChains[id] = true
				}
			}
		}
		c.count(l.sets[f], e.addr, n)
	}
}

// Expire ends the entries whose time has passed.
func (c *Cache) Expire(now time.Time) {
	c.expireDeparted(now)
	for len(c.expiries) > 0 && !c.expiries[0].expires.After(now) {
		c.expire(c.expiries[0], now)
	}
}

func (c *Cache) expire(e *entry, now time.Time) {
	c.account(e, -1)
	heap.Remove(&c.expiries, e.index)
	e.expired = true
	e.expires = now
	c.account(e, 1)
	c.save(e)
}

// Renew restarts the lifetime of all unexpired entries. It is for the end of a period in which answers passed unread,
// because a client may have received any of them again.
func (c *Cache) Renew(now time.Time) {
	for _, e := range c.expiries {
		e.expires = now.Add(e.lifetime)
	}
	heap.Init(&c.expiries)
	for _, client := range c.clients {
		client.eachAlias(func(a *alias, _ string) { a.expires = now.Add(a.lifetime) })
	}
}

// ExtraTTL returns the value of the last SetExtraTTL, or 0.
func (c *Cache) ExtraTTL() time.Duration {
	if c.extraTTL == nil {
		return 0
	}
	return *c.extraTTL
}

// SetExtraTTL moves all expiries by the change of dnsExtraTTL.
func (c *Cache) SetExtraTTL(extra time.Duration) {
	old := c.extraTTL
	if old != nil && *old == extra {
		return
	}
	c.extraTTL = &extra
	c.journal = append(c.journal, c.settingsRecord())
	if old == nil {
		return
	}
	shift := extra - *old
	for _, e := range c.expiries { // the order of the heap stays
		e.expires = e.expires.Add(shift)
		e.lifetime += shift
	}
	for _, client := range c.clients {
		client.eachAlias(func(a *alias, _ string) {
			a.expires = a.expires.Add(shift)
			a.lifetime += shift
		})
	}
}

// SetEpoch ends all entries if the epoch differs from the last one.
func (c *Cache) SetEpoch(epoch int, now time.Time) {
	if epoch == c.epoch {
		return
	}
	for len(c.expiries) > 0 {
		e := c.expiries[len(c.expiries)-1]
		e.evicted = true
		c.expire(e, now)
	}
	for _, client := range c.clients {
		client.eachAlias(func(a *alias, target string) { c.removeAlias(client, a, target) })
	}
	c.epoch = epoch
	c.journal = append(c.journal, c.settingsRecord())
}

// expiryHeap implements heap.Interface. The entry that expires first is at index 0.
type expiryHeap []*entry

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].expires.Before(h[j].expires) }

func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *expiryHeap) Push(x any) {
	e := x.(*entry)
	e.index = len(*h)
	*h = append(*h, e)
}

func (h *expiryHeap) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	*h = slices.Delete(*h, last, last+1)
	return e
}
