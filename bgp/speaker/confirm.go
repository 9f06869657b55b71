// Upstream defect: GoBGP v3.37.0, pkg/server/fsm.go, active does not resolve a connection collision (RFC 4271, section
// 6.8). If it accepts a connection while it dials the same peer, it abandons the dialled one. The peer can reach
// Established first, and only then accept the abandoned connection. It takes that for a second restart, and deletes the
// routes that it kept for the first (RFC 4724, section 4.2). Test: bgp/gobgp.TestCollisionAtRestart_Timing.

package speaker

import (
	"net"
	"slices"
	"sync"
	"time"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/bgp/sanitize"
)

// confirmTimeout bounds the wait for a peer that sends its KEEPALIVE only after ours, against RFC 4271, section 8.2.2.
const confirmTimeout = 2 * time.Second

// lateConfirm holds back the first KEEPALIVE on an accepted connection until the peer's KEEPALIVE has arrived. The peer
// stays in OpenConfirm for that round trip. An abandoned connection reaches it before our OPEN, so it is an ordinary
// collision.
//
// A dialled connection holds nothing back, so two such speakers do not wait for each other.
type lateConfirm struct {
	conn net.Conn

	mu      sync.Mutex
	waiting bool // the connection was accepted, and release has not been called
	held    []byte
}

// hold reports whether it has taken a KEEPALIVE, which the caller then must not write.
func (l *lateConfirm) hold(keepalive []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting && l.held == nil {
		l.held = slices.Clone(keepalive)
		time.AfterFunc(confirmTimeout, l.release)
	}
	return l.waiting
}

// release writes the held KEEPALIVE, if there is one.
func (l *lateConfirm) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held != nil {
		_, _ = l.conn.Write(l.held) // GoBGP's next read reports a broken connection
	}
	l.held = nil
	l.waiting = false
}

func isKeepalive(msg []byte) bool {
	return msg[sanitize.HeaderLength-1] == bgp.BGP_MSG_KEEPALIVE
}
