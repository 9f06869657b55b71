// Upstream defect: GoBGP v3.37.0, pkg/server/fsm.go, connectLoop dials a link-local peer by its link's name. Package net
// caches the link's index for a minute, so a link that was created again is unreachable for that long.
// Test: bgp/gobgp.TestLinkIsCreatedAgain.

package erratum

import (
	"net"
	"net/netip"
)

// refreshZoneCache makes package net read the links again if the peer has a zone.
func refreshZoneCache(peer netip.Addr) {
	if zone := peer.Zone(); zone != "" {
		_, _ = net.InterfaceByName(zone) // the agent reports a missing link
	}
}
