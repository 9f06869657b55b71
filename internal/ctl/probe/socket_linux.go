package probe

import (
	"errors"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// configure forbids fragmentation and enables the queue of ICMP errors. PMTUDISC_PROBE ignores the cached path MTU, so
// every packet tests the path again (ip(7)).
func configure(c syscall.RawConn, v6 bool, ttl int) (err error) {
	level, discover, recvErr, hops := unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_RECVERR, unix.IP_TTL
	if v6 {
		level, discover, recvErr, hops = unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_RECVERR, unix.IPV6_UNICAST_HOPS
	}
	if ttl == 0 {
		ttl = -1 // the route's default
	}
	controlErr := c.Control(func(fd uintptr) {
		err = errors.Join(
			unix.SetsockoptInt(int(fd), level, discover, unix.IP_PMTUDISC_PROBE), // IPV6_PMTUDISC_PROBE has the same value
			unix.SetsockoptInt(int(fd), level, recvErr, 1),
			unix.SetsockoptInt(int(fd), level, hops, ttl),
		)
	})
	return errors.Join(controlErr, err)
}

// icmpError reads one error from the socket's queue. It returns the zero value if that is not an ICMP error.
func icmpError(conn *net.UDPConn) response {
	raw, err := conn.SyscallConn()
	if err != nil {
		return response{}
	}
	oob, n := make([]byte, 256), 0
	if raw.Control(func(fd uintptr) { _, n, _, _, err = unix.Recvmsg(int(fd), make([]byte, 1), oob, unix.MSG_ERRQUEUE) }) != nil || err != nil {
		return response{}
	}
	messages, err := unix.ParseSocketControlMessage(oob[:n])
	if err != nil || len(messages) == 0 {
		return response{}
	}
	// The data is a struct sock_extended_err, followed by the sockaddr of the error's source (linux/errqueue.h).
	const origin, icmpType, source = 4, 5, 16
	const timeExceeded4, timeExceeded6 = 11, 3
	switch data := messages[0].Data; {
	case len(data) >= source+unix.SizeofSockaddrInet4 && data[origin] == unix.SO_EE_ORIGIN_ICMP:
		return response{from: netip.AddrFrom4([4]byte(data[source+4:])), expired: data[icmpType] == timeExceeded4}
	case len(data) >= source+unix.SizeofSockaddrInet6 && data[origin] == unix.SO_EE_ORIGIN_ICMP6:
		return response{from: netip.AddrFrom16([16]byte(data[source+8:])), expired: data[icmpType] == timeExceeded6}
	}
	return response{}
}
