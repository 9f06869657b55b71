package host

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/internal/numbers"
)

// The sizes of headers, in bytes.
const (
	ipv4Header = 20
	ipv6Header = 40
	udpHeader  = 8
	icmpHeader = 8
)

const dontFragment = 0x4000

var be = binary.BigEndian

// appendPacket appends an IP packet.
func appendPacket(b []byte, p *exchange.Packet) []byte {
	start, header := len(b), ipv4Header
	if p.Exit.Dst.Is6() {
		header = ipv6Header
	}
	padding := max(0, p.Size-header-udpHeader-len(p.Payload))
	length := udpHeader + len(p.Payload) + padding
	if header == ipv6Header {
		b = be.AppendUint32(b, 6<<28|uint32(p.Port)) // some routers hash the flow label instead of the ports (RFC 6438)
		b = be.AppendUint16(b, uint16(length))
		b = append(b, unix.IPPROTO_UDP, byte(p.TTL))
	} else {
		b = append(b, 0x45, 0)
		b = be.AppendUint16(b, uint16(header+length))
		b = be.AppendUint32(b, dontFragment)
		b = append(b, byte(p.TTL), unix.IPPROTO_UDP, 0, 0)
	}
	addresses := len(b)
	b = append(b, p.Exit.Src.AsSlice()...)
	b = append(b, p.Exit.Dst.AsSlice()...)
	if header == ipv4Header {
		be.PutUint16(b[start+10:], checksum.Internet(b[start:]))
	}
	b = be.AppendUint16(b, p.Port)
	b = be.AppendUint16(b, numbers.LinkProbePort)
	b = be.AppendUint16(b, uint16(length))
	b = append(b, 0, 0)
	b = append(b, p.Payload...)
	sum := checksum.Internet([]byte{0, unix.IPPROTO_UDP, byte(length >> 8), byte(length)}, b[addresses:])
	if sum == 0 {
		sum = 0xffff // 0 means no checksum (RFC 768)
	}
	be.PutUint16(b[start+header+6:], sum)
	return append(b, make([]byte, padding)...)
}

// ipPacket is a possibly truncated packet. Its payload has at least 8 bytes.
type ipPacket struct {
	src, dst  netip.Addr
	protocol  uint8
	ttl, size int
	payload   []byte
}

// parseIP rejects IPv4 options, which probes do not have.
func parseIP(b []byte) (ipPacket, bool) {
	switch {
	case len(b) >= ipv4Header+udpHeader && b[0] == 0x45:
		return ipPacket{
			src: netip.AddrFrom4([4]byte(b[12:])), dst: netip.AddrFrom4([4]byte(b[16:])),
			protocol: b[9], ttl: int(b[8]), size: int(be.Uint16(b[2:])), payload: b[ipv4Header:],
		}, true
	case len(b) >= ipv6Header+udpHeader && b[0]>>4 == 6:
		return ipPacket{
			src: netip.AddrFrom16([16]byte(b[8:])), dst: netip.AddrFrom16([16]byte(b[24:])),
			protocol: b[6], ttl: int(b[7]), size: ipv6Header + int(be.Uint16(b[4:])), payload: b[ipv6Header:],
		}, true
	}
	return ipPacket{}, false
}
