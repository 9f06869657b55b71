package probe

import (
	"encoding/binary"
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// The payload of a probe is magic (4 bytes), state, query flag, and the sender's address (16
// bytes). Receivers ignore further bytes.
//
// In VXLAN it is the payload of an Ethernet frame. In IPIP it replaces the inner packet, and the
// kernel discards it there because its IP version is 0. No node forwards a pod's packet of either form.
const (
	magic       = 0x0c617531
	payloadSize = 22
	etherType   = 0x88b5 // Local Experimental EtherType 1, IEEE 802
)

// encode returns the payload of the outer UDP (VXLAN) or IP (IPIP) header.
func encode(from Endpoint, m Message) []byte {
	var b []byte
	if from.Tunnel != model.TunnelIPIP {
		b = binary.BigEndian.AppendUint32(b, 1<<27) // flag I, RFC 7348 section 5
		b = binary.BigEndian.AppendUint32(b, uint32(from.VNI)<<8)
		b = append(b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2, 0, 0, 0, 0, 1) // broadcast destination, locally administered source MAC
		b = binary.BigEndian.AppendUint16(b, etherType)
	}
	b = append(binary.BigEndian.AppendUint32(b, magic), byte(m.State), 0)
	if m.Query {
		b[len(b)-1] = 1
	}
	local := from.Local.As16()
	return append(b, local[:]...)
}

// decode parses a packet that was read from the socket of openReceiver.
func decode(t model.Tunnel, b []byte) (Message, bool) {
	if t == model.TunnelIPIP && len(b) > 0 {
		b = b[min(len(b), 4*int(b[0]&0xf)):] // a raw socket returns the outer header too
	}
	if len(b) < payloadSize || binary.BigEndian.Uint32(b) != magic {
		return Message{}, false
	}
	m := Message{Peer: netip.AddrFrom16([16]byte(b[6:])).Unmap(), State: State(b[4]), Query: b[5]&1 != 0}
	return m, m.State >= Active && m.State <= Drained
}
