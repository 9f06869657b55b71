package checker

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// socketID is struct inet_diag_sockid (linux/inet_diag.h).
type socketID [48]byte

// has reports whether addr is the socket's local or remote address. An IPv6 socket may have IPv4-mapped addresses.
func (id socketID) has(family uint8, addr netip.Addr) bool {
	local, remote := id[4:20], id[20:36]
	if family == unix.AF_INET {
		return netip.AddrFrom4([4]byte(local)) == addr || netip.AddrFrom4([4]byte(remote)) == addr
	}
	return netip.AddrFrom16([16]byte(local)).Unmap() == addr || netip.AddrFrom16([16]byte(remote)).Unmap() == addr
}

// resetConnections aborts this host's TCP connections from and to addr, as `ss --kill` does. Otherwise an idle watch
// would miss events until its next keepalive. It needs CONFIG_INET_DIAG_DESTROY.
func resetConnections(addr netip.Addr) error {
	if onInterface(addr) {
		return nil // the path of the connections does not change
	}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		ids, err := connections(family, addr)
		if err != nil {
			return fmt.Errorf("list sockets: %w", err)
		}
		for _, id := range ids {
			_, err := diagRequest(nl.SOCK_DESTROY, unix.NLM_F_ACK, family, id).Execute(unix.NETLINK_INET_DIAG, 0)
			closed := errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ESTALE)
			if err != nil && !closed {
				return fmt.Errorf("destroy a socket: %w", err)
			}
		}
	}
	return nil
}

func connections(family uint8, addr netip.Addr) (ids []socketID, err error) {
	const idOffset = 4 // in struct inet_diag_msg
	dump := diagRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, family, socketID{})
	err = dump.ExecuteIter(unix.NETLINK_INET_DIAG, nl.SOCK_DIAG_BY_FAMILY, func(message []byte) bool {
		if id := socketID(message[idOffset:]); id.has(family, addr) {
			ids = append(ids, id)
		}
		return true
	})
	return ids, err
}

// diagRequest returns a request with a struct inet_diag_req_v2.
func diagRequest(command, flags int, family uint8, id socketID) *nl.NetlinkRequest {
	const states = 1<<netlink.TCP_ESTABLISHED | 1<<netlink.TCP_SYN_SENT
	body := binary.NativeEndian.AppendUint32([]byte{family, unix.IPPROTO_TCP, 0, 0}, states)
	request := nl.NewNetlinkRequest(command, flags)
	request.AddRawData(append(body, id[:]...))
	return request
}
