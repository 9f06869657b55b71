package server

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp/bfd/control"
)

// Ports of the peers (RFC 5881, section 4; RFC 5883, section 5), and the range of our own.
const (
	portSingleHop = 3784
	portMultihop  = 4784
	firstSource   = 49152
)

// ttl is sent always. On a link it is required, too: nobody off the link can make it so (RFC 5082).
const ttl = 255

// class is CS6, for network control, as FRR and BIRD have it: an uplink that is full must not
// look dead.
const class = 0xc0

// place is where packets of some sessions arrive.
type place struct {
	v6, multihop bool
}

func placeOf(w control.Wanted) place { return place{w.Peer.Is6(), w.Link == ""} }

func (p place) port() int {
	if p.multihop {
		return portMultihop
	}
	return portSingleHop
}

// arrival is a datagram with what the kernel says of it.
type arrival struct {
	place
	from  netip.Addr // a link-local one without its zone
	ttl   int
	link  int // index of the interface it came in by
	bytes []byte
}

// inlet receives the packets of a place.
type inlet struct {
	place
	conn *net.UDPConn
	raw  syscall.RawConn
	take func(arrival)
	done chan struct{}
	// routed is true if the socket has no TTL filter. Server.mu guards it.
	routed bool

	mu  sync.Mutex // keeps packets in order; guards what follows
	buf [512]byte
	oob [256]byte
}

// openInlet opens a port. Unless routed is true, the kernel drops packets that crossed a router.
func openInlet(p place, routed bool, take func(arrival)) (*inlet, error) {
	network := "udp4"
	if p.v6 {
		network = "udp6"
	}
	cfg := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return withFD(c, func(fd int) error {
			if !routed {
				if err := fromTheLink(fd, p.v6); err != nil {
					return err
				}
			}
			if p.v6 {
				return errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVHOPLIMIT, 1),
					unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1))
			}
			return errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_RECVTTL, 1),
				unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_PKTINFO, 1))
		})
	}}
	c, err := cfg.ListenPacket(context.Background(), network, fmt.Sprintf(":%d", p.port()))
	if errors.Is(err, unix.EADDRINUSE) {
		return nil, fmt.Errorf("UDP port %d is in use by another program: stop the other BFD daemon of this host", p.port())
	}
	if err != nil {
		return nil, err
	}
	in := &inlet{place: p, conn: c.(*net.UDPConn), take: take, routed: routed, done: make(chan struct{})}
	if in.raw, err = in.conn.SyscallConn(); err != nil {
		c.Close()
		return nil, err
	}
	go func() {
		defer close(in.done)
		// The callback asks for another event each time, so Read returns when the socket closes.
		_ = in.raw.Read(func(fd uintptr) bool { in.drain(int(fd)); return false })
	}()
	return in, nil
}

// fromTheLink lets the kernel drop what came over a router, so that nobody off the link can keep a
// process with real-time priority busy. The program is classic BPF (linux/filter.h).
func fromTheLink(fd int, v6 bool) error {
	const networkHeader = 0xfff00000 // SKF_NET_OFF
	at := uint32(networkHeader + 8)  // the TTL (RFC 791, section 3.1)
	if v6 {
		at = networkHeader + 7 // the hop limit (RFC 8200, section 3)
	}
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: at},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: ttl, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0xffff},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
}

// allowRouted removes or attaches the TTL filter.
func (in *inlet) allowRouted(allow bool) error {
	if in.routed == allow {
		return nil
	}
	err := withFD(in.raw, func(fd int) error {
		if allow {
			return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
		}
		return fromTheLink(fd, in.v6)
	})
	if err == nil {
		in.routed = allow
	}
	return err
}

func (in *inlet) close() {
	in.conn.Close()
	<-in.done
}

// look takes what has arrived and was not read yet. Whoever is about to call a peer silent must
// look first: when the machine is busy, its packets and our timer wait in the same queue.
func (in *inlet) look() { _ = in.raw.Control(func(fd uintptr) { in.drain(int(fd)) }) }

func (in *inlet) drain(fd int) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for {
		n, oobn, _, from, err := unix.Recvmsg(fd, in.buf[:], in.oob[:], unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return
		}
		a := arrival{place: in.place, bytes: in.buf[:n]}
		switch s := from.(type) {
		case *unix.SockaddrInet4:
			a.from = netip.AddrFrom4(s.Addr)
		case *unix.SockaddrInet6:
			a.from = netip.AddrFrom16(s.Addr)
		}
		a.read(in.oob[:oobn])
		in.take(a)
	}
}

// read takes what the control messages say.
func (a *arrival) read(oob []byte) {
	for len(oob) > 0 {
		h, data, rest, err := unix.ParseOneSocketControlMessage(oob)
		if err != nil {
			return
		}
		oob = rest
		switch {
		case h.Level == unix.IPPROTO_IP && h.Type == unix.IP_TTL && len(data) >= 4,
			h.Level == unix.IPPROTO_IPV6 && h.Type == unix.IPV6_HOPLIMIT && len(data) >= 4:
			a.ttl = int(binary.NativeEndian.Uint32(data))
		case h.Level == unix.IPPROTO_IP && h.Type == unix.IP_PKTINFO && len(data) >= unix.SizeofInet4Pktinfo:
			a.link = int(binary.NativeEndian.Uint32(data))
		case h.Level == unix.IPPROTO_IPV6 && h.Type == unix.IPV6_PKTINFO && len(data) >= unix.SizeofInet6Pktinfo:
			a.link = int(binary.NativeEndian.Uint32(data[16:]))
		}
	}
}

// outlet sends the packets of one session.
type outlet struct {
	conn *net.UDPConn
	to   netip.Addr
	port uint16
	link int // index; 0: any
}

// openOutlet makes the socket. port is the one to have, if it can be: a session keeps its source
// port (RFC 5881, section 4), also from one process to the next.
func openOutlet(w control.Wanted, port uint16) (*outlet, error) {
	// The socket is bound to the link, so addresses need no zone. Package net caches the index of a zone's
	// link for a minute, which breaks the session if the link is created again.
	out := &outlet{to: w.Peer.WithZone("")}
	if w.Link != "" {
		i, err := net.InterfaceByName(w.Link)
		if err != nil {
			return nil, fmt.Errorf("link %s: %w", w.Link, err)
		}
		out.link = i.Index
	}
	network, local := "udp4", w.Local.WithZone("")
	if w.Peer.Is6() {
		network = "udp6"
	}
	if !local.IsValid() {
		local = netip.IPv4Unspecified()
		if w.Peer.Is6() {
			local = netip.IPv6Unspecified()
		}
	}
	cfg := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return withFD(c, func(fd int) error { return sendOptions(fd, w) })
	}}
	for try := range 50 {
		if port < firstSource || try > 0 {
			port = uint16(firstSource + rand.IntN(65536-firstSource))
		}
		c, err := cfg.ListenPacket(context.Background(), network, netip.AddrPortFrom(local, port).String())
		if errors.Is(err, unix.EADDRINUSE) {
			continue
		}
		if err != nil {
			return nil, err
		}
		out.conn, out.port = c.(*net.UDPConn), port
		return out, nil
	}
	return nil, errors.New("no source port from 49152 to 65535 is free")
}

func sendOptions(fd int, w control.Wanted) error {
	var err error
	if w.Peer.Is6() {
		err = errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, ttl),
			unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_TCLASS, class))
	} else {
		err = errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TTL, ttl),
			unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TOS, class))
	}
	if w.Link != "" && err == nil {
		// Since Linux 5.7 without rights. A peer on the link is on no other way.
		err = unix.BindToDevice(fd, w.Link)
	}
	return err
}

func (o *outlet) send(b []byte, at place) error {
	_, err := o.conn.WriteToUDPAddrPort(b, netip.AddrPortFrom(o.to, uint16(at.port())))
	return err
}

// withFD is RawConn.Control for a function that fails.
func withFD(c syscall.RawConn, f func(fd int) error) error {
	var err error
	return errors.Join(c.Control(func(fd uintptr) { err = f(int(fd)) }), err)
}
