package bgpwire

import (
	"bytes"
	"net/netip"
	"slices"
)

// Sample is a set of attributes that an eBGP peer with four-octet AS numbers adds to a Route.
type Sample struct {
	Name       string
	Attributes []Attribute
	// Withdrawn: the route is treated as withdrawn (RFC 7606). Otherwise it is used.
	Withdrawn bool
	// Passed: the first attribute reaches the next AS with its value unchanged.
	Passed bool
}

// SampleAS is the AS of the peer that sends Samples.
const SampleAS = 65001

func tlv(kind byte, parts ...[]byte) []byte {
	value := slices.Concat(parts...)
	return slices.Concat([]byte{kind}, U16(len(value)), value)
}

// sidInformation is the sub-TLV of RFC 9252, section 3.1, with the behaviour End.DT4 and a SID structure.
var sidInformation = tlv(1, []byte{0}, netip.MustParseAddr("2001:db8:1:e000::").AsSlice(), []byte{0, 0, 0x13, 0}, tlv(1, []byte{32, 16, 16, 0, 0, 0}))

func passed(name string, kind byte, parts ...[]byte) Sample {
	return Sample{Name: name, Attributes: []Attribute{Attr(Transitive, kind, parts...)}, Passed: true}
}

func used(name string, attributes ...Attribute) Sample {
	return Sample{Name: name, Attributes: attributes}
}

func withdrawn(name string, attributes ...Attribute) Sample {
	return Sample{Name: name, Attributes: attributes, Withdrawn: true}
}

func sequence(n int, first uint32) (out []uint32) {
	for i := range uint32(n) {
		out = append(out, first+i)
	}
	return out
}

// Samples are unusual attributes. None of them may end a session.
var Samples = []Sample{
	passed("SRv6 service", 40, tlv(5, []byte{0}, sidInformation)),
	passed("SRv6 service with an unknown sub-TLV", 40, tlv(5, []byte{0}, sidInformation, tlv(200, make([]byte, 4)))),
	passed("Prefix-SID with a label index and an unknown TLV", 40, tlv(1, []byte{0, 0, 0}, U32(100)), tlv(99, []byte{1})),
	passed("Prefix-SID of zeros", 40, make([]byte, 37)),
	passed("tunnel encapsulation", 23, U16(8, 8), []byte{4, 2, 0, 0, 200, 0, 1, 7}),
	passed("tunnel encapsulation that is too short", 23, []byte{0, 8, 0}),
	passed("PMSI tunnel", 22, []byte{0, 6, 0, 0, 100, 192, 0, 2, 1}),
	passed("PMSI tunnel that is too short", 22, []byte{0, 6}),
	passed("route target", 16, []byte{0, 2}, U16(65001), U32(7)),
	passed("EVPN DF election community", 16, []byte{6, 6, 0, 0, 0, 0, 0, 0}),
	passed("EVPN community with reserved bits", 16, []byte{6, 0, 0x83, 9, 0, 0, 0, 1}),
	passed("flow specification redirect to IPv6", 16, []byte{0x80, 0x0b, 1, 2, 3, 4, 5, 6}),
	passed("MUP community of an unknown subtype", 16, []byte{0x0c, 9, 1, 2, 3, 4, 5, 6}),
	passed("IPv6 route target", 25, []byte{0, 2}, netip.MustParseAddr("2001:db8::1").AsSlice(), U16(7)),
	passed("flow specification community of subtype 0", 16, []byte{0x80, 0, 1, 2, 3, 4, 5, 6}),
	passed("EVPN layer 2 attributes", 16, []byte{6, 4, 0, 2, 5, 220, 0, 0}),
	passed("Only to Customer", 35, U32(SampleAS)),
	passed("entropy label capability", 28),
	passed("attribute set", 128, U32(65001), Encode(Origin)),
	passed("attribute 255", 255, bytes.Repeat([]byte{0xac}, 32)),
	passed("attribute 0", 0, []byte{1}),
	passed("unassigned attribute of 2,000 bytes", 200, make([]byte, 2000)),
	passed("large communities", 32, U32(4200000000, 1, 2, 4200000000, 1, 3)),
	passed("600 communities", 8, U32(sequence(600, 65001<<16)...)),
	passed("AGGREGATOR", 7, U32(4200000000, 0xc0000201)),
	{Name: "unused flag bits", Attributes: []Attribute{Attr(Transitive|5, 201, []byte{1})}, Passed: true},
	{Name: "extended length for a short value", Attributes: []Attribute{Attr(Transitive|Extended, 8, U32(65001<<16))}, Passed: true},

	used("non-transitive link bandwidth", Attr(Transitive, 16, []byte{0x40, 4}, U16(65001), U32(0x4cee6b28))),
	used("unassigned non-transitive attribute", Attr(Optional, 202, []byte{1})),
	used("AIGP", Attr(Optional, 26, []byte{1}, U16(11), U32(0, 9))),
	used("link state that is too short", Attr(Optional, 29, []byte{4, 0, 0})),
	used("AS_SET", Attr(WellKnown, 2, Segment(2, SampleAS), Segment(1, 65100, 65101))),
	used("300 AS numbers", ASPath(slices.Concat([]uint32{SampleAS}, sequence(299, 4200000000))...)),
	used("AS4_PATH before AS_PATH", Attr(Transitive, 17, Segment(2, 4200000000)), ASPath(SampleAS)),
	used("AS4_AGGREGATOR without AGGREGATOR", Attr(Transitive, 18, U32(4200000000, 0xc0000201))),
	used("AGGREGATOR with AS 0", Attr(Transitive, 7, U32(0, 0xc0000201))),
	used("AGGREGATOR of 7 bytes", Attr(Transitive, 7, make([]byte, 7))),
	used("ATOMIC_AGGREGATE with a value", Attr(WellKnown, 6, []byte{1})),
	used("LOCAL_PREF over eBGP", Attr(WellKnown, 5, U32(500))),
	used("ORIGINATOR_ID and CLUSTER_LIST over eBGP", Attr(Optional, 9, U32(0x0a00000b)), Attr(Optional, 10, U32(1))),
	used("repeated communities", Attr(Transitive, 8, U32(1<<16)), Attr(Transitive, 8, U32(2<<16))),
	used("attributes that fill the message", Attr(Transitive, 203, make([]byte, 4044))),

	withdrawn("ORIGIN 3", Attr(WellKnown, 1, []byte{3})),
	withdrawn("ORIGIN without the transitive flag", Attr(0, 1, []byte{0})),
	withdrawn("NEXT_HOP of 3 bytes", Attr(WellKnown, 3, []byte{10, 1, 0})),
	withdrawn("NEXT_HOP of 0 bytes", Attr(WellKnown, 3)),
	withdrawn("MED of 2 bytes", Attr(Optional, 4, U16(1))),
	withdrawn("communities of 6 bytes", Attr(Transitive, 8, make([]byte, 6))),
	withdrawn("empty communities", Attr(Transitive, 8)),
	withdrawn("extended communities of 7 bytes", Attr(Transitive, 16, make([]byte, 7))),
	withdrawn("large communities of 8 bytes", Attr(Transitive, 32, make([]byte, 8))),
	withdrawn("AS_PATH with an empty segment", Attr(WellKnown, 2, Segment(2, SampleAS), Segment(2))),
	withdrawn("AS_PATH with the segment type 9", Attr(WellKnown, 2, Segment(2, SampleAS), Segment(9, 1))),
	withdrawn("AS_PATH with two-octet numbers", Attr(WellKnown, 2, []byte{2, 1}, U16(SampleAS))),
	withdrawn("confederation segment over eBGP", Attr(WellKnown, 2, Segment(2, SampleAS), Segment(3, 1))),
	withdrawn("unassigned well-known attribute", Attr(WellKnown, 204, []byte{1})),
}
