package speaker

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// tcpPair returns both ends of a connection on the loopback device.
func tcpPair(t *testing.T) (local, peer net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	local, err = net.Dial("tcp", listener.Addr().String())
	must(t, err)
	t.Cleanup(func() { local.Close() })
	peer, err = listener.Accept()
	must(t, err)
	t.Cleanup(func() { peer.Close() })
	must(t, peer.SetDeadline(time.Now().Add(time.Minute)))
	return local, peer
}

func TestNotificationReachesSendingPeer(t *testing.T) {
	cease := serialize(t, bgp.NewBGPNotificationMessage(bgp.BGP_ERROR_CEASE, bgp.BGP_ERROR_SUB_PEER_DECONFIGURED, nil))
	keepalive := serialize(t, bgp.NewBGPKeepAliveMessage())
	tests := []struct {
		name      string
		filtered  bool
		last      []byte
		wantReset bool
	}{
		{"plain GoBGP", false, cease, true},
		{"after a NOTIFICATION", true, cease, false},
		{"without a NOTIFICATION", true, keepalive, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			conn, peer := tcpPair(t)
			if tt.filtered {
				filtered := newFilteredConn(conn, false)
				filtered.lingerTimeout = time.Hour
				conn = filtered
			}
			_, err := conn.Write(tt.last)
			must(t, err)
			must(t, conn.Close())

			_, err = peer.Write(make([]byte, 64<<20)) // more than both sockets can buffer
			if reset := err != nil; reset != tt.wantReset {
				t.Fatalf("the peer's write returned %v, want a reset: %v", err, tt.wantReset)
			}
			if tt.wantReset {
				return
			}
			got, err := io.ReadAll(peer)
			must(t, err)
			if !bytes.Equal(got, cease) {
				t.Errorf("the peer read %x, want %x", got, cease)
			}
			must(t, peer.Close())
			lingering.Wait()
		})
	}
}

func TestLingerEndsWithoutPeer(t *testing.T) {
	conn, peer := tcpPair(t)
	linger(conn, time.Millisecond)
	must(t, conn.Close())
	lingering.Wait()
	if _, err := peer.Write(make([]byte, 64<<20)); err == nil {
		t.Error("the socket is still open")
	}
}
