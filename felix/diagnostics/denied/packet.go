package denied

import (
	"encoding/binary"
	"net/netip"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// snap is the number of bytes that NFLOG copies: enough for an IPv6 header, extension headers and the ports.
const snap = 128

// parsePacket parses the headers of a possibly truncated IP packet. It rejects non-first fragments, which have no
// ports.
func parsePacket(b []byte) (p trace.Packet, ok bool) {
	if len(b) == 0 {
		return p, false
	}
	var rest []byte
	switch b[0] >> 4 {
	case 4: // RFC 791
		n := int(b[0]&15) * 4
		if n < 20 || len(b) < n || binary.BigEndian.Uint16(b[6:])&0x1fff != 0 {
			return p, false
		}
		p.Protocol, rest = b[9], b[n:]
		p.Src, p.Dst = netip.AddrFrom4([4]byte(b[12:16])), netip.AddrFrom4([4]byte(b[16:20]))
	case 6: // RFC 8200
		if len(b) < 40 {
			return p, false
		}
		p.Src, p.Dst = netip.AddrFrom16([16]byte(b[8:24])), netip.AddrFrom16([16]byte(b[24:40]))
		if p.Protocol, rest, ok = upper(b[6], b[40:]); !ok {
			return p, false
		}
	default:
		return p, false
	}
	switch {
	case trace.HasPorts(p.Protocol):
		if len(rest) < 4 {
			return p, false
		}
		p.SrcPort, p.DstPort = binary.BigEndian.Uint16(rest), binary.BigEndian.Uint16(rest[2:])
	case p.Protocol == model.ProtocolICMP || p.Protocol == model.ProtocolICMPv6:
		if len(rest) < 2 {
			return p, false
		}
		p.ICMPType, p.ICMPCode = rest[0], rest[1]
	}
	return p, true
}

// upper skips IPv6 extension headers and returns the upper-layer protocol and its data.
func upper(next uint8, b []byte) (protocol uint8, rest []byte, ok bool) {
	const hopByHop, routing, fragment, destination = 0, 43, 44, 60
	for {
		size := 8
		switch next {
		case hopByHop, routing, destination:
			if len(b) >= 2 {
				size = 8 + int(b[1])*8
			}
		case fragment:
			if len(b) >= 4 && binary.BigEndian.Uint16(b[2:])&^7 != 0 {
				return 0, nil, false
			}
		default:
			return next, b, true
		}
		if len(b) < size {
			return 0, nil, false
		}
		next, b = b[0], b[size:]
	}
}
