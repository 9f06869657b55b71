package bgp

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// defaultLocalPref returns the LOCAL_PREF of an own route for which no object sets one. 0 means BGP's default, 100.
//
// Calico 3.32 encodes a route's kernel metric in LOCAL_PREF. Beside it, a route with 100 would lose against every
// Calico node's route to the same Service, on nodes, route reflectors and iBGP routers. The value must not be higher
// than Calico's either, or Calico treats the route as that of a migrating virtual machine.
func defaultLocalPref(cfg *model.BGPConfig, prefix netip.Prefix) uint32 {
	switch {
	case !cfg.PriorityAsLocalPref:
		return 0
	case prefix.Addr().Is4():
		return uint32(model.FilterPriority - cfg.RoutePriority4)
	}
	return uint32(model.FilterPriority - cfg.RoutePriority6)
}
