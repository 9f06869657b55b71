package reach

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// sockets checks the headline for each way to bind a socket in a pod and in a node, and compares TCP with real packets.
func (f *fabric) sockets(t *testing.T) {
	f.manifests.Write(t, "policies.yaml", "")
	f.PodsTalk(t, time.Minute)
	const arrives, only, nothing = "arrives", "is refused: .* listens only on ", "is refused: nothing listens"
	from := f.places[0]
	for _, to := range []place{f.places[2], f.places[f.pods]} {
		for _, c := range []struct{ network, host, v4, v6 string }{
			{"tcp", "", arrives, arrives},
			{"tcp4", "0.0.0.0", arrives, only + "TCP 0.0.0.0:7070"},
			{"tcp6", "::", only + "TCP [::]:7070", arrives},
			{"tcp4", "127.0.0.1", only + "TCP 127.0.0.1:7070, a loopback address", only},
			{"tcp4", to.addr(false).String(), arrives, only},
			{"udp", "", arrives, arrives},
			{"udp4", "127.0.0.1", only + "UDP 127.0.0.1:7070, a loopback address", only},
		} {
			protocol, other := model.ProtocolTCP, model.ProtocolUDP
			var socket io.Closer
			if err := to.do(func() (err error) {
				address := net.JoinHostPort(c.host, fmt.Sprint(closedPort))
				if strings.HasPrefix(c.network, "udp") {
					protocol, other = other, protocol
					socket, err = net.ListenPacket(c.network, address)
				} else {
					socket, err = net.Listen(c.network, address)
				}
				return err
			}); err != nil {
				t.Fatal(err)
			}
			f.wantHeadline(t, from.addr(false), to.addr(false), protocol, c.v4)
			f.wantHeadline(t, from.addr(true), to.addr(true), protocol, c.v6)
			f.wantHeadline(t, from.addr(false), to.addr(false), other, nothing)
			for v6, want := range map[bool]string{false: c.v4, true: c.v6} {
				a := attempt{from: from, to: to, v6: v6, port: closedPort}
				if protocol == model.ProtocolTCP && a.arrives(t.Context(), true) != (want == arrives) {
					t.Errorf("%s with %s %s: a real connection contradicts %q", a, c.network, c.host, want)
				}
			}
			socket.Close()
		}
	}
}

// wantHeadline checks the headline of a connection to closedPort. In want, ".*" stands for the recipient.
func (f *fabric) wantHeadline(t *testing.T, from, to netip.Addr, protocol uint8, want string) {
	t.Helper()
	got, err := explain.TraceConnection(scenario.Context(t, time.Minute), f, explain.Connection{From: from.String(), To: to.String(), Protocol: protocol, Port: closedPort})
	if err != nil {
		t.Fatal(err)
	}
	headline := got[0].Text().Summary
	begin, rest, _ := strings.Cut(want, ".*")
	if !strings.HasPrefix(headline, begin) || !strings.Contains(headline, rest) || strings.Contains(headline, "not checked") {
		t.Errorf("%q, want %q\n%s", headline, want, describe(got[0]))
	}
}
