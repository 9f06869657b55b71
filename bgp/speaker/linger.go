// Upstream defect: GoBGP v3.37.0, pkg/server/fsm.go closes a connection directly after a NOTIFICATION. The kernel answers
// further data with a reset. A peer that is still sending then gets a write error before it reads the NOTIFICATION. It
// keeps this node's routes for a graceful restart (RFC 4724, section 4.2). Test: TestNotificationReachesSendingPeer.

package speaker

import (
	"io"
	"net"
	"sync"
	"time"
)

// lingerTimeout is the time that a peer has to read a NOTIFICATION and to close its side.
const lingerTimeout = time.Second

// lingering counts the sockets that linger holds. The process must not end before they are closed.
var lingering sync.WaitGroup

// linger shuts down the sending side of conn, and keeps its socket open until the peer closes it or timeout has passed.
// It discards the received data. It returns at once, and the caller still closes conn.
func linger(conn net.Conn, timeout time.Duration) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok || tcp.CloseWrite() != nil {
		return
	}
	socket, err := tcp.File()
	if err != nil {
		return
	}
	lingering.Go(func() {
		defer socket.Close()
		if socket.SetReadDeadline(time.Now().Add(timeout)) == nil {
			_, _ = io.Copy(io.Discard, socket)
		}
	})
}
