package traffic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// Server is a UDP echo server. It records the packets of probes, and also returns all other data. At and Port are required.
type Server struct {
	At      Space
	Address netip.Addr // default: all addresses of both families
	Port    uint16
	Name    string // for Packet.Server
	// Subscriptions sends all replies of a probe to the source of its first packet, as a feed or a SIP server does. They
	// reach another socket if a NAT reassigns that port.
	Subscriptions bool
	// OnPacket is called for each packet, also for one that belongs to no probe.
	OnPacket func(source netip.Addr)
}

// ServeUDP runs a server until ctx ends.
func (r *Prober) ServeUDP(ctx context.Context, s Server) error {
	if !s.Address.IsValid() {
		s.Address = netip.IPv6Unspecified()
	}
	var conn *net.UDPConn
	if err := s.At.Do(func() (err error) {
		conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(s.Address, s.Port)))
		return err
	}); err != nil {
		return fmt.Errorf("server on %s: %w", s.At, err)
	}
	subscribers := map[*Probe]unix.Sockaddr{} // guarded by server.mu
	server := &receiver{conn: conn, buffer: make([]byte, 1<<16), server: true, handle: func(data []byte, from unix.Sockaddr) unix.Sockaddr {
		source := addressOf(from)
		if s.OnPacket != nil {
			s.OnPacket(source.Addr())
		}
		p, number := r.parse(data)
		if p == nil {
			return from
		}
		p.update(number, func(k *Packet) {
			k.Arrived, k.Server = true, s.Name
			k.Source, k.SourcePort = source.Addr(), source.Port()
		})
		switch {
		case p.OneWay:
			return nil
		case !s.Subscriptions:
			return from
		case subscribers[p] == nil:
			subscribers[p] = from
		}
		return subscribers[p]
	}}
	r.receive(server)
	context.AfterFunc(ctx, func() {
		server.drain() // a queued packet may be a forbidden one
		conn.Close()
	})
	return withFD(conn, enlargeBuffers)
}

// ServeTCP runs an echo server for both families until ctx ends. It sends no keepalives, because their loss during a
// fault would close an idle connection.
func (r *Prober) ServeTCP(ctx context.Context, at Space, port uint16) error {
	return at.Do(func() error {
		config := net.ListenConfig{KeepAlive: -1}
		config.SetMultipathTCP(false)
		l, err := config.Listen(ctx, "tcp", fmt.Sprintf("[::]:%d", port))
		if err != nil {
			return fmt.Errorf("server on %s: %w", at, err)
		}
		context.AfterFunc(ctx, func() { l.Close() })
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				r.addTCP(conn)
				context.AfterFunc(ctx, func() { conn.Close() })
				go func() { _, _ = io.Copy(conn, conn) }() // a failure counts as lost replies
			}
		}()
		return nil
	})
}

// handler records a packet. It returns the address to which the packet is returned, or nil.
type handler func(data []byte, from unix.Sockaddr) (replyTo unix.Sockaddr)

// receiver reads a UDP socket. Its goroutine and Settle both read it, so a verdict does not depend on the scheduler.
type receiver struct {
	conn   *net.UDPConn
	server bool // it is drained before the clients
	once   bool // the socket is closed after its first packet
	handle handler

	mu     sync.Mutex // held from the read of a packet until it is recorded
	buffer []byte
	used   bool
}

// receive reads a socket in the background until it is closed.
func (r *Prober) receive(s *receiver) {
	r.receivers.Store(s, nil)
	go func() {
		defer s.conn.Close()
		defer r.receivers.Delete(s)
		if raw, err := s.conn.SyscallConn(); err == nil {
			_ = raw.Read(func(fd uintptr) bool { return s.read(int(fd)) }) // fails when the socket is closed
		}
	}()
}

// read handles all queued packets, and reports whether the socket is no longer needed.
func (s *receiver) read(fd int) (done bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		n, from, err := unix.Recvfrom(fd, s.buffer, 0)
		if errors.Is(err, unix.EAGAIN) {
			return s.once && s.used
		}
		if err != nil {
			continue // the ICMP error of an earlier packet
		}
		s.used = true
		if to := s.handle(s.buffer[:n], from); to != nil {
			_ = unix.Sendto(fd, s.buffer[:n], 0, to) // a failure counts as a lost reply
		}
	}
}

func (s *receiver) drain() {
	_ = withFD(s.conn, func(fd int) error { s.read(fd); return nil }) // fails when the socket is closed
}

// drain handles the queued packets of all servers, and then those of all clients.
func (r *Prober) drain() {
	for _, servers := range []bool{true, false} {
		for key := range r.receivers.Range {
			if s := key.(*receiver); s.server == servers {
				s.drain()
			}
		}
	}
}

// enlargeBuffers makes room for the packets that queue up while this process waits for a CPU.
func enlargeBuffers(fd int) error {
	const size = 16 << 20
	return errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, size), unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, size))
}

func withFD(conn net.Conn, f func(fd int) error) error {
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	return control(raw, f)
}

func addressOf(a unix.Sockaddr) netip.AddrPort {
	if v4, ok := a.(*unix.SockaddrInet4); ok {
		return netip.AddrPortFrom(netip.AddrFrom4(v4.Addr), uint16(v4.Port))
	}
	v6 := a.(*unix.SockaddrInet6)
	return netip.AddrPortFrom(netip.AddrFrom16(v6.Addr).Unmap(), uint16(v6.Port))
}

// Netns is the Space of a network namespace of test/sandbox: a name or an absolute path.
type Netns string

// Do implements Space.
func (n Netns) Do(f func() error) error { return sandbox.Do(string(n), f) }

func (n Netns) String() string { return string(n) }
