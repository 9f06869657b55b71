package route

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Avoid sets the neighbours that are known to be down although their links are up. Next hops through them are excluded
// until a later call omits them. Multipath routes keep their remaining next hops. A link-local address must have its
// interface name as the zone. Avoid does not block.
func (t *Table) Avoid(neighbours []netip.Addr) {
	t.ask(request{kind: reqAvoid, own: slices.Clone(neighbours)})
}

// avoid replaces the set of avoided neighbours. It resolves all next hops again, which is cheap because there are far
// fewer next hops than routes.
func (c *core) avoid(neighbours []netip.Addr) {
	dead := make(map[netip.Addr]struct{}, len(neighbours))
	for _, a := range neighbours {
		dead[a.Unmap()] = struct{}{}
	}
	if maps.Equal(dead, c.avoided) {
		return
	}
	c.avoided = dead
	for _, n := range c.hops {
		c.touch(n)
	}
}

// alive filters hops, the resolved gateways of the next hop requested. It removes avoided gateways, and returns nil if
// requested itself is avoided.
func (c *core) alive(requested model.NextHop, hops []hop) []hop {
	if len(c.avoided) == 0 {
		return hops
	}
	if _, dead := c.avoided[requested.Addr]; dead {
		return nil
	}
	return slices.DeleteFunc(hops, func(h hop) bool {
		a := h.gw
		if l := c.links[h.dev]; l != nil && a.Is6() && a.IsLinkLocalUnicast() {
			a = a.WithZone(l.name)
		}
		_, dead := c.avoided[a]
		return dead
	})
}
