package server

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp/bfd/control"
	"github.com/causeway-net/causeway/internal/kernel/sockfilter"
	"github.com/causeway-net/causeway/internal/numbers"
)

// The UDP destination ports (RFC 5881, section 4; RFC 5883, section 5) and the start of the source port range.
const (
	portSingleHop   = numbers.BFDPort
	portMultihop    = numbers.BFDMultihopPort
	firstSourcePort = 49152
)

// ttl is the TTL of all sent packets. Single-hop sessions also require it on received packets, which proves that the
// sender is on the link (RFC 5082).
const ttl = 255

// trafficClass is DSCP CS6 (network control), as in FRR and BIRD. It keeps a congested uplink from appearing to have
// failed.
const trafficClass = 0xc0

// listenPort identifies a listening socket: the address family, and the single-hop or multihop port.
type listenPort struct {
	v6, multihop bool
}

func listenPortOf(w control.Wanted) listenPort { return listenPort{w.Peer.Is6(), w.Link == ""} }

func (p listenPort) port() int {
	if p.multihop {
		return portMultihop
	}
	return portSingleHop
}

// datagram is a received UDP payload with its ancillary data.
type datagram struct {
	listenPort
	from  netip.Addr // source address, without a zone
	ttl   int
	link  int // index of the ingress interface
	bytes []byte
}

// receiver reads the packets of one listenPort.
type receiver struct {
	listenPort
	conn    *net.UDPConn
	raw     syscall.RawConn
	deliver func(datagram)
	done    chan struct{}
	// routed is true if the socket has no TTL filter. Server.mu guards it.
	routed bool

	mu  sync.Mutex // keeps packets in order; guards the buffers
	buf [512]byte
	oob [256]byte
}

// openReceiver opens a port and calls deliver for each datagram. Unless routed is true, the kernel drops packets that
// crossed a router.
func openReceiver(p listenPort, routed bool, deliver func(datagram)) (*receiver, error) {
	network := "udp4"
	if p.v6 {
		network = "udp6"
	}
	cfg := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return withFD(c, func(fd int) error {
			if !routed {
				if err := attachTTLFilter(fd, p.v6); err != nil {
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
	in := &receiver{listenPort: p, conn: c.(*net.UDPConn), deliver: deliver, routed: routed, done: make(chan struct{})}
	if in.raw, err = in.conn.SyscallConn(); err != nil {
		c.Close()
		return nil, err
	}
	go func() {
		defer close(in.done)
		// The callback always returns false, so Read calls it for each readiness event until the socket closes.
		_ = in.raw.Read(func(fd uintptr) bool { in.drain(int(fd)); return false })
	}()
	return in, nil
}

// attachTTLFilter makes the kernel drop packets whose TTL is not 255. Otherwise a remote host could keep this real-time
// process busy.
func attachTTLFilter(fd int, v6 bool) error {
	const networkHeader = 0xfff00000 // SKF_NET_OFF
	at := uint32(networkHeader + 8)  // the TTL (RFC 791, section 3.1)
	if v6 {
		at = networkHeader + 7 // the hop limit (RFC 8200, section 3)
	}
	return sockfilter.Attach(fd, sockfilter.Equal(bpf.LoadAbsolute{Off: at, Size: 1}, ttl)...)
}

// allowRouted removes or attaches the TTL filter.
func (in *receiver) allowRouted(allow bool) error {
	if in.routed == allow {
		return nil
	}
	err := withFD(in.raw, func(fd int) error {
		if allow {
			return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
		}
		return attachTTLFilter(fd, in.v6)
	})
	if err == nil {
		in.routed = allow
	}
	return err
}

func (in *receiver) close() {
	in.conn.Close()
	<-in.done
}

// poll processes the datagrams that are queued on the socket. It must be called before the detection time is checked:
// on a busy machine the timer can fire before the reader goroutine has run.
func (in *receiver) poll() { _ = in.raw.Control(func(fd uintptr) { in.drain(int(fd)) }) }

func (in *receiver) drain(fd int) {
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
		a := datagram{listenPort: in.listenPort, bytes: in.buf[:n]}
		switch s := from.(type) {
		case *unix.SockaddrInet4:
			a.from = netip.AddrFrom4(s.Addr)
		case *unix.SockaddrInet6:
			a.from = netip.AddrFrom16(s.Addr)
		}
		a.parseControlMessages(in.oob[:oobn])
		in.deliver(a)
	}
}

// parseControlMessages sets the TTL and the ingress interface from the ancillary data of recvmsg(2).
func (a *datagram) parseControlMessages(oob []byte) {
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

// withFD calls f through c.Control and returns the errors of both.
func withFD(c syscall.RawConn, f func(fd int) error) error {
	var err error
	controlErr := c.Control(func(fd uintptr) { err = f(int(fd)) })
	return errors.Join(controlErr, err)
}
