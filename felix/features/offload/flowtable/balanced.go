package flowtable

import (
	"net/netip"
	"slices"
)

// SetBalanced excludes the connections to the ranges of the balancer, whose rules must see each packet.
func (o *Offload) SetBalanced(ranges []netip.Prefix) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Equal(ranges, o.settings.balanced) {
		o.settings.balanced = ranges
		o.loop.Poke()
	}
}

func (r rules) writeBalanced(s *script) {
	for _, p := range r.balanced {
		family := "ip"
		if p.Addr().Is6() {
			family = "ip6"
		}
		s.line("add rule", "add-flow ct original %s daddr %s return", family, p)
	}
}
