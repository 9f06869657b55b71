package listener

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/checksum"
)

// Flags of the TCP header (RFC 9293, section 3.1).
const (
	tcpSYN = 0x02
	tcpRST = 0x04
	tcpACK = 0x10
)

// synTimeout allows for the neighbour resolution of a pod on this host.
const synTimeout = 500 * time.Millisecond

// Listens sends one SYN to a TCP port and reports whether the reply is a SYN-ACK or a RST. This host's kernel resets the
// half-open connection, so the server never accepts one. It needs CAP_NET_RAW.
func Listens(ctx context.Context, to netip.AddrPort) (bool, error) {
	network, family := "ip4:6", unix.AF_INET
	if to.Addr().Is6() {
		network, family = "ip6:6", unix.AF_INET6
	}
	conn, err := net.DialIP(network, nil, &net.IPAddr{IP: to.Addr().AsSlice()})
	if err != nil {
		return false, err
	}
	defer conn.Close()
	port, release, err := reservePort(family)
	if err != nil {
		return false, fmt.Errorf("reserve a source port: %w", err)
	}
	defer release()
	ctx, cancel := context.WithTimeout(ctx, synTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	source, _ := netip.AddrFromSlice(conn.LocalAddr().(*net.IPAddr).IP)
	sequence := rand.Uint32()
	if _, err := conn.Write(syn(netip.AddrPortFrom(source.Unmap(), port), to, sequence)); err != nil {
		return false, err
	}
	for segment := make([]byte, 128); ; {
		n, _, err := conn.ReadFromIP(segment) // unlike Read, it removes the IPv4 header
		switch {
		case ctx.Err() != nil:
			return false, fmt.Errorf("no reply to a SYN within %v", synTimeout)
		case err != nil:
			return false, err
		case n < 20 || binary.BigEndian.Uint16(segment) != to.Port() || binary.BigEndian.Uint16(segment[2:]) != port:
		case segment[13]&tcpACK != 0 && binary.BigEndian.Uint32(segment[8:]) == sequence+1:
			return segment[13]&tcpRST == 0, nil
		}
	}
}

// reservePort binds a TCP port, so that no connection of this host has the probe's source port.
func reservePort(family int) (port uint16, release func(), err error) {
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, nil, err
	}
	var address unix.Sockaddr = &unix.SockaddrInet4{}
	if family == unix.AF_INET6 {
		address = &unix.SockaddrInet6{}
	}
	if err = unix.Bind(fd, address); err == nil {
		address, err = unix.Getsockname(fd)
	}
	if err != nil {
		unix.Close(fd)
		return 0, nil, err
	}
	switch a := address.(type) {
	case *unix.SockaddrInet4:
		port = uint16(a.Port)
	case *unix.SockaddrInet6:
		port = uint16(a.Port)
	}
	return port, func() { unix.Close(fd) }, nil
}

// syn returns a TCP header without options.
func syn(from, to netip.AddrPort, sequence uint32) []byte {
	header := make([]byte, 20)
	binary.BigEndian.PutUint16(header, from.Port())
	binary.BigEndian.PutUint16(header[2:], to.Port())
	binary.BigEndian.PutUint32(header[4:], sequence)
	header[12], header[13] = 5<<4, tcpSYN
	binary.BigEndian.PutUint16(header[14:], 1024) // the window
	// The pseudo-headers of both families have the same sum: the addresses, the protocol and the length.
	rest := []byte{0, unix.IPPROTO_TCP, 0, byte(len(header))}
	binary.BigEndian.PutUint16(header[16:], checksum.Internet(from.Addr().AsSlice(), to.Addr().AsSlice(), rest, header))
	return header
}
