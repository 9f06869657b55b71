package link

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Sources returns the configured preferred source addresses for routes. An address that this node does not have is
// returned as the zero Addr, because the kernel would reject routes that use it.
func (u *Uplinks) Sources(cfg model.Felix) (v4, v6 netip.Addr) {
	own := func(want netip.Addr) netip.Addr {
		for _, addrs := range u.Addresses() {
			if slices.Contains(addrs, want) {
				return want
			}
		}
		return netip.Addr{}
	}
	return own(cfg.Source4), own(cfg.Source6)
}

// SourceWarnings returns a warning for each configured source address that this node does not have.
func (u *Uplinks) SourceWarnings(cfg model.Felix) (out []string) {
	v4, v6 := u.Sources(cfg)
	warn := func(field string, want, have netip.Addr) {
		if want != have {
			out = append(out, fmt.Sprintf("FelixConfiguration: %s is %s, but no interface of this node has that address; the kernel selects the source address for traffic from the host to pods", field, want))
		}
	}
	warn("deviceRouteSourceAddress", cfg.Source4, v4)
	warn("deviceRouteSourceAddressIPv6", cfg.Source6, v6)
	return out
}
