package gateway

import (
	"slices"
	"time"

	"github.com/causeway-net/causeway/bgp"
)

// entry is a known gateway. Its fields Vanished and Diverted are never set.
type entry struct {
	bgp.Gateway
	expires time.Time // zero while the kernel has the route
}

// merge returns the known gateways after a read of the kernel, oldest first.
//
// A gateway whose route has vanished stays for bgp.GatewayHold, unless a new gateway on its link replaces it. A learned
// default route adds no gateway, but keeps a known one: it can take the vanished route's metric, and the kernel then
// refuses that route's return.
func merge(known []entry, configured, learned []bgp.Gateway, now time.Time) (out []entry) {
	var added []entry
	for _, g := range configured {
		same := func(e entry) bool { return e.Gateway == g }
		if !slices.ContainsFunc(known, same) && !slices.ContainsFunc(added, same) {
			added = append(added, entry{Gateway: g})
		}
	}
	for _, e := range known {
		sameHop := func(g bgp.Gateway) bool { return g.IPv6 == e.IPv6 && g.Addr == e.Addr }
		replaces := func(g bgp.Gateway) bool {
			if e.NodeLink && !g.NodeLink {
				return false // the node's address may be missing only for a moment
			}
			isNew := slices.Contains(added, entry{Gateway: g})
			return g.IPv6 == e.IPv6 && g.Link == e.Link && (isNew || g.Addr == e.Addr)
		}
		switch {
		case slices.Contains(configured, e.Gateway):
			e.expires = time.Time{}
		case slices.ContainsFunc(configured, replaces):
			continue
		case slices.ContainsFunc(learned, sameHop):
			e.expires = time.Time{}
		case e.expires.IsZero():
			e.expires = now.Add(bgp.GatewayHold)
		case !now.Before(e.expires):
			continue
		}
		out = append(out, e)
	}
	return append(out, added...)
}
