package capture

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// The TCP header (RFC 9293, section 3.1).
const (
	tcpOffset    = 12
	tcpFlags     = 13
	tcpChecksum  = 16
	tcpHeaderLen = 20
	flagFIN      = 0x01
	flagPSH      = 0x08
)

// ReleaseAndClose releases a TCP segment with the flag FIN, if it appears to end an answer. The client receives the
// answer, and reconnects for its next query as after any close by a server (RFC 7766, section 6.2).
func (s *Socket) ReleaseAndClose(p *Packet) error {
	var e nlmsg.Encoder
	appendAccept(&e, p.ID, withFIN(p.Data))
	_, err := s.file.Write(e.Buf)
	return err
}

// withFIN returns a copy of a complete TCP packet that appears to end an answer, with FIN added. It returns nil for other packets.
func withFIN(packet []byte) []byte {
	be := binary.BigEndian
	var start int
	switch b := packet; {
	case len(b) < 40:
		return nil
	case b[0]>>4 == 4 && b[9] == unix.IPPROTO_TCP && int(be.Uint16(b[2:])) == len(b):
		start = int(b[0]&0xf) * 4
	case b[0]>>4 == 6 && b[6] == unix.IPPROTO_TCP && int(be.Uint16(b[4:])) == len(b)-40:
		start = 40
	default:
		return nil
	}
	if len(packet) < start+tcpHeaderLen || packet[start+tcpFlags]&(flagPSH|flagFIN) != flagPSH {
		return nil
	}
	if !endsAnswer(packet[min(start+int(packet[start+tcpOffset]>>4)*4, len(packet)):]) {
		return nil
	}
	out := slices.Clone(packet)
	out[start+tcpFlags] |= flagFIN
	sum := uint32(^be.Uint16(out[start+tcpChecksum:])) + flagFIN // RFC 1624
	be.PutUint16(out[start+tcpChecksum:], ^uint16(sum+sum>>16))
	return out
}

// endsAnswer reports whether a payload is one whole message, or is longer than a length prefix and shorter than any
// full segment.
func endsAnswer(payload []byte) bool {
	const prefix, shortSegment = 2, 500
	return len(payload) > prefix && (len(payload) < shortSegment || int(binary.BigEndian.Uint16(payload)) == len(payload)-prefix)
}
