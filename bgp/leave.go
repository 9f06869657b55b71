package bgp

import (
	"fmt"
	"net/netip"
	"slices"
)

// LeaveRouters sets s.Left to the routers among addrs. It returns a warning for each one that cannot be left.
func (s *Speaker) LeaveRouters(addrs []netip.Addr) (warnings []string) {
	s.Left = nil
	if len(addrs) == 0 {
		return nil
	}
	for i := range s.Peers {
		p := &s.Peers[i]
		if p.Node != "" || p.Workload != "" || !slices.Contains(addrs, p.Addr) {
			continue
		}
		// The speaker's policies ignore zones, so they would drain both sessions.
		twin := slices.IndexFunc(s.Peers, func(o Peer) bool {
			return o.Addr.WithZone("") == p.Addr.WithZone("") && !slices.Contains(addrs, o.Addr)
		})
		if twin >= 0 {
			warnings = append(warnings, fmt.Sprintf("traffic stays on the lossy uplink to %s, because the peer %s has the same address; "+
				"give the routers' interfaces different link-local addresses", p.Addr, s.Peers[twin].Addr))
			continue
		}
		s.Left = append(s.Left, p.Addr)
	}
	return warnings
}
