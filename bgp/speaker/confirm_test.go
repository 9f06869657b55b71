package speaker

import (
	"bytes"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/bgp/sanitize"
)

// scriptedConn returns the peer's messages from in, and records the type of each written message.
type scriptedConn struct {
	net.Conn
	in bytes.Buffer

	mu      sync.Mutex
	written []byte
}

func (c *scriptedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

func (c *scriptedConn) Write(msg []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.written = append(c.written, msg[sanitize.HeaderLength-1])
	return len(msg), nil
}

// take returns the types that were written since the last call.
func (c *scriptedConn) take() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	written := c.written
	c.written = nil
	return written
}

func TestLateConfirm(t *testing.T) {
	const (
		open         = bgp.BGP_MSG_OPEN
		keepalive    = bgp.BGP_MSG_KEEPALIVE
		notification = bgp.BGP_MSG_NOTIFICATION
	)
	messages := map[byte]*bgp.BGPMessage{
		open:         bgp.NewBGPOpenMessage(65002, 90, "192.0.2.1", nil),
		keepalive:    bgp.NewBGPKeepAliveMessage(),
		notification: bgp.NewBGPNotificationMessage(bgp.BGP_ERROR_CEASE, 7, nil),
	}
	type step struct {
		send, receive byte   // neither: confirmTimeout passes
		want          []byte // the messages that this step puts on the wire
	}
	opens := []step{{send: open, want: []byte{open}}, {receive: open}}
	tests := []struct {
		name     string
		accepted bool
		steps    []step
	}{
		{"dialled", false, []step{
			{send: keepalive, want: []byte{keepalive}},
			{receive: keepalive},
		}},
		{"accepted", true, []step{
			{send: keepalive},
			{receive: keepalive, want: []byte{keepalive}},
			{receive: keepalive},
			{send: keepalive, want: []byte{keepalive}},
		}},
		{"the peer waits too", true, []step{
			{send: keepalive},
			{want: []byte{keepalive}},
			{receive: keepalive},
		}},
		{"the peer refuses", true, []step{
			{send: keepalive},
			{receive: notification},
		}},
	}
	for _, tt := range tests {
		run := func(t *testing.T) {
			wire := &scriptedConn{}
			conn := newFilteredConn(wire, tt.accepted)
			for i, s := range slices.Concat(opens, tt.steps) {
				switch {
				case s.send != 0:
					_, err := conn.Write(serialize(t, messages[s.send]))
					must(t, err)
				case s.receive != 0:
					msg := serialize(t, messages[s.receive])
					wire.in.Write(msg)
					_, err := io.ReadFull(conn, msg)
					must(t, err)
				default:
					time.Sleep(confirmTimeout)
				}
				synctest.Wait()
				if got := wire.take(); !slices.Equal(got, s.want) {
					t.Fatalf("step %d wrote the message types %v, want %v", i, got, s.want)
				}
			}
		}
		t.Run(tt.name, func(t *testing.T) { synctest.Test(t, run) })
	}
}

func serialize(t *testing.T, m *bgp.BGPMessage) []byte {
	t.Helper()
	msg, err := m.Serialize()
	must(t, err)
	return msg
}
