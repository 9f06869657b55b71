package listener_test

import (
	"net"
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/kernel/listener"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestListens(t *testing.T) {
	sandbox.Unshare(t)
	for _, host := range []string{"127.0.0.1", "::1"} {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(host)})
		if err != nil {
			t.Fatal(err)
		}
		to := netip.MustParseAddrPort(l.Addr().String())
		if open, err := listener.Listens(t.Context(), to); !open || err != nil {
			t.Errorf("%s with a listener: %v, %v", to, open, err)
		}
		// The first connection that the server accepts is the client's, not the probe's.
		client, err := net.Dial("tcp", to.String())
		if err != nil {
			t.Fatal(err)
		}
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if got, want := server.RemoteAddr().String(), client.LocalAddr().String(); got != want {
			t.Errorf("the server accepted a connection from %s, want %s", got, want)
		}
		server.Close()
		client.Close()
		l.Close()
		if open, err := listener.Listens(t.Context(), to); open || err != nil {
			t.Errorf("%s without a listener: %v, %v", to, open, err)
		}
	}
}
