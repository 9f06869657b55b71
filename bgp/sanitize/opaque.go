package sanitize

import (
	"encoding/binary"
	"slices"
)

// attrOpaque holds, inside the speaker, the transitive attributes that GoBGP must not decode. Its value is a list of
// attributes. The type is reserved for development (RFC 2042); a received attribute of this type is put into the list.
const attrOpaque = 255

// Attributes that Causeway does not use, and for which GoBGP has a decoder.
const (
	attrPMSITunnel          = 22
	attrTunnelEncapsulation = 23
	attrAIGP                = 26
	attrLinkState           = 29
	attrPrefixSID           = 40
)

// addUnrecognized handles an optional attribute that Causeway does not use (RFC 4271, section 5).
func (u *update) addUnrecognized(a attribute) {
	if a.flags&transitive == 0 {
		return
	}
	a.flags |= partial
	switch a.kind {
	case attrAIGP, attrLinkState: // they are defined as non-transitive (RFC 7311, section 3.2)
	case attrPMSITunnel, attrTunnelEncapsulation, attrPrefixSID, attrOpaque:
		u.opaque = a.append(u.opaque)
	default:
		u.attributes = append(u.attributes, a)
	}
}

// onlyRouteTargets reports whether all extended communities are route targets or route origins (RFC 4360, RFC 5668).
// GoBGP encodes these as it received them. It rejects or changes some of the others.
func onlyRouteTargets(communities []byte) bool {
	for c := communities; len(c) > 0; c = c[8:] {
		if c[0] > 2 || c[1] != 2 && c[1] != 3 {
			return false
		}
	}
	return true
}

// restoreOpaque replaces attrOpaque in an outgoing UPDATE by its content.
func (s *Session) restoreOpaque(msg []byte) []byte {
	_, rest, _ := cut(msg[HeaderLength:], 2)
	encoded, announced, _ := cut(rest, 2)
	found := false
	for a, list, ok := nextAttribute(encoded); ok && !found; a, list, ok = nextAttribute(list) {
		found = a.kind == attrOpaque
	}
	if !found {
		return msg
	}
	var attributes []attribute
	for a, list, ok := nextAttribute(encoded); ok; a, list, ok = nextAttribute(list) {
		if a.kind != attrOpaque {
			attributes = append(attributes, a)
			continue
		}
		for a, list, ok := nextAttribute(a.value); ok; a, list, ok = nextAttribute(list) {
			if r := rules[a.kind]; r != nil && r.multiple && !s.internal() {
				if a.value = transitiveCommunities(a.value, r.length); len(a.value) == 0 {
					continue
				}
			}
			attributes = append(attributes, a)
		}
	}
	slices.SortFunc(attributes, byKind)
	first := len(msg) - len(rest) + 2
	out := append(make([]byte, 0, len(msg)), msg[:first]...)
	for _, a := range attributes {
		out = a.append(out)
	}
	binary.BigEndian.PutUint16(out[first-2:], uint16(len(out)-first))
	return setLength(append(out, announced...), 0)
}

// transitiveCommunities returns the extended communities that may leave the AS (RFC 4360, section 6).
func transitiveCommunities(communities []byte, size int) (out []byte) {
	const nonTransitive = 0x40
	for c := range slices.Chunk(communities, size) {
		if c[0]&nonTransitive == 0 {
			out = append(out, c...)
		}
	}
	return out
}
