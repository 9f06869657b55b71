package route

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Serve sets the Service ranges that every node advertises. A learned route to exactly such a range is not installed,
// because it only leads to other nodes with the same service proxy. Serve does not block.
func (t *Table) Serve(ranges []netip.Prefix) {
	t.ask(request{kind: reqServe, ranges: slices.Clone(ranges)})
}

// ServeAddress adds or removes the address of one of this cluster's Services. A learned host route to that address is
// not installed. Routes to other addresses in the same range are installed, because another cluster may use them.
// ServeAddress does not block.
func (t *Table) ServeAddress(addr netip.Addr, served bool) {
	r := request{kind: reqServeAddress, others: []netip.Addr{addr}}
	if served {
		r.own, r.others = r.others, nil
	}
	t.ask(r)
}

// setServed replaces the Service ranges, and re-evaluates all BGP candidates.
func (c *core) setServed(ranges []netip.Prefix) {
	if slices.Equal(ranges, c.served) {
		return
	}
	c.served = ranges
	for _, k := range c.owners[c.index(model.OwnerBGP)].cands {
		c.updateServed(k)
	}
}

// setServedAddresses adds and removes addresses of Services.
func (c *core) setServedAddresses(added, removed []netip.Addr) {
	if c.serviceIPs == nil {
		c.serviceIPs = map[netip.Addr]struct{}{}
	}
	for _, a := range added {
		c.serviceIPs[a] = struct{}{}
	}
	for _, a := range removed {
		delete(c.serviceIPs, a)
	}
	for _, a := range slices.Concat(added, removed) {
		if e, ok := c.entries.Get(single(a)); ok {
			for k := e.cands; k != nil; k = k.next {
				c.updateServed(k)
			}
		}
	}
}

func (c *core) updateServed(k *cand) {
	if now := c.serves(k); now != k.served {
		k.served = now
		delete(c.failed, k.entry)
		c.enqueue(k.entry)
		c.changed(k.entry.prefix)
	}
}

// serves reports whether the candidate is a learned route to a served range or address.
func (c *core) serves(k *cand) bool {
	if c.owners[k.owner].owner != model.OwnerBGP {
		return false
	}
	p := k.entry.prefix
	_, service := c.serviceIPs[p.Addr()]
	return service && p.IsSingleIP() || slices.Contains(c.served, p)
}
