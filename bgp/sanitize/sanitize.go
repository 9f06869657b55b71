// Package sanitize validates the messages of a BGP session before GoBGP parses them. It is pure.
//
// GoBGP v3 crashes on many malformed messages, and on some legal ones. A Session therefore rewrites each received
// message to a small canonical form: IPv4 and IPv6 unicast, four-octet AS numbers, and the attributes that Causeway
// uses, in ascending order. Errors are handled as in RFC 7606. Other transitive attributes stay opaque, and are restored
// in the messages that GoBGP sends.
package sanitize

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// Sizes of a message, in bytes (RFC 4271, section 4.1).
const (
	HeaderLength = 19
	MaxLength    = 4096
)

const marker = "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"

// Message types.
const (
	typeOpen = iota + 1
	typeUpdate
	typeNotification
	typeKeepalive
	typeRouteRefresh
)

// minLength has the length of the shortest message of each type.
var minLength = [...]int{typeOpen: 29, typeUpdate: 23, typeNotification: 21, typeKeepalive: 19, typeRouteRefresh: 23}

// Error codes and subcodes of a NOTIFICATION (RFC 4271, section 4.5).
const (
	headerError, notSynchronized, badLength, badType = 1, 1, 2, 3
	openError                                        = 2
	updateError, badAttributeList                    = 3, 1
	badOptionalAttribute, badNetworkField            = 9, 10
	fsmError                                         = 5
)

// Error ends the session with a NOTIFICATION.
type Error struct {
	Code, Subcode uint8
	Data          []byte
	Reason        string
}

func (e *Error) Error() string { return e.Reason }

// Notification returns the message that reports e to the peer.
func (e *Error) Notification() []byte {
	return appendMessage(nil, typeNotification, []byte{e.Code, e.Subcode}, e.Data)
}

// state is the state of the session (RFC 4271, section 8.2.2). Its value plus one is the subcode of RFC 6608.
type state uint8

const (
	openSent state = iota
	openConfirm
	established
)

// Session is the filter of one TCP connection. Its first call is Send with the local OPEN. One goroutine may then call
// Receive while others call Send.
type Session struct {
	// Report is called by Receive for an UPDATE that is not passed on whole. Optional.
	Report func(Fault)
	// EarlyNotification is called by Receive for a NOTIFICATION before the session is established. Optional.
	EarlyNotification func(code, subcode uint8)

	state         state
	local, remote open
	update        update // reused, so that a well-formed UPDATE allocates nothing
	malformed     malformedRoutes
}

// Length validates a message's header, and returns the length of the message.
func Length(header []byte) (int, *Error) {
	length, kind := int(binary.BigEndian.Uint16(header[len(marker):])), header[HeaderLength-1]
	switch {
	case string(header[:len(marker)]) != marker:
		return 0, &Error{headerError, notSynchronized, nil, "the marker is not all ones"}
	case kind < typeOpen || kind > typeRouteRefresh:
		return 0, &Error{headerError, badType, []byte{kind}, fmt.Sprintf("unknown message type %d", kind)}
	case length < minLength[kind], length > MaxLength, kind == typeKeepalive && length != HeaderLength:
		data := slices.Clone(header[len(marker) : len(marker)+2])
		return 0, &Error{headerError, badLength, data, fmt.Sprintf("a message of type %d has %d bytes", kind, length)}
	}
	return length, nil
}

// Receive appends to out the messages that GoBGP parses in place of msg, which has passed Length. They can be longer than
// MaxLength; GoBGP accepts that.
func (s *Session) Receive(out, msg []byte) ([]byte, *Error) {
	kind, body := msg[HeaderLength-1], msg[HeaderLength:]
	switch {
	case kind == typeNotification:
		if s.state != established && s.EarlyNotification != nil {
			s.EarlyNotification(body[0], body[1])
		}
		return append(out, msg...), nil
	case kind == typeOpen && s.state == openSent:
		s.state = openConfirm
		return s.receiveOpen(out, body)
	case kind == typeKeepalive && s.state != openSent:
		s.state = established
		return append(out, msg...), nil
	case kind == typeUpdate && s.state == established:
		return s.receiveUpdate(out, body)
	case kind == typeRouteRefresh && s.state == established:
		if body[2] != 0 { // a demarcation of RFC 7313, which was not negotiated
			return out, nil
		}
		return appendMessage(out, kind, body[:4]), nil // without ORF entries (RFC 5291)
	}
	return out, &Error{fsmError, uint8(s.state) + 1, []byte{kind}, fmt.Sprintf("unexpected message of type %d", kind)}
}

// Send returns the message that the peer receives in place of GoBGP's msg. It is never longer than msg.
func (s *Session) Send(msg []byte) []byte {
	switch msg[HeaderLength-1] {
	case typeOpen:
		s.local, _ = parseOpen(msg[HeaderLength:]) // GoBGP's OPEN is well-formed
	case typeUpdate:
		return s.restoreOpaque(msg)
	}
	return msg
}

// HoldTimer reports whether the session has a hold time other than zero.
func (s *Session) HoldTimer() bool { return s.local.holdTime != 0 && s.remote.holdTime != 0 }

func (s *Session) internal() bool { return s.local.asn == s.remote.asn }

func appendMessage(out []byte, kind byte, parts ...[]byte) []byte {
	start := len(out)
	out = append(append(out, marker...), 0, 0, kind)
	for _, p := range parts {
		out = append(out, p...)
	}
	return setLength(out, start)
}

// setLength completes the header of the message that starts at out[start].
func setLength(out []byte, start int) []byte {
	binary.BigEndian.PutUint16(out[start+len(marker):], uint16(len(out)-start))
	return out
}

// cut splits b into a field with a length prefix of size 1 or 2, and the rest.
func cut(b []byte, size int) (field, rest []byte, ok bool) {
	if len(b) < size {
		return nil, nil, false
	}
	n := int(b[size-1])
	if size == 2 {
		n |= int(b[0]) << 8
	}
	if len(b) < size+n {
		return nil, nil, false
	}
	return b[size : size+n : size+n], b[size+n:], true
}
