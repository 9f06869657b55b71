package egress

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/internal/numbers"
)

// refreshPacket returns the smallest IP packet from which conntrack picks up a connection: a bare TCP ACK, or an empty
// UDP datagram. Its sequence numbers are arbitrary, because the holder tracks liberally and discards the packet.
func refreshPacket(protocol uint8, from, to netip.AddrPort) []byte {
	l4 := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(nil, from.Port()), to.Port())
	sumAt := 6
	if protocol == unix.IPPROTO_TCP {
		const headerWords, flagACK = 5, 0x10
		l4, sumAt = append(l4, 0, 0, 0, 0, 0, 0, 0, 0, headerWords<<4, flagACK, 0xff, 0xff, 0, 0, 0, 0), 16
	} else {
		l4 = append(l4, 0, 8, 0, 0)
	}
	sum := checksum.Internet(slices.Concat(pseudoHeader(protocol, from.Addr(), to.Addr(), l4), l4))
	if sum == 0 { // RFC 768
		sum = 0xffff
	}
	binary.BigEndian.PutUint16(l4[sumAt:], sum)
	return ipPacket(protocol, refreshTTL, from.Addr(), to.Addr(), l4)
}

// pseudoHeader returns bytes with the sum of the pseudo-header. payload has at most 235 bytes, here and in ipPacket.
func pseudoHeader(protocol uint8, from, to netip.Addr, payload []byte) []byte {
	return slices.Concat(from.AsSlice(), to.AsSlice(), []byte{0, protocol, 0, byte(len(payload))})
}

func ipPacket(protocol, ttl uint8, from, to netip.Addr, payload []byte) []byte {
	// The kernel fills in the identification and the header checksum (raw(7)).
	header := []byte{0x45, 0, 0, 20 + byte(len(payload)), 0, 0, 0, 0, ttl, protocol, 0, 0}
	if from.Is6() {
		header = []byte{0x60, 0, 0, 0, 0, byte(len(payload)), protocol, ttl}
	}
	return slices.Concat(header, from.AsSlice(), to.AsSlice(), payload)
}

// packet is an IP packet with its destination.
type packet struct {
	to   netip.Addr
	data []byte
}

// sendThrough sends packets through the tunnel of a slot. It must be called in the node's network namespace.
func sendThrough(s familySlot, packets []packet) error {
	fd, err := unix.Socket(s.family.number(), unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_MARK, int(int32(s.slot.mark()|markOwn|numbers.WireGuardMark))); err != nil {
		return err
	}
	for _, p := range packets {
		_ = unix.Sendto(fd, p.data, 0, socketAddress(p.to)) // a failure equals a lost packet
	}
	return nil
}

func socketAddress(a netip.Addr) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}
	}
	return &unix.SockaddrInet6{Addr: a.As16()}
}
