// Package bgpwire encodes BGP messages for tests, from the RFCs. It shares no code with GoBGP or bgp/sanitize.
package bgpwire

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
	"slices"
)

// Message types (RFC 4271, section 4.1; RFC 2918).
const (
	TypeOpen = iota + 1
	TypeUpdate
	TypeNotification
	TypeKeepalive
	TypeRouteRefresh
)

// Attribute flags (RFC 4271, section 4.3).
const (
	WellKnown  = 0x40
	Optional   = 0x80
	Transitive = 0xc0 // optional and transitive
	Partial    = 0x20
	Extended   = 0x10
)

// HeaderLength is the size of a message's header.
const HeaderLength = 19

// U16 encodes numbers of two octets.
func U16(numbers ...int) (out []byte) {
	for _, n := range numbers {
		out = binary.BigEndian.AppendUint16(out, uint16(n))
	}
	return out
}

// U32 encodes numbers of four octets.
func U32(numbers ...uint32) (out []byte) {
	for _, n := range numbers {
		out = binary.BigEndian.AppendUint32(out, n)
	}
	return out
}

// Message returns a message with the given body.
func Message(kind byte, body ...[]byte) []byte {
	b := slices.Concat(body...)
	return slices.Concat(bytes.Repeat([]byte{0xff}, 16), U16(HeaderLength+len(b)), []byte{kind}, b)
}

// Read reads one message.
func Read(r io.Reader) (msg []byte, err error) {
	msg = make([]byte, HeaderLength)
	if _, err := io.ReadFull(r, msg); err != nil {
		return nil, err
	}
	length := int(binary.BigEndian.Uint16(msg[16:]))
	if length < HeaderLength || length > 4096 {
		return nil, fmt.Errorf("a message has the length %d", length)
	}
	msg = append(msg, make([]byte, length-HeaderLength)...)
	_, err = io.ReadFull(r, msg[HeaderLength:])
	return msg, err
}

// Kind returns the type of a message.
func Kind(msg []byte) byte { return msg[HeaderLength-1] }

// Capability encodes a capability (RFC 5492).
func Capability(code byte, value ...byte) []byte {
	return append([]byte{code, byte(len(value))}, value...)
}

// Capabilities of IPv4 and IPv6 unicast (RFC 4760), and of ADD-PATH for both (RFC 7911).
var (
	IPv4Unicast = Capability(1, 0, 1, 0, 1)
	IPv6Unicast = Capability(1, 0, 2, 0, 1)
	AddPath     = Capability(69, 0, 1, 1, 3, 0, 2, 1, 3)
)

// FourOctetAS returns the capability of RFC 6793.
func FourOctetAS(asn uint32) []byte { return Capability(65, U32(asn)...) }

// Open returns an OPEN. It uses the format of RFC 9072 if the capabilities need it.
func Open(asn, holdTime int, id netip.Addr, capabilities ...[]byte) []byte {
	caps := slices.Concat(capabilities...)
	params := slices.Concat([]byte{byte(len(caps) + 2), 2, byte(len(caps))}, caps)
	if len(caps) > 253 {
		params = slices.Concat([]byte{255, 255}, U16(len(caps)+3), []byte{2}, U16(len(caps)), caps)
	}
	return Message(TypeOpen, []byte{4}, U16(asn, holdTime), id.AsSlice(), params)
}

// Establish sends open, and exchanges KEEPALIVEs.
func Establish(conn io.ReadWriter, open []byte) error {
	for _, msg := range [][]byte{open, Message(TypeKeepalive)} {
		if _, err := conn.Write(msg); err != nil {
			return err
		}
		switch reply, err := Read(conn); {
		case err != nil:
			return err
		case Kind(reply) != Kind(msg):
			return fmt.Errorf("received type %d with the body %x, want type %d", Kind(reply), reply[HeaderLength:], Kind(msg))
		}
	}
	return nil
}

// Attribute is a path attribute.
type Attribute struct {
	Flags, Type byte
	Value       []byte
}

// Attr returns an attribute whose value is the concatenation of the parts.
func Attr(flags, kind byte, parts ...[]byte) Attribute {
	return Attribute{flags, kind, slices.Concat(parts...)}
}

// Encode encodes attributes in the given order.
func Encode(attributes ...Attribute) (out []byte) {
	for _, a := range attributes {
		if len(a.Value) > 255 || a.Flags&Extended != 0 {
			out = append(out, a.Flags|Extended, a.Type, byte(len(a.Value)>>8), byte(len(a.Value)))
		} else {
			out = append(out, a.Flags, a.Type, byte(len(a.Value)))
		}
		out = append(out, a.Value...)
	}
	return out
}

// Update returns an UPDATE with the three encoded fields.
func Update(withdrawn, attributes, announced []byte) []byte {
	return Message(TypeUpdate, U16(len(withdrawn)), withdrawn, U16(len(attributes)), attributes, announced)
}

// Split returns the fields of a well-formed UPDATE. It clears the flag Extended.
func Split(msg []byte) (withdrawn []byte, attributes []Attribute, announced []byte) {
	field := func(b []byte) (value, rest []byte) {
		n := 2 + int(binary.BigEndian.Uint16(b))
		return b[2:n], b[n:]
	}
	withdrawn, rest := field(msg[HeaderLength:])
	list, announced := field(rest)
	for len(list) > 0 {
		a := Attribute{Flags: list[0] &^ Extended, Type: list[1]}
		if list[0]&Extended != 0 {
			a.Value, list = field(list[2:])
		} else {
			a.Value, list = list[3:3+int(list[2])], list[3+int(list[2]):]
		}
		attributes = append(attributes, a)
	}
	return withdrawn, attributes, announced
}

// Prefix encodes a prefix.
func Prefix(p netip.Prefix) []byte {
	return append([]byte{byte(p.Bits())}, p.Addr().AsSlice()[:(p.Bits()+7)/8]...)
}

// Origin is ORIGIN with the value IGP.
var Origin = Attr(WellKnown, 1, []byte{0})

// Segment encodes a segment of an AS_PATH with four-octet numbers. The types are AS_SET (1), AS_SEQUENCE (2), and those of
// RFC 5065.
func Segment(kind byte, numbers ...uint32) []byte {
	return append([]byte{kind, byte(len(numbers))}, U32(numbers...)...)
}

// ASPath returns an AS_PATH with sequences of four-octet numbers.
func ASPath(numbers ...uint32) Attribute {
	a := Attr(WellKnown, 2)
	for part := range slices.Chunk(numbers, 255) {
		a.Value = append(a.Value, Segment(2, part...)...)
	}
	return a
}

// NextHop returns NEXT_HOP.
func NextHop(a netip.Addr) Attribute { return Attr(WellKnown, 3, a.AsSlice()) }

// Reach returns MP_REACH_NLRI for a unicast family.
func Reach(afi int, nextHop, prefixes []byte) Attribute {
	return Attr(Optional, 14, U16(afi), []byte{1, byte(len(nextHop))}, nextHop, []byte{0}, prefixes)
}

// Unreach returns MP_UNREACH_NLRI for a unicast family.
func Unreach(afi int, prefixes []byte) Attribute {
	return Attr(Optional, 15, U16(afi), []byte{1}, prefixes)
}

// Route returns an UPDATE for an IPv4 prefix from a peer in the AS asn. An attribute of extra replaces the mandatory one of
// its type.
func Route(p netip.Prefix, asn uint32, hop netip.Addr, extra ...Attribute) []byte {
	list := slices.DeleteFunc([]Attribute{Origin, ASPath(asn), NextHop(hop)}, func(a Attribute) bool {
		return slices.ContainsFunc(extra, func(b Attribute) bool { return a.Type == b.Type })
	})
	return Update(nil, Encode(append(list, extra...)...), Prefix(p))
}
