package capture

import (
	"encoding/binary"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/nlmsg"
)

// The TCP header (RFC 9293, section 3.1).
const (
	tcpFlags     = 13
	tcpChecksum  = 16
	tcpHeaderLen = 20
	flagFIN      = 0x01
	flagPSH      = 0x08
)

// ReleaseAndClose releases a TCP segment with the flag FIN, if it ends a write of the server. The client receives the
// answer, and reconnects for its next query as after any close by a server (RFC 7766, section 6.2).
func (s *Socket) ReleaseAndClose(p *Packet) error {
	var e nlmsg.Encoder
	appendAccept(&e, p.ID, withFIN(p.Data))
	_, err := s.file.Write(e.Buf)
	return err
}

// withFIN returns a copy of a complete TCP packet that has PSH, with FIN added. It returns nil for other packets.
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
	out := slices.Clone(packet)
	out[start+tcpFlags] |= flagFIN
	sum := uint32(^be.Uint16(out[start+tcpChecksum:])) + flagFIN // RFC 1624
	be.PutUint16(out[start+tcpChecksum:], ^uint16(sum+sum>>16))
	return out
}
