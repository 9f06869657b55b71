package cache

import (
	"net/netip"
	"slices"
	"time"
)

// Limits bound the allowed entries, and separately the other entries. Sweep enforces them. Between two sweeps the
// entries can exceed a limit by half.
type Limits struct{ Client, Node int }

// DefaultLimits are the agent's limits.
var DefaultLimits = Limits{Client: 20_000, Node: 200_000}

const (
	// Retention is the time for which an expired entry without a connection is kept for diagnostics.
	Retention = 10 * time.Minute
	// namesPerAddress is the number of a client's entries for one address above which redundant ones are removed.
	namesPerAddress = 32
	// settle is the time in which the kernel may still open a connection to an expired address.
	settle = 3 * time.Second
	// bytesPerUnit makes an entry with a long chain count several times, so that the limits also bound the memory.
	bytesPerUnit = 256
)

// Usage counts entries.
type Usage struct {
	Allowed int // unexpired, and matched by a rule
	Other   int
}

func (u *Usage) of(allowed bool) *int {
	if allowed {
		return &u.Allowed
	}
	return &u.Other
}

func (u *Usage) add(e *entry, n int) { *u.of(e.allowed()) += n * (1 + len(e.chain)/bytesPerUnit) }

// Usage returns the node's usage, and the number of allowed entries that the limits have ended or refused.
func (c *Cache) Usage() (_ Usage, evicted uint64) { return c.usage, c.evicted }

// admit reports whether a new entry fits. A client below an equal share of the node's limit always gets room.
func (c *Cache) admit(e *entry, now time.Time) bool {
	own, all := *e.client.usage.of(e.allowed()), *c.usage.of(e.allowed())
	if own < c.limits.Client*3/2 && (all < c.limits.Node*3/2 || own < c.limits.Node/len(c.clients)) {
		return true
	}
	if e.allowed() {
		c.evicted++
		e.client.LimitReached = now
	}
	return false
}

// limitNames removes an entry of an address with too many names. It removes only an entry whose rules also match an
// entry that expires no earlier, so no verdict changes.
func (c *Cache) limitNames(client *Client, addr netip.Addr) {
	entries := client.entries[addr]
	if len(entries) <= namesPerAddress || client.lists == nil { // a restored client has no rules yet
		return
	}
	for _, e := range slices.SortedFunc(slices.Values(entries), byResolved) {
		needed := slices.ContainsFunc(e.lists, func(l *list) bool {
			return !slices.ContainsFunc(entries, func(o *entry) bool {
				return o != e && (e.expired || !o.expired && !o.expires.Before(e.expires)) && slices.Contains(o.lists, l)
			})
		})
		if !needed {
			c.remove(e)
			return
		}
	}
}

func byResolved(a, b *entry) int { return a.resolved.Compare(b.resolved) }

// OverLimit reports whether a Sweep is urgent.
func (c *Cache) OverLimit() bool {
	for _, client := range c.clients {
		if max(client.usage.Allowed, client.usage.Other) > c.limits.Client {
			return true
		}
	}
	return max(c.usage.Allowed, c.usage.Other) > c.limits.Node
}

// Connections is the set of clients and destinations that have a connection.
type Connections map[connection]bool

type connection struct {
	client *Client
	addr   netip.Addr
}

// AddConnection adds a connection of the kernel to the set, if an entry has its addresses.
func (c *Cache) AddConnection(to Connections, src, dst netip.Addr) {
	if client := c.ByAddress(src); client != nil && client.entries[dst] != nil {
		to[connection{client, dst}] = true
	}
}

// Quota returns the usage that each client may keep. It is lower than the client's limit if the node exceeds its own.
func (c *Cache) Quota() (quota Usage) {
	for _, allowed := range []bool{true, false} {
		var used []int
		for _, client := range c.clients {
			used = append(used, min(*client.usage.of(allowed), c.limits.Client))
		}
		slices.Sort(used)
		*quota.of(allowed) = c.limits.Client
		left := c.limits.Node
		for i, n := range used {
			if share := left / (len(used) - i); n > share {
				*quota.of(allowed) = share
				break
			}
			left -= n
		}
	}
	return quota
}

// Sweep removes a client's entries after their retention, and the least recently resolved ones above the quota. It
// keeps the entries in use. read is the time at which the caller began to read the connections.
func (c *Cache) Sweep(client *Client, quota Usage, inUse Connections, read, now time.Time) {
	if c.clients[client.Interface] != client {
		return
	}
	c.sweepAliases(client, now)
	entries := client.all()
	for _, allowed := range []bool{true, false} {
		if *client.usage.of(allowed) > *quota.of(allowed) {
			*quota.of(allowed) -= *quota.of(allowed) / 10 // leaves room until the next sweep
			slices.SortFunc(entries, byResolved)
		}
	}
	for _, e := range entries {
		over := *client.usage.of(e.allowed()) > *quota.of(e.allowed())
		switch age := read.Sub(e.expires); {
		case inUse[connection{client, e.addr}]:
		case e.allowed() && over: // a later sweep removes it, because a connection may be starting
			c.evicted++
			e.evicted = true
			client.LimitReached = now
			c.expire(e, now)
		case over && (len(e.lists) == 0 || age > settle), e.expired && age > Retention:
			c.remove(e)
		}
	}
	if len(client.entries) > 0 {
		return
	}
	client.entries = map[netip.Addr][]*entry{} // a map does not shrink
	if !client.Watched {
		c.removeClient(client)
	}
}
