package parser

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// The TCP flags.
const (
	flagFIN = 0x01
	flagSYN = 0x02
	flagRST = 0x04
	flagACK = 0x10
)

var be = binary.BigEndian

// flow identifies a socket of a client. It is equal for both directions.
type flow struct {
	client, server netip.AddrPort
	tcp            bool
}

// segment is a TCP segment or a UDP datagram.
type segment struct {
	flow
	seq, ack uint32
	flags    byte
	payload  []byte
}

// decodePacket decodes the headers. The payload is incomplete if the kernel has copied only a part of the packet.
func decodePacket(p Packet) (s segment, ok bool) {
	src, dst, protocol, b := decodeIP(p.Data)
	switch {
	case protocol == unix.IPPROTO_UDP && len(b) >= 8:
		size := int(be.Uint16(b[4:]))
		if size < 8 {
			return s, false
		}
		s.payload = b[8:min(size, len(b))]
	case protocol == unix.IPPROTO_TCP && len(b) >= 20:
		header := int(b[12]>>4) * 4
		if header < 20 || header > len(b) {
			return s, false
		}
		s.tcp = true
		s.seq = be.Uint32(b[4:])
		s.ack = be.Uint32(b[8:])
		s.flags = b[13]
		s.payload = b[header:]
	default:
		return s, false
	}
	s.client, s.server = netip.AddrPortFrom(src, be.Uint16(b)), netip.AddrPortFrom(dst, be.Uint16(b[2:]))
	if !p.Query {
		s.client, s.server = s.server, s.client
	}
	return s, true
}

// decodeIP returns no payload for a fragment or an invalid header.
func decodeIP(b []byte) (src, dst netip.Addr, protocol byte, payload []byte) {
	switch {
	case len(b) >= 20 && b[0]>>4 == 4:
		src, dst = netip.AddrFrom4([4]byte(b[12:])), netip.AddrFrom4([4]byte(b[16:]))
		protocol = b[9]
		header := int(b[0]&0xf) * 4
		fragment := be.Uint16(b[6:])&0x3fff != 0 // the flag MF or an offset
		b = trim(b, be.Uint16(b[2:]))
		if header >= 20 && header <= len(b) && !fragment {
			payload = b[header:]
		}
	case len(b) >= 40 && b[0]>>4 == 6:
		src, dst = netip.AddrFrom16([16]byte(b[8:])), netip.AddrFrom16([16]byte(b[24:]))
		protocol, payload = skipExtensions(b[6], trim(b[40:], be.Uint16(b[4:])))
	}
	return src, dst, protocol, payload
}

// trim cuts b to the length in an IP header. That is 0 in a GSO packet of more than 64 KiB.
func trim(b []byte, length uint16) []byte {
	if length == 0 {
		return b
	}
	return b[:min(int(length), len(b))]
}

// skipExtensions skips the IPv6 extension headers (RFC 8200, section 4).
func skipExtensions(next byte, b []byte) (protocol byte, payload []byte) {
	for len(b) >= 8 {
		size := 8
		switch next {
		case unix.IPPROTO_HOPOPTS, unix.IPPROTO_ROUTING, unix.IPPROTO_DSTOPTS:
			size += int(b[1]) * 8
		case unix.IPPROTO_AH:
			size += int(b[1]) * 4
		case unix.IPPROTO_FRAGMENT:
			if be.Uint16(b[2:])&0xfff9 != 0 { // not an atomic fragment (RFC 6946)
				return next, nil
			}
		default:
			return next, b
		}
		next, b = b[0], b[min(size, len(b)):]
	}
	return next, nil
}
