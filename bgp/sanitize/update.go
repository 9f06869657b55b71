package sanitize

import (
	"encoding/binary"
	"fmt"
	"iter"
	"net/netip"
)

// update is a received UPDATE. Its slices point into the message.
type update struct {
	withdrawn, announced prefixes // the fields outside the attributes
	unreach, reach       prefixes // of MP_UNREACH_NLRI and MP_REACH_NLRI
	nextHop, mpNextHop   []byte
	attributes           []attribute // the accepted ones, without NEXT_HOP and the multiprotocol attributes
	opaque               []byte      // the value of attrOpaque
	seen                 [256]bool
	count                int    // of the received attributes
	malformed            string // the first reason for treat-as-withdraw
}

// prefixes is an encoded list of prefixes.
type prefixes struct {
	family  family
	pathIDs bool
	data    []byte
}

// route identifies a path in the Adj-RIB-In.
type route struct {
	prefix netip.Prefix
	id     uint32
}

// next returns the length in bytes of the first element of data, or 0 if that is malformed.
func (p prefixes) next(data []byte) int {
	offset, maxBits := 0, 32
	if p.pathIDs {
		offset = 4
	}
	if p.family == ipv6Unicast {
		maxBits = 128
	}
	if len(data) <= offset || int(data[offset]) > maxBits {
		return 0
	}
	if n := offset + 1 + (int(data[offset])+7)/8; n <= len(data) {
		return n
	}
	return 0
}

// valid implements RFC 7606, section 5.3.
func (p prefixes) valid() bool {
	for data := p.data; len(data) > 0; {
		n := p.next(data)
		if n == 0 {
			return false
		}
		data = data[n:]
	}
	return true
}

// routes yields the elements of valid lists.
func routes(lists ...prefixes) iter.Seq[route] {
	return func(yield func(route) bool) {
		for _, p := range lists {
			for data := p.data; len(data) > 0; {
				var r route
				e := data[:p.next(data)]
				if data = data[len(e):]; p.pathIDs {
					r.id, e = binary.BigEndian.Uint32(e), e[4:]
				}
				var b [16]byte
				copy(b[:], e[1:])
				a := netip.AddrFrom16(b)
				if p.family == ipv4Unicast {
					a = netip.AddrFrom4([4]byte(b[:]))
				}
				if r.prefix = netip.PrefixFrom(a, int(e[0])).Masked(); !yield(r) {
					return
				}
			}
		}
	}
}

// prefixes validates a list. It returns an empty list for a family that the session does not carry.
func (s *Session) prefixes(f family, data []byte) (prefixes, bool) {
	if len(data) == 0 {
		return prefixes{family: f}, true
	}
	if !f.unicast() || !s.negotiated(f) {
		s.report(Ignored, fmt.Sprintf("the session does not carry AFI %d, SAFI %d", binary.BigEndian.Uint16(f[:]), f[2]))
		return prefixes{}, true
	}
	p := prefixes{f, s.pathIDs(f), data}
	return p, p.valid()
}

func (u *update) treatAsWithdraw(format string, args ...any) {
	if u.malformed == "" {
		u.malformed = fmt.Sprintf(format, args...)
	}
}

func (s *Session) receiveUpdate(out, body []byte) ([]byte, *Error) {
	u := &s.update
	*u = update{attributes: u.attributes[:0], opaque: u.opaque[:0]}
	withdrawn, rest, ok1 := cut(body, 2)
	attributes, announced, ok2 := cut(rest, 2)
	if !ok1 || !ok2 {
		return out, &Error{Code: updateError, Subcode: badAttributeList, Reason: "the withdrawn routes or the attributes exceed the message"}
	}
	u.withdrawn, ok1 = s.prefixes(ipv4Unicast, withdrawn)
	u.announced, ok2 = s.prefixes(ipv4Unicast, announced)
	if !ok1 || !ok2 {
		return out, &Error{Code: updateError, Subcode: badNetworkField, Reason: "a prefix is too long or incomplete"}
	}
	if err := s.parseAttributes(attributes); err != nil {
		return out, err
	}
	if u.malformed != "" && len(announced) == 0 && !u.seen[attrMPReach] { // RFC 7606, section 5.2
		return out, &Error{Code: updateError, Subcode: badAttributeList, Reason: u.malformed + ", and no prefix can be found"}
	}

	start := len(out)
	switch {
	case len(u.announced.data)+len(u.reach.data) > 0:
		out = s.appendRoutes(out)
	case len(u.withdrawn.data)+len(u.unreach.data) > 0:
		out = appendUpdate(out, u.withdrawn, u.unreach, nil, nil)
	case len(withdrawn)+len(announced) > 0:
	case u.count == 0 && s.negotiated(ipv4Unicast), u.count == 1 && s.negotiated(u.unreach.family):
		out = appendEndOfRIB(out, u.unreach.family)
	}
	s.malformed.record(u)
	if len(out) == start { // an UPDATE without routes still restarts the hold timer
		out = appendMessage(out, typeKeepalive)
	}
	return out, nil
}

// appendRoutes passes on an UPDATE that has announcements.
func (s *Session) appendRoutes(out []byte) []byte {
	u := &s.update
	s.completeAttributes()
	if u.malformed != "" {
		s.report(Withdrawn, u.malformed)
		out = appendUpdate(out, u.withdrawn, u.unreach, nil, nil)
		return appendUpdate(out, u.announced, u.reach, nil, nil)
	}
	// GoBGP would apply NEXT_HOP to the routes of MP_REACH_NLRI too, so each list gets its own message.
	withdrawn, unreach := u.withdrawn, u.unreach
	if len(u.announced.data) > 0 {
		out = appendUpdate(out, withdrawn, unreach, u.announced.data, func(out []byte) []byte {
			return u.appendAttributes(out, attribute{wellKnown, attrNextHop, u.nextHop})
		})
		withdrawn, unreach = prefixes{}, prefixes{}
	}
	if len(u.reach.data) > 0 {
		out = appendUpdate(out, withdrawn, unreach, nil, func(out []byte) []byte {
			return u.appendAttributes(out, attribute{optional, attrMPReach, nil})
		})
	}
	return out
}

// appendAttributes appends the accepted attributes, and NEXT_HOP or MP_REACH_NLRI at its place among them.
func (u *update) appendAttributes(out []byte, hop attribute) []byte {
	list := u.attributes
	for ; len(list) > 0 && list[0].kind < hop.kind; list = list[1:] {
		out = list[0].append(out)
	}
	if hop.kind == attrMPReach {
		out = hop.append(out, u.reach.family[:], []byte{byte(len(u.mpNextHop))}, u.mpNextHop, []byte{0}, u.reach.data)
	} else {
		out = hop.append(out)
	}
	for _, a := range list {
		out = a.append(out)
	}
	return out
}

// appendUpdate appends an UPDATE, unless it would be empty and so mean End-of-RIB. attributes may be nil.
func appendUpdate(out []byte, withdrawn, unreach prefixes, announced []byte, attributes func([]byte) []byte) []byte {
	if attributes == nil && len(withdrawn.data)+len(unreach.data) == 0 {
		return out
	}
	start := len(out)
	out = binary.BigEndian.AppendUint16(appendMessage(out, typeUpdate), uint16(len(withdrawn.data)))
	out = append(append(out, withdrawn.data...), 0, 0)
	first := len(out)
	if attributes != nil {
		out = attributes(out)
	}
	if len(unreach.data) > 0 {
		out = attribute{optional, attrMPUnreach, nil}.append(out, unreach.family[:], unreach.data)
	}
	binary.BigEndian.PutUint16(out[first-2:], uint16(len(out)-first))
	return setLength(append(out, announced...), start)
}

// appendEndOfRIB appends the marker of RFC 4724, section 2. The zero family means an UPDATE without attributes.
func appendEndOfRIB(out []byte, f family) []byte {
	if f == (family{}) {
		return appendMessage(out, typeUpdate, []byte{0, 0, 0, 0})
	}
	return appendMessage(out, typeUpdate, []byte{0, 0, 0, 6, optional, attrMPUnreach, 3}, f[:])
}
