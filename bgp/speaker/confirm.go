// Upstream defect: GoBGP v3.37.0, pkg/server/fsm.go, active does not resolve a connection collision (RFC 4271, section
// 6.8). If it accepts a connection while it dials the same peer, it abandons the dialled one. The peer can reach
// Established first, and only then accept the abandoned connection. It takes that for a second restart, and deletes the
// routes that it kept for the first (RFC 4724, section 4.2). Test: bgp/gobgp.TestCollisionAtRestart.

package speaker

import (
	"net"
	"slices"
	"sync"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/bgp/sanitize"
)

// lateConfirm holds back the first KEEPALIVE on an accepted connection until the peer's KEEPALIVE has arrived. The peer
// stays in OpenConfirm for that round trip. An abandoned connection reaches it before our OPEN, so it is an ordinary
// collision.
//
// A dialled connection holds nothing back, so two such speakers do not wait for each other.
type lateConfirm struct {
	mu      sync.Mutex
	waiting bool // the connection was accepted, and the peer has sent no KEEPALIVE
	held    []byte
}

// hold reports whether it has taken msg, which the caller then must not write. It takes only the first KEEPALIVE. So a
// peer that waits for ours receives the next one, after the keepalive interval.
func (l *lateConfirm) hold(msg []byte) bool {
	if !isKeepalive(msg) {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.waiting || l.held != nil {
		return false
	}
	l.held = slices.Clone(msg)
	return true
}

// release writes the held KEEPALIVE to conn if received is the peer's first one.
func (l *lateConfirm) release(conn net.Conn, received []byte) error {
	if !isKeepalive(received) {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	held := l.held
	l.held = nil
	l.waiting = false
	if held == nil {
		return nil
	}
	_, err := conn.Write(held)
	return err
}

func isKeepalive(msg []byte) bool {
	return msg[sanitize.HeaderLength-1] == bgp.BGP_MSG_KEEPALIVE
}
