package capture

import (
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// loopback is a client and a trusted server on the host.
type loopback struct {
	*testing.T
	client, server *net.UDPConn
	socket         *Socket
}

func (l *loopback) must(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

// exchange sends a query and an answer, releases the answer if it is queued, and returns the captured kinds.
func (l *loopback) exchange() (kinds []Kind) {
	l.Helper()
	_, queryErr := l.client.Write([]byte("query"))
	_, answerErr := l.server.WriteTo([]byte("answer"), l.client.LocalAddr())
	l.must(errors.Join(queryErr, answerErr))
	sandbox.Until(l, "the answer", func() bool {
		if err := l.socket.ReceiveNow(func(p Packet) {
			if kinds = append(kinds, p.Kind); p.Kind == Answer {
				l.must(l.socket.Release([]uint32{p.ID}))
			}
		}); !errors.Is(err, unix.EAGAIN) {
			l.must(err)
		}
		l.must(l.client.SetReadDeadline(time.Now().Add(10 * time.Millisecond)))
		_, err := l.client.Read(make([]byte, 10))
		return err == nil
	})
	return kinds
}

func (l *loopback) wantNothing(when string) {
	l.Helper()
	if got := l.exchange(); len(got) > 0 {
		l.Errorf("%s: captured %v, want nothing", when, got)
	}
}

// whileActive sends a heartbeat and calls f. If a busy machine has let the heartbeat expire meanwhile, it starts again.
func (l *loopback) whileActive(f func()) {
	l.Helper()
	sandbox.Until(l, "an attempt within one heartbeat", func() bool {
		l.drain()
		expiry := time.Now().Add(HeartbeatTimeout / 2)
		l.must(Heartbeat())
		f()
		return time.Now().Before(expiry)
	})
}

func (l *loopback) drain() {
	l.Helper()
	sandbox.Until(l, "an empty socket", func() bool { return errors.Is(l.socket.ReceiveNow(func(Packet) {}), unix.EAGAIN) })
}

// wantCapture checks that a query and its answer are captured after a heartbeat.
func (l *loopback) wantCapture(when string) {
	l.Helper()
	var got []Kind
	l.whileActive(func() { got = l.exchange() })
	if !slices.Equal(got, []Kind{Query, Answer}) {
		l.Errorf("%s: captured %v, want a query and an answer", when, got)
	}
}

// checkBacklog checks that an expired deadline applies after the marked packets, and before most of the later ones.
func (l *loopback) checkBacklog() {
	const queries = 4 * MaxBatch
	send := func() {
		for range queries {
			_, err := l.client.Write([]byte("query"))
			l.must(err)
		}
	}
	l.whileActive(func() {
		send()
		l.must(l.socket.MarkBacklog())
		send()
	})
	l.socket.SetDeadline(time.Now())
	var err error
	received := 0
	for err == nil {
		err = l.socket.Receive(func(Packet) { received++ })
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) || received < queries || received > queries+MaxBatch {
		l.Errorf("%v after %d packets, want the deadline within one batch after %d", err, received, queries)
	}
	l.drain()
}

func TestCapture(t *testing.T) {
	sandbox.Unshare(t)
	sandbox.Run(t, "ip", "link", "set", "lo", "up")
	l, addr := &loopback{T: t}, netip.MustParseAddrPort("127.0.0.53:5353")
	var err error
	l.server, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	l.must(err)
	defer l.server.Close()
	l.client, err = net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(addr))
	l.must(err)
	defer l.client.Close()
	l.socket, err = Open(t.Context())
	l.must(err)
	defer l.socket.Close()
	if _, err := Open(t.Context()); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("second socket: %v", err)
	}
	if Heartbeat() == nil {
		t.Error("the missing table is not detected")
	}

	table, clients := owned.New(owned.DNS, slog.Default(), func() {}), Clients([]string{"cali1"}, true, QueueStatement())
	defer table.Close()
	l.must(table.Sync(t.Context(), slices.Concat(clients, Servers(model.DNSServers{Trusted: []netip.AddrPort{addr}})), true))
	l.wantNothing("before a heartbeat")
	have, err := table.Read()
	l.must(err)
	l.must(table.Sync(t.Context(), slices.Concat(clients, KeepServers(have)), true))
	l.wantCapture("with the kept servers")
	// Operators save their firewall with nft(8), which must be able to load it again. This kernel may lack nft_queue.
	sandbox.Run(t, "sh", "-c", "nft list ruleset | grep -iv queue | unshare -n nft -f -")
	sandbox.Until(t, "the end of the heartbeat", func() bool { return len(l.exchange()) == 0 })
	l.wantCapture("after the next heartbeat")
	l.checkBacklog()
	l.must(l.socket.Bypass())
	l.wantNothing("after Bypass")
}
