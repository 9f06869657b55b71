package flows

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// server is a TCP and a UDP socket of both families. The client's goroutine also runs the server's end, so no packet is
// under way when a call returns.
type server struct {
	tcp *net.TCPListener
	udp *net.UDPConn
}

func deadline() time.Time { return time.Now().Add(lab.Slow(time.Minute)) }

// listen retries, because a child process of another test holds a closed socket between its fork and its exec.
func listen(t *testing.T, at traffic.Space, port uint16) (s server) {
	t.Helper()
	open := func() error {
		tcp, err := (&net.ListenConfig{KeepAlive: -1}).Listen(t.Context(), "tcp", fmt.Sprint(":", port))
		if err != nil {
			return err
		}
		s.tcp = tcp.(*net.TCPListener)
		if s.udp, err = net.ListenUDP("udp", &net.UDPAddr{Port: int(port)}); err != nil {
			tcp.Close()
		}
		return err
	}
	wait.Succeeds(t, func() error { return at.Do(open) })
	t.Cleanup(func() { s.tcp.Close(); s.udp.Close() })
	return s
}

// connection has both ends of a TCP connection.
type connection struct{ client, server *net.TCPConn }

// connect must be called in the client's namespace. The kernel selects the parts of from that are zero.
func (s server) connect(from, to netip.AddrPort) (c connection, err error) {
	dialer := net.Dialer{Deadline: deadline(), KeepAlive: -1}
	if from != (netip.AddrPort{}) {
		dialer.LocalAddr, dialer.Control = net.TCPAddrFromAddrPort(from), reuseAddress
	}
	conn, err := dialer.Dial("tcp", to.String())
	if err := errors.Join(err, s.tcp.SetDeadline(deadline())); err != nil {
		return c, err
	}
	c.client = conn.(*net.TCPConn)
	c.server, err = s.tcp.AcceptTCP()
	return c, err
}

func reuseAddress(_, _ string, c syscall.RawConn) error {
	return enable(c, unix.SOL_SOCKET, unix.SO_REUSEADDR)
}

func enable(c syscall.RawConn, level, option int) (err error) {
	controlErr := c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, 1) })
	return errors.Join(controlErr, err)
}

// exchange sends size bytes, and twice as many back.
func (c connection) exchange(size int) error {
	return errors.Join(transfer(c.client, c.server, size), transfer(c.server, c.client, 2*size))
}

func transfer(from, to net.Conn, size int) error {
	data := make([]byte, size)
	_, err := from.Write(data)
	if err = errors.Join(err, to.SetDeadline(deadline())); err == nil {
		_, err = io.ReadFull(to, data)
	}
	return err
}

// finish closes the server's end first, so that the client's port is free at once.
func (c connection) finish() error {
	err := errors.Join(c.client.SetDeadline(deadline()), c.server.CloseWrite())
	_, readErr := io.ReadAll(c.client)
	return errors.Join(err, readErr, c.client.CloseWrite(), c.client.Close(), c.server.Close())
}

func (c connection) reset() error {
	err := errors.Join(c.server.SetDeadline(deadline()), c.client.SetLinger(0), c.client.Close())
	_, _ = io.ReadAll(c.server) // until the reset arrives
	return errors.Join(err, c.server.Close())
}

// request opens a TCP connection, exchanges data and closes it.
func (s server) request(from, to netip.AddrPort, size int) error {
	c, err := s.connect(from, to)
	if err != nil {
		return err
	}
	return errors.Join(c.exchange(size), c.finish())
}

// datagram sends size bytes from a new UDP socket, and reply bytes back unless that is 0.
func (s server) datagram(from, to netip.AddrPort, size, reply int) error {
	conn, err := net.DialUDP("udp", net.UDPAddrFromAddrPort(from), net.UDPAddrFromAddrPort(to))
	if err != nil {
		return err
	}
	defer conn.Close()
	data := make([]byte, max(size, reply))
	_, err = conn.Write(data[:size])
	if err := errors.Join(err, conn.SetDeadline(deadline()), s.udp.SetDeadline(deadline())); err != nil {
		return err
	}
	_, client, err := s.udp.ReadFromUDPAddrPort(data)
	if err != nil || reply == 0 {
		return err
	}
	if _, err = s.udp.WriteToUDPAddrPort(data[:reply], client); err == nil {
		_, err = conn.Read(data)
	}
	return err
}

// route describes one connection in each family.
type route struct {
	from, to traffic.Space
	source   pair // default: the kernel selects it
	target   pair // default: the addresses of the pod to
	port     uint16
}

// each calls f in the client's namespace for both families.
func (r route) each(t *testing.T, f func(from, to netip.AddrPort) error) {
	t.Helper()
	if r.target == (pair{}) {
		r.target = addressesOf(r.to.(*lab.Pod))
	}
	for i, target := range r.target {
		must(t, r.from.Do(func() error { return f(netip.AddrPortFrom(r.source[i], 0), netip.AddrPortFrom(target, r.port)) }))
	}
}

// request makes one short TCP connection in each family, and returns the port.
func (r route) request(t *testing.T) uint16 {
	t.Helper()
	s := listen(t, r.to, r.port)
	defer s.tcp.Close()
	defer s.udp.Close()
	r.each(t, func(from, to netip.AddrPort) error { return s.request(from, to, 100) })
	return r.port
}

type connections []connection

// open makes one TCP connection in each family, which lasts until the test ends.
func (r route) open(t *testing.T) (all connections) {
	t.Helper()
	s := listen(t, r.to, r.port)
	r.each(t, func(from, to netip.AddrPort) error {
		c, err := s.connect(from, to)
		if err == nil {
			all = append(all, c)
			t.Cleanup(func() { c.client.Close(); c.server.Close() })
		}
		return err
	})
	all.exchange(t)
	return all
}

func (all connections) exchange(t *testing.T) {
	t.Helper()
	for _, c := range all {
		for range 5 {
			must(t, c.exchange(300))
		}
		// Send the delayed acknowledgement now, so that the connection is silent afterwards.
		raw, err := c.client.SyscallConn()
		must(t, err)
		must(t, enable(raw, unix.SOL_TCP, unix.TCP_QUICKACK))
	}
}

// attempt sends one SYN in each family, below the rate limit of denied packets, and returns the port.
func (r route) attempt(t *testing.T) uint16 {
	t.Helper()
	time.Sleep(time.Second / frame.NFLOGRatePerSource)
	r.each(t, sendSYN)
	return r.port
}

func sendSYN(from, to netip.AddrPort) error {
	fd, err := startConnect(from, to)
	return errors.Join(err, unix.Close(fd))
}

// startConnect returns a socket that has sent its SYN. The caller closes it, also after an error.
func startConnect(from, to netip.AddrPort) (fd int, err error) {
	family, target := sockaddr(to)
	fd, err = unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err == nil && from.IsValid() {
		_, source := sockaddr(from)
		err = unix.Bind(fd, source)
	}
	if err == nil {
		err = unix.Connect(fd, target)
	}
	if errors.Is(err, unix.EINPROGRESS) {
		err = nil
	}
	return fd, err
}

func sockaddr(a netip.AddrPort) (family int, _ unix.Sockaddr) {
	if a.Addr().Is4() {
		return unix.AF_INET, &unix.SockaddrInet4{Addr: a.Addr().As4(), Port: int(a.Port())}
	}
	return unix.AF_INET6, &unix.SockaddrInet6{Addr: a.Addr().As16(), Port: int(a.Port())}
}
