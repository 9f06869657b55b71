// Package listener finds the servers on a port: in a network namespace by its sockets, and elsewhere by a SYN.
package listener

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Socket is a listening TCP socket or an unconnected UDP socket.
type Socket struct {
	netip.AddrPort
	V6Only bool // IPV6_V6ONLY
	UID    uint32
}

// Accepts reports whether the socket receives packets to an address on its port.
func (s Socket) Accepts(a netip.Addr) bool {
	if !s.Addr().IsUnspecified() {
		return s.Addr() == a
	}
	return s.Addr().Is4() == a.Is4() || a.Is4() && !s.V6Only
}

// The layout of struct inet_diag_req_v2 and struct inet_diag_msg, and the socket states (linux/inet_diag.h,
// net/tcp_states.h).
const (
	diagRequestSize = 56
	diagMessageSize = 72
	diagPortOffset  = 4
	diagAddrOffset  = 8
	diagUIDOffset   = 64
	diagV6Only      = 11 // INET_DIAG_SKV6ONLY

	stateUnconnected = 7 // TCP_CLOSE
	stateListen      = 10
)

// Sockets lists the TCP or UDP sockets that wait for clients in the thread's network namespace (sock_diag(7)).
func Sockets(protocol uint8) (out []Socket, err error) {
	state := stateListen
	if protocol == unix.IPPROTO_UDP {
		state = stateUnconnected
	}
	for _, f := range []struct{ family, size uint8 }{{unix.AF_INET, 4}, {unix.AF_INET6, 16}} {
		body := make([]byte, diagRequestSize)
		body[0], body[1] = f.family, protocol
		binary.NativeEndian.PutUint32(body[4:], 1<<state)
		req := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
		req.AddRawData(body)
		messages, err := req.Execute(unix.NETLINK_INET_DIAG, nl.SOCK_DIAG_BY_FAMILY)
		if err != nil {
			return nil, fmt.Errorf("list sockets: %w", err)
		}
		for _, m := range messages {
			if len(m) < diagMessageSize {
				continue
			}
			addr, _ := netip.AddrFromSlice(m[diagAddrOffset:][:f.size])
			s := Socket{AddrPort: netip.AddrPortFrom(addr.Unmap(), binary.BigEndian.Uint16(m[diagPortOffset:]))}
			s.UID = binary.NativeEndian.Uint32(m[diagUIDOffset:])
			for kind, value := range nlmsg.Attributes(m[diagMessageSize:]) {
				s.V6Only = s.V6Only || kind == diagV6Only && len(value) > 0 && value[0] != 0
			}
			out = append(out, s)
		}
	}
	return out, nil
}
