package speaker

import (
	"bufio"
	"net"
	"sync/atomic"
	"time"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/bgp/sanitize"
)

// resetHeader has the length 0. GoBGP stops reading at it, and ends the session with a NOTIFICATION. After a read error
// it would keep the peer's routes for a graceful restart.
var resetHeader [sanitize.HeaderLength]byte

// filteredConn is the connection of one session as GoBGP sees it. GoBGP reads in one goroutine at a time, and writes one
// whole message with each call.
type filteredConn struct {
	net.Conn
	session  sanitize.Session
	in       *bufio.Reader
	buffer   []byte // the sanitized form of the last message
	unread   []byte
	confirm  lateConfirm
	rejected atomic.Pointer[sanitize.Error]
	closed   atomic.Bool
	// notified is true after a NOTIFICATION was written. The socket then outlives Close for up to lingerTimeout.
	notified      atomic.Bool
	lingerTimeout time.Duration
	// established is called once, by the next LocalAddr. Only GoBGP's server goroutine uses it.
	established func()
}

// newFilteredConn wraps c. accepted is true if the peer opened the connection.
func newFilteredConn(c net.Conn, accepted bool) *filteredConn {
	return &filteredConn{
		Conn:          c,
		in:            bufio.NewReaderSize(c, sanitize.MaxLength),
		confirm:       lateConfirm{conn: c, waiting: accepted},
		lingerTimeout: lingerTimeout,
	}
}

func (c *filteredConn) Read(p []byte) (int, error) {
	for len(c.unread) == 0 {
		if err := c.nextMessage(); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *filteredConn) nextMessage() error {
	if c.closed.Load() || c.rejected.Load() != nil {
		return net.ErrClosed
	}
	header, err := c.in.Peek(sanitize.HeaderLength)
	if err != nil {
		return err
	}
	length, fault := sanitize.Length(header)
	if fault == nil {
		msg, err := c.in.Peek(length)
		if err != nil {
			return err
		}
		if isKeepalive(msg) {
			c.confirm.release()
		}
		c.buffer, fault = c.session.Receive(c.buffer[:0], msg)
		c.unread = c.buffer
	}
	if fault != nil {
		c.rejected.Store(fault)
		c.unread = resetHeader[:]
	}
	_, err = c.in.Discard(length)
	return err
}

func (c *filteredConn) Write(msg []byte) (int, error) {
	if isKeepalive(msg) && c.confirm.hold(msg) {
		return len(msg), nil
	}
	out := c.session.Send(msg)
	notification := msg[sanitize.HeaderLength-1] == bgp.BGP_MSG_NOTIFICATION
	if e := c.rejected.Load(); e != nil && notification {
		out = e.Notification()
	}
	if _, err := c.Conn.Write(out); err != nil {
		return 0, err
	}
	if notification {
		c.notified.Store(true)
	}
	return len(msg), nil
}

// SetWriteDeadline ignores the deadline of a session with the hold time 0. GoBGP sets it to the present, so that every
// write would fail (fsm.go, sendMessageloop).
func (c *filteredConn) SetWriteDeadline(t time.Time) error {
	if !c.session.HoldTimer() {
		return nil
	}
	return c.Conn.SetWriteDeadline(t)
}

// LocalAddr is GoBGP's only call between the creation of an established session's queue and the start of its sender
// (server.go, handleFSMMessage).
func (c *filteredConn) LocalAddr() net.Addr {
	if c.established != nil {
		c.established()
		c.established = nil
	}
	return c.Conn.LocalAddr()
}

// Close succeeds on a closed connection. GoBGP closes it again when the peer is deleted, and would log an error.
func (c *filteredConn) Close() error {
	if c.closed.Swap(true) {
		return nil
	}
	if c.notified.Load() {
		linger(c.Conn, c.lingerTimeout)
	}
	return c.Conn.Close()
}
