package cache

import (
	"net/netip"
	"slices"
	"time"
)

// departedFor is the time for which a deleted pod's names can be looked up. The events of its last connections reach
// the flow records after the deletion.
const departedFor = 10 * time.Second

// departed is a read-only copy of a deleted pod's client. It has no sets.
type departed struct {
	Client
	until time.Time // set by the first expireDeparted
}

func (c *Cache) addDeparted(client *Client) {
	d := &departed{Client: Client{Watched: client.Watched, entries: map[netip.Addr][]*entry{}}}
	for a, entries := range client.entries {
		d.entries[a] = slices.Clone(entries)
	}
	for _, a := range client.addrs {
		c.departed[a] = d
	}
}

func (c *Cache) expireDeparted(now time.Time) {
	for a, d := range c.departed {
		if d.until.IsZero() {
			d.until = now.Add(departedFor)
		} else if now.After(d.until) {
			delete(c.departed, a)
		}
	}
}

// LastOwner is ByAddress, but also returns a pod that was just deleted, unless another pod has its address.
func (c *Cache) LastOwner(addr netip.Addr) *Client {
	client := c.ByAddress(addr)
	if d := c.departed[addr]; client == nil && d != nil {
		return &d.Client
	}
	return client
}
