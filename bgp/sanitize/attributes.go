package sanitize

import (
	"cmp"
	"fmt"
	"slices"
)

// Attribute flags (RFC 4271, section 4.3). The lower four bits are ignored.
const (
	optional       = 0x80
	transitive     = 0x40
	partial        = 0x20
	extendedLength = 0x10

	wellKnown          = transitive
	optionalTransitive = optional | transitive
)

// Attribute types (IANA).
const (
	attrOrigin                  = 1
	attrASPath                  = 2
	attrNextHop                 = 3
	attrMED                     = 4
	attrLocalPref               = 5
	attrAtomicAggregate         = 6
	attrAggregator              = 7
	attrCommunities             = 8
	attrOriginatorID            = 9
	attrClusterList             = 10
	attrMPReach                 = 14
	attrMPUnreach               = 15
	attrExtendedCommunities     = 16
	attrAS4Path                 = 17
	attrAS4Aggregator           = 18
	attrIPv6ExtendedCommunities = 25
	attrLargeCommunities        = 32
)

type attribute struct {
	flags, kind byte
	value       []byte
}

// nextAttribute splits a list into its first attribute and the rest.
func nextAttribute(list []byte) (a attribute, rest []byte, ok bool) {
	if len(list) < 2 {
		return a, nil, false
	}
	size := 1
	if list[0]&extendedLength != 0 {
		size = 2
	}
	a.flags, a.kind = list[0]&(optionalTransitive|partial), list[1]
	a.value, rest, ok = cut(list[2:], size)
	return a, rest, ok
}

// append encodes the attribute. The parts continue its value.
func (a attribute) append(out []byte, parts ...[]byte) []byte {
	n := len(a.value)
	for _, p := range parts {
		n += len(p)
	}
	if n > 255 {
		out = append(out, a.flags|extendedLength, a.kind, byte(n>>8), byte(n))
	} else {
		out = append(out, a.flags, a.kind, byte(n))
	}
	out = append(out, a.value...)
	for _, p := range parts {
		out = append(out, p...)
	}
	return out
}

func byKind(a, b attribute) int { return cmp.Compare(a.kind, b.kind) }

// rule has the requirements for a recognized attribute (RFC 7606, section 7; RFC 6793; RFC 8092).
type rule struct {
	name     string
	flags    byte
	length   int  // the exact length; -1: any
	multiple bool // the length is a non-zero multiple of length
	internal bool // discarded if an eBGP peer sends it
	discard  bool // a wrong length discards the attribute, and the routes stay
}

var rules = [256]*rule{
	attrOrigin:                  {name: "ORIGIN", flags: wellKnown, length: 1},
	attrASPath:                  {name: "AS_PATH", flags: wellKnown, length: -1},
	attrNextHop:                 {name: "NEXT_HOP", flags: wellKnown, length: 4},
	attrMED:                     {name: "MULTI_EXIT_DISC", flags: optional, length: 4},
	attrLocalPref:               {name: "LOCAL_PREF", flags: wellKnown, length: 4, internal: true},
	attrAtomicAggregate:         {name: "ATOMIC_AGGREGATE", flags: wellKnown, discard: true},
	attrAggregator:              {name: "AGGREGATOR", flags: optionalTransitive, length: -1},
	attrCommunities:             {name: "COMMUNITIES", flags: optionalTransitive, length: 4, multiple: true},
	attrOriginatorID:            {name: "ORIGINATOR_ID", flags: optional, length: 4, internal: true},
	attrClusterList:             {name: "CLUSTER_LIST", flags: optional, length: 4, multiple: true, internal: true},
	attrMPReach:                 {name: "MP_REACH_NLRI", flags: optional, length: -1},
	attrMPUnreach:               {name: "MP_UNREACH_NLRI", flags: optional, length: -1},
	attrExtendedCommunities:     {name: "EXTENDED_COMMUNITIES", flags: optionalTransitive, length: 8, multiple: true},
	attrAS4Path:                 {name: "AS4_PATH", flags: optionalTransitive, length: -1},
	attrAS4Aggregator:           {name: "AS4_AGGREGATOR", flags: optionalTransitive, length: 8, discard: true},
	attrIPv6ExtendedCommunities: {name: "IPV6_EXTENDED_COMMUNITIES", flags: optionalTransitive, length: 20, multiple: true},
	attrLargeCommunities:        {name: "LARGE_COMMUNITY", flags: optionalTransitive, length: 12, multiple: true},
}

func (r *rule) validLength(n int) bool {
	if r.multiple {
		return n > 0 && n%r.length == 0
	}
	return r.length < 0 || n == r.length
}

// parseAttributes applies the checks that concern one attribute alone.
func (s *Session) parseAttributes(list []byte) *Error {
	u := &s.update
	for len(list) > 0 {
		a, rest, ok := nextAttribute(list)
		multiprotocol := a.kind == attrMPReach || a.kind == attrMPUnreach
		list = rest
		u.count++
		switch {
		case multiprotocol && (!ok || u.seen[a.kind]):
			return &Error{Code: updateError, Subcode: badAttributeList, Reason: rules[a.kind].name + " is incomplete or repeated"}
		case !ok: // RFC 7606, section 4
			u.treatAsWithdraw("the last attribute exceeds the total attribute length")
		case u.seen[a.kind]:
			s.report(Discarded, fmt.Sprintf("attribute %d is repeated", a.kind))
		case multiprotocol && !s.parseMultiprotocol(a):
			return &Error{updateError, badOptionalAttribute, a.append(nil), rules[a.kind].name + " is malformed"}
		case !multiprotocol:
			s.parseAttribute(a)
		}
		u.seen[a.kind] = true
	}
	return nil
}

// parseMultiprotocol reads MP_REACH_NLRI or MP_UNREACH_NLRI (RFC 4760). It returns false if the prefixes are unreadable.
func (s *Session) parseMultiprotocol(a attribute) (ok bool) {
	u := &s.update
	if len(a.value) < len(family{}) {
		return false
	}
	f, rest := family(a.value), a.value[len(family{}):]
	if a.kind == attrMPUnreach {
		u.unreach, ok = s.prefixes(f, rest)
		return ok
	}
	if u.mpNextHop, rest, ok = cut(rest, 1); !ok || len(rest) == 0 {
		return false
	}
	u.reach, ok = s.prefixes(f, rest[1:]) // after the reserved octet
	// These two errors may reset the session (RFC 7606, sections 5.3 and 7.11). The prefixes were found, so it stays.
	switch n := len(u.mpNextHop); {
	case len(u.reach.data) == 0:
	case a.flags&optionalTransitive != optional:
		u.treatAsWithdraw("MP_REACH_NLRI has the flags %#x", a.flags)
	case n != 16 && n != 32 && (n != 4 || f != ipv4Unicast):
		u.treatAsWithdraw("MP_REACH_NLRI has a next hop of %d bytes", n)
	}
	return ok
}

func (s *Session) parseAttribute(a attribute) {
	u, r := &s.update, rules[a.kind]
	as4 := a.kind == attrAS4Path || a.kind == attrAS4Aggregator
	switch {
	case r == nil && a.flags&optional == 0:
		u.treatAsWithdraw("attribute %d is not optional, and not recognized", a.kind)
	case r == nil:
		u.addUnrecognized(a)
	case r.internal && !s.internal(), as4 && (s.remote.fourOctet || a.flags&optionalTransitive != r.flags):
	case a.kind == attrNextHop && len(u.announced.data) == 0: // RFC 4760, section 3
	case a.flags&optionalTransitive != r.flags:
		u.treatAsWithdraw("%s has the flags %#x", r.name, a.flags)
	case !r.validLength(len(a.value)) && r.discard:
		s.report(Discarded, fmt.Sprintf("%s has %d bytes", r.name, len(a.value)))
	case !r.validLength(len(a.value)):
		u.treatAsWithdraw("%s has %d bytes", r.name, len(a.value))
	case a.kind == attrOrigin && a.value[0] > 2:
		u.treatAsWithdraw("ORIGIN has the value %d", a.value[0])
	case a.kind == attrNextHop:
		if u.nextHop = a.value; a.value[0] == 0 || a.value[0] >= 224 {
			u.treatAsWithdraw("NEXT_HOP is not a unicast address")
		}
	case a.kind == attrIPv6ExtendedCommunities, a.kind == attrExtendedCommunities && !onlyRouteTargets(a.value):
		u.opaque = a.append(u.opaque)
	default:
		if r.flags != optionalTransitive {
			a.flags &^= partial
		}
		u.attributes = append(u.attributes, a)
	}
}

// find returns an accepted attribute, or nil.
func (u *update) find(kind byte) *attribute {
	for i := range u.attributes {
		if u.attributes[i].kind == kind {
			return &u.attributes[i]
		}
	}
	return nil
}

// remove deletes an accepted attribute, and returns its value or nil.
func (u *update) remove(kind byte) []byte {
	a := u.find(kind)
	if a == nil {
		return nil
	}
	value := a.value
	u.attributes = slices.DeleteFunc(u.attributes, func(a attribute) bool { return a.kind == kind })
	return value
}

// completeAttributes applies the checks that concern several attributes, and sorts the attributes.
func (s *Session) completeAttributes() {
	u := &s.update
	for _, kind := range [...]byte{attrOrigin, attrASPath, attrNextHop} {
		if !u.seen[kind] && (kind != attrNextHop || len(u.announced.data) > 0) {
			u.treatAsWithdraw("%s is missing", rules[kind].name)
		}
	}
	if u.malformed != "" {
		return
	}
	s.convertASNumbers()
	if len(u.opaque) > 0 {
		u.attributes = append(u.attributes, attribute{optionalTransitive, attrOpaque, u.opaque})
	}
	slices.SortFunc(u.attributes, byKind)
}
