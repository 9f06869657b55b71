package denied

import (
	"encoding/binary"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// Observe calls f for each received packet that an enforced policy has denied. f must not block. After Observe returns,
// the previous function is no longer called. f may be nil.
func (l *Listener) Observe(f func(trace.Denial)) {
	l.observing.Lock()
	defer l.observing.Unlock()
	l.observer = f
}

// Err returns why no packets are received, or nil.
func (l *Listener) Err() error {
	l.to.mu.Lock()
	defer l.to.mu.Unlock()
	return l.to.listenErr
}

// notify passes a packet to the observer. parsePacket has accepted the payload.
func (l *Listener) notify(p trace.Packet, payload []byte) {
	l.observing.Lock()
	defer l.observing.Unlock()
	if l.observer == nil {
		return
	}
	d := trace.Denial{Packet: p}
	var header []byte
	if p.Src.Is4() {
		d.Length, header = int(binary.BigEndian.Uint16(payload[2:])), payload[int(payload[0]&15)*4:]
	} else {
		d.Length = 40 + int(binary.BigEndian.Uint16(payload[4:]))
		_, header, _ = upper(payload[6], payload[40:])
	}
	const syn, ack = 0x02, 0x10
	switch {
	case p.Protocol == model.ProtocolTCP && len(header) >= 14:
		if d.Midstream = header[13]&(syn|ack) != syn; !d.Midstream {
			d.Attempt = binary.BigEndian.Uint32(header[4:])
		}
	case (p.Protocol == model.ProtocolICMP || p.Protocol == model.ProtocolICMPv6) && len(header) >= 6:
		d.Attempt = uint32(binary.BigEndian.Uint16(header[4:]))
	}
	l.observer(d)
}
