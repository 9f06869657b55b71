// Upstream defect: GoBGP v3.37.0, pkg/server/fsm.go, active sets the minimum TTL of an incoming connection only after
// accept(2). Messages that arrived earlier are read whatever their TTL was, and can establish a session with routes.
// Test: bgp/gobgp.TestTTLSecurityOfIncomingConnection.

package erratum

import (
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// maxSYN bounds the IP and TCP headers of a saved SYN, in bytes.
const maxSYN = 1024

// saveSYNs makes the listeners keep the headers of each connection's SYN. s.mu is held.
func (s *Sessions) saveSYNs(a netip.Addr) error {
	for fd := range s.listeners(a) {
		if err := unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_SAVE_SYN, 1); err != nil {
			return fmt.Errorf("TTL security: TCP_SAVE_SYN: %w", err)
		}
	}
	return nil
}

// closeDistant resets the incoming connections of a peer whose SYN had too low a TTL (RFC 5082), or was not saved
// because of SYN cookies. s.mu is held.
func (s *Sessions) closeDistant(a netip.Addr, p *peerState) {
	if p.minTTL == 0 {
		return
	}
	offset := 7 // of the hop limit in the IPv6 header
	if a.Is4() {
		offset = 8
	}
	for fd, accepted := range s.connections(fullScan, a, p) {
		if !accepted {
			continue
		}
		switch syn := getsockopt(fd, unix.IPPROTO_TCP, unix.TCP_SAVED_SYN, maxSYN); {
		case len(syn) <= offset:
			abort(fd)
		case syn[offset] < p.minTTL:
			s.logRejected(a, fmt.Sprintf("the peer's packets arrive with TTL %d, and ttlSecurity requires %d; set TTL security on both sides", syn[offset], p.minTTL))
			abort(fd)
		}
	}
}
