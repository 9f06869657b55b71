package probe

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"os"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/sockfilter"
	"github.com/causeway-net/causeway/internal/model"
)

// bufferSize is the size of socket buffers, in bytes. It holds one probe for each of 5,000 nodes.
const bufferSize = 4 << 20

// acceptIPIPProbes is a socket filter that accepts packets whose IP payload starts with magic.
var acceptIPIPProbes = append([]bpf.Instruction{bpf.LoadMemShift{}}, sockfilter.Equal(bpf.LoadIndirect{Size: 4}, magic)...)

// open creates a non-blocking socket and calls setup on it.
func open(family, kind, protocol int, setup func(fd int) error) (*os.File, error) {
	fd, err := unix.Socket(family, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	// Without the larger buffers some probes of a burst are lost, and are sent again.
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, bufferSize)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, bufferSize)
	if err := setup(fd); err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), "probe"), nil
}

// openReceiver opens the socket that receives the probes of a tunnel. index is the ifindex of a VXLAN device.
func openReceiver(t model.Tunnel, index int) (*os.File, error) {
	if t == model.TunnelIPIP {
		return open(unix.AF_INET, unix.SOCK_RAW, unix.IPPROTO_IPIP, func(fd int) error { return sockfilter.Attach(fd, acceptIPIPProbes...) })
	}
	// With protocol 0 the socket receives nothing until it is bound, so it never queues a frame from a pod's link.
	return open(unix.AF_PACKET, unix.SOCK_DGRAM, 0, func(fd int) error {
		protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, etherType))
		return os.NewSyscallError("bind", unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: index}))
	})
}

// sender sends probes and receives only their ICMP errors.
type sender struct {
	socket *os.File
	port   int
}

func openSender(from Endpoint) (sender, error) {
	family, kind, protocol, level, option := unix.AF_INET, unix.SOCK_DGRAM, 0, unix.SOL_IP, unix.IP_RECVERR
	switch from.Tunnel {
	case model.TunnelIPIP:
		kind, protocol, from.Port = unix.SOCK_RAW, unix.IPPROTO_IPIP, 0
	case model.TunnelVXLAN6:
		family, level, option = unix.AF_INET6, unix.SOL_IPV6, unix.IPV6_RECVERR
	}
	socket, err := open(family, kind, protocol, func(fd int) error {
		return errors.Join(sockfilter.Attach(fd, sockfilter.Drop),
			os.NewSyscallError("setsockopt", unix.SetsockoptInt(fd, level, option, 1)),
			os.NewSyscallError("bind", unix.Bind(fd, sockaddr(from.Local, 0))))
	})
	return sender{socket, from.Port}, err
}

func sockaddr(a netip.Addr, port int) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4(), Port: port}
	}
	return &unix.SockaddrInet6{Addr: a.As16(), Port: port}
}

// send does not block. An unreachable peer is treated like a lost packet.
func (s sender) send(to netip.Addr, packet []byte) {
	conn, err := s.socket.SyscallConn()
	if err != nil {
		return
	}
	_ = conn.Control(func(fd uintptr) {
		// Retry, because the ICMP error for an earlier packet fails one call without sending (ip(7), IP_RECVERR).
		for range 3 {
			if unix.Sendto(int(fd), packet, 0, sockaddr(to, s.port)) == nil {
				return
			}
		}
	})
}

// readErrors calls refused with the source of each ICMP "port unreachable" or "protocol
// unreachable", until the socket is closed.
func (s sender) readErrors(refused func(netip.Addr)) {
	conn, err := s.socket.SyscallConn()
	if err != nil {
		return
	}
	packet, control := make([]byte, 1), make([]byte, 256)
	_ = conn.Read(func(fd uintptr) bool {
		for {
			_, n, _, _, err := unix.Recvmsg(int(fd), packet, control, unix.MSG_ERRQUEUE)
			if err != nil {
				return false
			}
			messages, _ := unix.ParseSocketControlMessage(control[:n])
			for _, m := range messages {
				if from, ok := refusedBy(m.Data); ok {
					refused(from)
				}
			}
		}
	})
}

// refusedBy parses a struct sock_extended_err, and returns the address of the ICMP sender that follows it (ip(7)).
func refusedBy(b []byte) (netip.Addr, bool) {
	const size = 16
	if len(b) < size+unix.SizeofSockaddrInet4 {
		return netip.Addr{}, false
	}
	errno, origin, offender := unix.Errno(binary.NativeEndian.Uint32(b)), b[4], b[size:]
	switch {
	case errno != unix.ECONNREFUSED && errno != unix.ENOPROTOOPT:
	case origin == unix.SO_EE_ORIGIN_ICMP:
		return netip.AddrFrom4([4]byte(offender[4:])), true
	case origin == unix.SO_EE_ORIGIN_ICMP6 && len(offender) >= unix.SizeofSockaddrInet6:
		return netip.AddrFrom16([16]byte(offender[8:])), true
	}
	return netip.Addr{}, false
}
