package cache

import (
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// Answer is an entry that moves to another node with its client. Agents of different versions exchange its JSON form.
type Answer struct {
	Address netip.Addr   `json:"address"`
	Chain   domain.Names `json:"chain"`
	// Remaining is in nanoseconds. It is 0 for an expired entry, which allows only existing connections.
	Remaining time.Duration `json:"remaining,omitempty"`
}

// Export returns the client's entries for some addresses, or all entries if only is empty.
func (c *Client) Export(only []netip.Addr, now time.Time) (out []Answer) {
	var entries []*entry
	if len(only) == 0 {
		entries = c.all()
	}
	for _, addr := range only {
		entries = append(entries, c.entries[addr]...)
	}
	for _, e := range entries {
		out = append(out, Answer{Address: e.addr, Chain: e.chain, Remaining: max(e.expires.Sub(now), 0)})
	}
	return out
}

// Import adds an entry of another node. It never shortens an entry, and ignores an invalid address.
func (c *Cache) Import(client *Client, a Answer, now time.Time) {
	if !a.Address.IsValid() || a.Address.Is4In6() || a.Address.Zone() != "" || a.Address.IsUnspecified() {
		return
	}
	if a.Remaining > 0 {
		c.Learn(client, a.Chain, a.Address, a.Remaining, now)
		return
	}
	if client.find(a.Address, a.Chain) != nil {
		return
	}
	e := &entry{client: client, addr: a.Address, chain: a.Chain, resolved: now, expires: now, expired: true, lists: client.matching(a.Chain)}
	if c.admit(e, now) {
		c.add(e)
	}
}
