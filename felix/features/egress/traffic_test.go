package egress

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/test/sandbox"
)

var wait = sandbox.Wait{Timeout: time.Minute, Interval: 5 * time.Millisecond, MaxInterval: 200 * time.Millisecond}

func deadline() time.Time { return time.Now().Add(sandbox.Slow(wait.Timeout)) }

func in[T io.Closer](t *testing.T, ns string, open func() (T, error)) (out T) {
	t.Helper()
	if err := sandbox.Do(ns, func() (err error) { out, err = open(); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { out.Close() })
	return out
}

// connection is a TCP connection with both ends.
type connection struct {
	client, server net.Conn
}

// connect opens a connection from one namespace to an address in another.
func connect(t *testing.T, from, at string, to netip.Addr) connection {
	t.Helper()
	listener := in(t, at, func() (*net.TCPListener, error) {
		return net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(to, 0)))
	})
	defer listener.Close()
	dialer := net.Dialer{Deadline: deadline(), KeepAlive: -1}
	c := connection{client: in(t, from, func() (net.Conn, error) { return dialer.Dial("tcp", listener.Addr().String()) })}
	_ = listener.SetDeadline(deadline())
	c.server = in(t, at, listener.Accept)
	_ = c.server.(*net.TCPConn).SetKeepAlive(false)
	return c
}

func (c connection) source() netip.AddrPort { return c.server.RemoteAddr().(*net.TCPAddr).AddrPort() }

// transfer sends bytes from one end to the other.
func transfer(from, to net.Conn, size int) error {
	_, _ = from.SetDeadline(deadline()), to.SetDeadline(deadline())
	sent := make(chan error, 1)
	go func() { _, err := from.Write(make([]byte, size)); sent <- err }()
	_, err := io.CopyN(io.Discard, to, int64(size))
	return errors.Join(err, <-sent)
}

// exchange sends bytes in both directions, the server first.
func (c connection) exchange(t *testing.T, size int) {
	t.Helper()
	for _, ends := range [][2]net.Conn{{c.server, c.client}, {c.client, c.server}} {
		if err := transfer(ends[0], ends[1], size); err != nil {
			t.Fatalf("%s to %s: %v", ends[0].LocalAddr(), ends[0].RemoteAddr(), err)
		}
	}
}

// wantSource checks the source of a pod's connections to a server, in both families.
func (p *testPod) wantSource(server, want pair) {
	l := p.node.lab
	l.t.Helper()
	for _, f := range families {
		c := connect(l.t, p.ns, l.server, server[f])
		if c.exchange(l.t, 100_000); c.source().Addr() != want[f] {
			l.t.Errorf("%s on %s has the source %s, want %s", p.Pod, p.node.name, c.source(), want[f])
		}
	}
}

// flow is a UDP socket and the socket to which it sends.
type flow struct {
	t              *testing.T
	client, server *net.UDPConn
}

func newFlow(t *testing.T, from, at string, to netip.Addr) flow {
	t.Helper()
	server := listenUDP(t, at, netip.AddrPortFrom(to, 0))
	return flow{t, dialUDP(t, from, server.LocalAddr().(*net.UDPAddr).AddrPort()), server}
}

func listenUDP(t *testing.T, ns string, at netip.AddrPort) *net.UDPConn {
	t.Helper()
	return in(t, ns, func() (*net.UDPConn, error) { return net.ListenUDP("udp", net.UDPAddrFromAddrPort(at)) })
}

func dialUDP(t *testing.T, from string, to netip.AddrPort) *net.UDPConn {
	t.Helper()
	return in(t, from, func() (*net.UDPConn, error) { return net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to)) })
}

func (f flow) send() { _, _ = f.client.Write([]byte("lost")) }

// deliver calls send until a socket receives data, and returns its source. Any other datagram fails the test.
func deliver(t *testing.T, to *net.UDPConn, data []byte, send func()) (from netip.AddrPort) {
	t.Helper()
	buf := make([]byte, 1<<16)
	wait.Until(t, "a datagram arrives at "+to.LocalAddr().String(), func() bool {
		send()
		_ = to.SetReadDeadline(time.Now().Add(sandbox.Slow(50 * time.Millisecond)))
		n, source, err := to.ReadFromUDPAddrPort(buf)
		if from = source; err == nil && (n == 0 || string(buf[:n]) == "lost") {
			t.Errorf("received the datagram %q from %s", buf[:n], from)
		}
		return err == nil && bytes.Equal(buf[:n], data)
	})
	return from
}

// request sends a datagram until it arrives, and returns its source.
func (f flow) request(data []byte) netip.AddrPort {
	f.t.Helper()
	return deliver(f.t, f.server, data, func() { _, _ = f.client.Write(data) })
}

// reply sends a datagram from the server until it arrives.
func (f flow) reply(data []byte, to netip.AddrPort) {
	f.t.Helper()
	deliver(f.t, f.client, data, func() { _, _ = f.server.WriteToUDPAddrPort(data, to) })
}

// wantNothing checks that a socket has no datagram and no error. The caller has seen the packet being dropped. It
// skips the datagrams in repeated, which deliver may have sent twice.
func wantNothing(t *testing.T, c *net.UDPConn, repeated ...string) {
	t.Helper()
	for buf := make([]byte, 64); ; {
		_ = c.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
		n, from, err := c.ReadFrom(buf)
		if err == nil && slices.Contains(repeated, string(buf[:n])) {
			continue
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("received %d bytes from %v, %v", n, from, err)
		}
		return
	}
}

// ping sends echo requests until a reply arrives. They have the identifier of probes.
func ping(t *testing.T, from string, to netip.Addr, size int) {
	t.Helper()
	f := familyOf(to)
	c := in(t, from, func() (net.PacketConn, error) { return net.ListenPacket(pick(f, "ip4:1", "ip6:58"), "") })
	request := append([]byte{pick[byte](f, 8, 128), 0, 0, 0, probeID >> 8, probeID & 0xff, 0, 1}, make([]byte, size)...)
	binary.BigEndian.PutUint16(request[2:], checksum.Internet(request))
	buf := make([]byte, 2*len(request))
	wait.Until(t, "an echo reply from "+to.String(), func() bool {
		_, _ = c.WriteTo(request, &net.IPAddr{IP: to.AsSlice()})
		_ = c.SetReadDeadline(time.Now().Add(sandbox.Slow(50 * time.Millisecond)))
		n, _, err := c.ReadFrom(buf)
		return err == nil && n == len(request) && buf[0] == pick[byte](f, 0, 129)
	})
}
