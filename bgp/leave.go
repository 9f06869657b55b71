package bgp

import (
	"fmt"
	"net/netip"
	"slices"
)

// LeaveRouters sets s.Left and s.Detoured, and returns a warning for each router that cannot be left. earlier is the
// previous value of now, until the fabric has converged.
//
// A router takes its detour only while the other routers avoid it. Otherwise packets would loop between them for a moment.
func (s *Speaker) LeaveRouters(now, earlier []netip.Addr) (warnings []string) {
	s.Left, s.Detoured = nil, nil
	addrs := slices.Concat(now, earlier)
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
		if slices.Contains(now, p.Addr) && slices.Contains(earlier, p.Addr) {
			s.Detoured = append(s.Detoured, p.Addr)
		}
	}
	return warnings
}
