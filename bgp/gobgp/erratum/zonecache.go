// Upstream defect: GoBGP v3.37.0, pkg/server/fsm.go, connectLoop dials a link-local peer by its link's name. Package net
// caches the link's index for a minute, so a link that was created again is unreachable for that long.
// Test: bgp/gobgp.TestLinkIsCreatedAgain_Slow.

package erratum

import (
	"net"
	"net/netip"
	"time"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// zoneRefresh is how often the cache is refreshed while GoBGP tries to connect to a link-local peer.
const zoneRefresh = 3 * time.Second

// startZoneRefresh is called when GoBGP starts to connect to a peer. s.mu is held.
func (s *Sessions) startZoneRefresh(a netip.Addr) {
	if s.refreshing || a.Zone() == "" {
		return
	}
	s.refreshing = true
	go func() {
		for time.Sleep(zoneRefresh); s.dialsLinkLocal(); time.Sleep(zoneRefresh) {
			// Only the lookup of an unknown name renews the cache. No link can have this one, so the bind fails.
			if c, err := net.ListenUDP("udp6", &net.UDPAddr{IP: net.ParseIP("fe80::1"), Zone: "/"}); err == nil {
				_ = c.Close()
			}
		}
	}()
}

// dialsLinkLocal reports whether a peer with a zone is in state Active, and so whether the refresh continues.
func (s *Sessions) dialsLinkLocal() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refreshing = false
	for a, p := range s.peers {
		s.refreshing = s.refreshing || a.Zone() != "" && p.state == bgp.BGP_FSM_ACTIVE.String()
	}
	return s.refreshing
}
