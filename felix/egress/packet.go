package egress

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// checksum returns the Internet checksum (RFC 1071) of an even number of bytes.
func checksum(b []byte) uint16 {
	var sum uint32
	for pair := range slices.Chunk(b, 2) {
		sum += uint32(binary.BigEndian.Uint16(pair))
	}
	for sum>>16 != 0 {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}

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
	addresses, length := slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice()), byte(len(l4))
	sum := checksum(slices.Concat(addresses, []byte{0, protocol, 0, length}, l4))
	if sum == 0 { // RFC 768
		sum = 0xffff
	}
	binary.BigEndian.PutUint16(l4[sumAt:], sum)
	if from.Addr().Is6() {
		return slices.Concat([]byte{0x60, 0, 0, 0, 0, length, protocol, refreshTTL}, addresses, l4)
	}
	// The kernel fills in the identification and the header checksum (raw(7)).
	return slices.Concat([]byte{0x45, 0, 0, 20 + length, 0, 0, 0, 0, refreshTTL, protocol, 0, 0}, addresses, l4)
}
