// Package nlmsg writes and reads netlink messages in bulk: many per system call, without copying each one. Use
// github.com/vishvananda/netlink for single requests.
package nlmsg

import (
	"encoding/binary"
	"iter"

	"golang.org/x/sys/unix"
)

// HeaderLen is the length of a message's header.
const HeaderLen = unix.SizeofNlMsghdr

// Flag bits in an attribute's type field.
const (
	Nested   = unix.NLA_F_NESTED
	NetOrder = unix.NLA_F_NET_BYTEORDER
)

var (
	ne = binary.NativeEndian
	be = binary.BigEndian
)

// Encoder appends messages to Buf.
type Encoder struct{ Buf []byte }

// Begin appends the header of a request and returns its offset in Buf. Pass the offset to End.
func (e *Encoder) Begin(typ, flags uint16, seq uint32) (at int) {
	at = len(e.Buf)
	e.Buf = ne.AppendUint32(e.Buf, 0) // length, see End
	e.Buf = ne.AppendUint16(e.Buf, typ)
	e.Buf = ne.AppendUint16(e.Buf, unix.NLM_F_REQUEST|flags)
	e.Buf = ne.AppendUint32(e.Buf, seq)
	e.Buf = ne.AppendUint32(e.Buf, 0)
	return at
}

// End sets the length of the message at the offset that Begin returned.
func (e *Encoder) End(at int) { ne.PutUint32(e.Buf[at:], uint32(len(e.Buf)-at)) }

// RequestAck sets NLM_F_ACK on the message at the given offset, so that the kernel also replies on success.
func (e *Encoder) RequestAck(at int) {
	ne.PutUint16(e.Buf[at+6:], ne.Uint16(e.Buf[at+6:])|unix.NLM_F_ACK)
}

// BeginAttr appends the header of an attribute and returns its offset in Buf. The caller appends the value.
func (e *Encoder) BeginAttr(typ uint16) (at int) {
	at = len(e.Buf)
	e.Buf = ne.AppendUint16(e.Buf, 0)
	e.Buf = ne.AppendUint16(e.Buf, typ)
	return at
}

// EndAttr sets the length of the attribute that starts at the given offset, and pads it to 4 bytes.
func (e *Encoder) EndAttr(at int) {
	ne.PutUint16(e.Buf[at:], uint16(len(e.Buf)-at))
	for len(e.Buf)%4 != 0 {
		e.Buf = append(e.Buf, 0)
	}
}

// Bytes appends an attribute with a raw value.
func (e *Encoder) Bytes(typ uint16, v ...byte) {
	at := e.BeginAttr(typ)
	e.Buf = append(e.Buf, v...)
	e.EndAttr(at)
}

// Text appends a NUL-terminated string attribute.
func (e *Encoder) Text(typ uint16, s string) {
	at := e.BeginAttr(typ)
	e.Buf = append(append(e.Buf, s...), 0)
	e.EndAttr(at)
}

// Uint32 appends an attribute in the host's byte order.
func (e *Encoder) Uint32(typ uint16, v uint32) {
	at := e.BeginAttr(typ)
	e.Buf = ne.AppendUint32(e.Buf, v)
	e.EndAttr(at)
}

// Big16 appends a 16-bit attribute in network byte order.
func (e *Encoder) Big16(typ, v uint16) {
	at := e.BeginAttr(typ)
	e.Buf = be.AppendUint16(e.Buf, v)
	e.EndAttr(at)
}

// Big32 appends a 32-bit attribute in network byte order.
func (e *Encoder) Big32(typ uint16, v uint32) {
	at := e.BeginAttr(typ)
	e.Buf = be.AppendUint32(e.Buf, v)
	e.EndAttr(at)
}

// Attributes iterates over the attributes in b, yielding each type without its flag bits and each value. It stops at
// the first malformed attribute.
func Attributes(b []byte) iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for len(b) >= unix.SizeofNlAttr {
			size := int(ne.Uint16(b))
			if size < unix.SizeofNlAttr || size > len(b) || !yield(ne.Uint16(b[2:])&^(Nested|NetOrder), b[unix.SizeofNlAttr:size]) {
				return
			}
			b = b[min((size+3)&^3, len(b)):]
		}
	}
}

// Big decodes a big-endian integer of 1, 2 or 4 bytes. It returns 0 for any other length.
func Big(b []byte) uint32 {
	switch len(b) {
	case 1:
		return uint32(b[0])
	case 2:
		return uint32(be.Uint16(b))
	case 4:
		return be.Uint32(b)
	}
	return 0
}
