package sanitize

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"

	wire "github.com/causeway-net/causeway/test/bgpwire"
)

var (
	prefix    = netip.MustParsePrefix("203.0.113.0/24")
	prefix6   = netip.MustParsePrefix("2001:db8::/32")
	hop6      = netip.MustParseAddr("2001:db8::1").AsSlice()
	ebgpOpen  = generator(0, 2).Open(peerID)
	mandatory = wire.Encode(wire.Origin, wire.ASPath(65001), wire.NextHop(peerID))
	reach6    = wire.Encode(wire.Reach(2, hop6, wire.Prefix(prefix6)))
)

func TestSamples(t *testing.T) {
	for _, s := range wire.Samples {
		r := establishedRig(t, ebgpOpen)
		parsed, fault := r.receive(wire.Route(prefix, wire.SampleAS, peerID, s.Attributes...))
		got := meaningOf(parsed)
		if fault != nil || len(got.announced)+len(got.withdrawn) != 1 || s.Withdrawn != (len(got.withdrawn) == 1) || s.Withdrawn != (r.Malformed() != "") {
			t.Errorf("%s: %+v, error %v, malformed routes %q", s.Name, got, fault, r.Malformed())
			continue
		}
		want := s.Attributes[0]
		passed := slices.ContainsFunc(export(t, &r.Session, got.attributes), func(a wire.Attribute) bool {
			return a.Type == want.Type && bytes.Equal(a.Value, want.Value)
		})
		// The speaker decides whether a very large route fits an UPDATE.
		if kept := want.Type == attrASPath || want.Type == attrCommunities || len(want.Value) > 4000; passed != s.Passed && !kept {
			t.Errorf("%s: re-advertised: %t", s.Name, passed)
		}
	}
}

// TestUpdates has the cases of RFC 7606 that concern more than one attribute.
func TestUpdates(t *testing.T) {
	nlri := wire.Prefix(prefix)
	join := slices.Concat[[]byte]
	evpn := wire.Encode(wire.Attr(wire.Optional, 14, []byte{0, 25, 70, 4, 192, 0, 2, 1, 0, 2, 200, 1}))
	for name, c := range map[string]struct {
		msg  []byte
		want string
	}{
		"End-of-RIB of IPv4":               {wire.Update(nil, nil, nil), "end [ipv4-unicast]"},
		"End-of-RIB of IPv6":               {wire.Update(nil, wire.Encode(wire.Unreach(2, nil)), nil), "end [ipv6-unicast]"},
		"End-of-RIB of another family":     {wire.Update(nil, wire.Encode(wire.Unreach(25, nil)), nil), ""},
		"only a discarded attribute":       {wire.Update(nil, wire.Encode(wire.Attr(wire.Optional, 200)), nil), ""},
		"attributes without prefixes":      {wire.Update(nil, mandatory, nil), ""},
		"another family":                   {wire.Update(nil, join(mandatory, evpn), nil), ""},
		"another family beside IPv4":       {wire.Update(nil, join(mandatory, evpn), nlri), "+[{203.0.113.0/24 0}]"},
		"no ORIGIN":                        {wire.Update(nil, mandatory[4:], nlri), "-[{203.0.113.0/24 0}]"},
		"no NEXT_HOP, both families":       {wire.Update(nil, join(mandatory[:13], reach6), nlri), "-[{203.0.113.0/24 0} {2001:db8::/32 0}]"},
		"a bad NEXT_HOP beside IPv6":       {wire.Update(nil, join(mandatory[:13], []byte{0x40, 3, 0}, reach6), nil), "+[{2001:db8::/32 0}]"},
		"an IPv4 next hop for IPv6":        {wire.Update(nil, join(mandatory, wire.Encode(wire.Reach(2, peerID.AsSlice(), wire.Prefix(prefix6)))), nil), "-[{2001:db8::/32 0}]"},
		"the last attribute is too long":   {wire.Update(nil, join(mandatory, []byte{0xc0, 8, 9, 0}), nlri), "-[{203.0.113.0/24 0}]"},
		"one byte after the attributes":    {wire.Update(nil, join(mandatory, []byte{0}), nlri), "-[{203.0.113.0/24 0}]"},
		"that hides MP_REACH_NLRI":         {wire.Update(nil, join([]byte{0x40, 1, 200, 0}, reach6), nil), "reset 3/1"},
		"MP_REACH_NLRI twice":              {wire.Update(nil, join(mandatory, reach6, reach6), nil), "reset 3/1"},
		"MP_REACH_NLRI of 3 bytes":         {wire.Update(nil, join(mandatory, []byte{0x80, 14, 3, 0, 2, 1}), nil), "reset 3/9"},
		"an IPv6 prefix of 129 bits":       {wire.Update(nil, wire.Encode(wire.Unreach(2, join([]byte{129}, make([]byte, 17)))), nil), "reset 3/9"},
		"an IPv4 prefix of 33 bits":        {wire.Update(nil, mandatory, []byte{33, 1, 2, 3, 4, 5}), "reset 3/10"},
		"an incomplete withdrawal":         {wire.Update([]byte{24, 1}, nil, nil), "reset 3/10"},
		"attributes beyond the message":    {wire.Message(wire.TypeUpdate, wire.U16(0, 9)), "reset 3/1"},
		"an OPEN in Established":           {ebgpOpen, "reset 5/3"},
		"an unknown type":                  {wire.Message(99), "reset 1/3"},
		"a KEEPALIVE with a body":          {wire.Message(wire.TypeKeepalive, []byte{0}), "reset 1/2"},
		"an extended message":              {wire.Update(make([]byte, 5000), nil, nil), "reset 1/2"},
		"a wrong marker":                   {append([]byte{0}, wire.Message(wire.TypeKeepalive)[1:]...), "reset 1/1"},
		"a ROUTE-REFRESH with ORF entries": {wire.Message(wire.TypeRouteRefresh, []byte{0, 1, 0, 1, 1, 64, 0, 1, 0x80}), ""},
	} {
		parsed, fault := establishedRig(t, ebgpOpen).receive(c.msg)
		m, got := meaningOf(parsed), ""
		if fault != nil {
			got = fmt.Sprintf("reset %d/%d", fault.Code, fault.Subcode)
		} else if len(parsed) == 0 {
			got = "the hold timer is not restarted"
		}
		for _, part := range []string{fmt.Sprint("+", m.announced), fmt.Sprint("-", m.withdrawn), fmt.Sprint("end ", m.endOfRIB)} {
			if !strings.HasSuffix(part, "[]") {
				got += part
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestMessagesBeforeEstablished(t *testing.T) {
	r := newRig(t)
	var notified [2]uint8
	r.EarlyNotification = func(code, subcode uint8) { notified = [2]uint8{code, subcode} }
	for i, next := range [][]byte{ebgpOpen, wire.Message(wire.TypeKeepalive)} {
		if _, fault := r.receive(wire.Update(nil, nil, nil)); fault == nil || fault.Code != 5 || int(fault.Subcode) != i+1 {
			t.Errorf("an UPDATE after %d messages: %+v", i, fault)
		}
		if _, _ = r.receive(wire.Message(wire.TypeNotification, []byte{2, byte(i)})); notified != [2]uint8{2, byte(i)} {
			t.Errorf("a NOTIFICATION after %d messages is reported as %v", i, notified)
		}
		_, _ = r.receive(next)
	}
}

// TestTwoOctetPeer has the cases of RFC 6793, section 4.2.3.
func TestTwoOctetPeer(t *testing.T) {
	const large = 4200000000
	path := func(parts ...[]byte) wire.Attribute { return wire.Attr(wire.WellKnown, 2, parts...) }
	three := path([]byte{2, 3}, wire.U16(65001, asTrans, 7))
	as4 := wire.Attr(wire.Transitive, 17, wire.Segment(2, large, 7))
	aggregator := func(asn int) wire.Attribute { return wire.Attr(wire.Transitive, 7, wire.U16(asn), peerID.AsSlice()) }
	as4Aggregator := wire.Attr(wire.Transitive, 18, wire.U32(large), peerID.AsSlice())
	for name, c := range map[string]struct {
		attributes []wire.Attribute
		path       []uint32
		aggregator uint32
	}{
		"merged":                  {[]wire.Attribute{as4, three}, []uint32{65001, large, 7}, 0},
		"AS4_PATH is longer":      {[]wire.Attribute{path([]byte{2, 1}, wire.U16(65001)), as4}, []uint32{65001}, 0},
		"AS4_PATH is malformed":   {[]wire.Attribute{three, wire.Attr(wire.Transitive, 17, []byte{2})}, []uint32{65001, asTrans, 7}, 0},
		"a confederation segment": {[]wire.Attribute{three, wire.Attr(wire.Transitive, 17, wire.Segment(3, 9), as4.Value)}, []uint32{65001, large, 7}, 0},
		"a new aggregator":        {[]wire.Attribute{three, as4, aggregator(asTrans), as4Aggregator}, []uint32{65001, large, 7}, large},
		"an old aggregator":       {[]wire.Attribute{three, as4, aggregator(65001), as4Aggregator}, []uint32{65001, asTrans, 7}, 65001},
		// These bytes are also one sequence of two four-octet numbers.
		"ambiguous": {[]wire.Attribute{path([]byte{2, 2}, wire.U16(65001, 5), []byte{1, 1}, wire.U16(6))}, []uint32{65001, 5, 6}, 0},
	} {
		parsed, fault := establishedRig(t, generator(0, 0).Open(peerID)).receive(wire.Route(prefix, 65001, peerID, c.attributes...))
		got, aggregator := meaningOf(parsed), uint32(0)
		for _, a := range got.attributes {
			if a, ok := a.(*bgp.PathAttributeAggregator); ok {
				aggregator = a.Value.AS
			}
		}
		if fault != nil || !slices.Equal(got.asPath, c.path) || aggregator != c.aggregator {
			t.Errorf("%s: path %v, aggregator %d, error %v", name, got.asPath, aggregator, fault)
		}
	}
}

var unusualCapabilities = map[string][]byte{
	"a host name beyond its capability":   wire.Capability(73, 200, 'a'),
	"a host name that is not UTF-8":       wire.Capability(73, 2, 0xff, 0xfe, 0),
	"a host name of 253 bytes":            wire.Capability(73, slices.Concat([]byte{253}, bytes.Repeat([]byte{'a'}, 253), []byte{0})...),
	"a host name":                         wire.Capability(73, 1, 'a', 0),
	"a host name and a domain":            wire.Capability(73, []byte("\x03tor\x0bexample.org")...),
	"VPNv4":                               wire.Capability(1, 0, 1, 0, 128),
	"an unassigned one that is not UTF-8": wire.Capability(48, 0xff),
	"an empty software version":           wire.Capability(75, 0, 0),
	"a long software version":             wire.Capability(75, append([]byte{65}, bytes.Repeat([]byte{'a'}, 65)...)...),
	"a software version":                  wire.Capability(75, 3, 'F', 'R', 'R'),
	"an empty graceful restart":           wire.Capability(64),
	"graceful restart":                    wire.Capability(64, 0, 120, 0, 25, 70, 0, 0, 1, 1, 0x80),
	"an empty ADD-PATH":                   wire.Capability(69),
	"a short extended next hop":           wire.Capability(5, 0, 1),
	"a short long-lived restart":          wire.Capability(71, 0, 1, 1),
	"an empty long-lived restart":         wire.Capability(71),
	"60 other families":                   bytes.Repeat(wire.Capability(1, 0, 25, 0, 70), 60),
	"an unassigned one of 255 bytes":      wire.Capability(200, make([]byte, 255)...),
}

// TestCapabilities checks that an unusual capability does not hide those after it.
func TestCapabilities(t *testing.T) {
	for name, c := range unusualCapabilities {
		r := establishedRig(t, wire.Open(asTrans, 90, peerID, c, wire.IPv6Unicast, wire.FourOctetAS(4200000000), wire.AddPath))
		if want := map[bgp.RouteFamily]bgp.BGPAddPathMode{bgp.RF_IPv6_UC: bgp.BGP_ADD_PATH_BOTH}; fmt.Sprint(r.options.AddPath) != fmt.Sprint(want) || r.remote.asn != 4200000000 {
			t.Errorf("%s: families %v, AS %d", name, r.options.AddPath, r.remote.asn)
		}
	}
	for _, c := range [][]byte{wire.Capability(1, 0, 1), wire.Capability(65, 1), {2, 9}} {
		if _, fault := newRig(t).receive(wire.Open(65001, 90, peerID, c)); fault == nil || fault.Code != openError {
			t.Errorf("the capability %x: %v", c, fault)
		}
	}
}

// TestCapabilityPairs checks that GoBGP decodes each capability independently of the next one.
func TestCapabilityPairs(t *testing.T) {
	for _, first := range unusualCapabilities {
		for _, second := range unusualCapabilities {
			establishedRig(t, wire.Open(65001, 90, peerID, wire.IPv4Unicast, first, second))
		}
	}
}

func TestFQDN(t *testing.T) {
	parsed, fault := newRig(t).receive(wire.Open(65001, 90, peerID, wire.IPv4Unicast,
		unusualCapabilities["a host name and a domain"], unusualCapabilities["a software version"], unusualCapabilities["VPNv4"]))
	if fault != nil {
		t.Fatal(fault)
	}
	var names []string
	capabilities := parsed[0].Body.(*bgp.BGPOpen).OptParams[0].(*bgp.OptionParameterCapability).Capability
	for _, c := range capabilities {
		if c, ok := c.(*bgp.CapFQDN); ok {
			names = append(names, c.HostName, c.DomainName)
		}
	}
	if want := []string{"tor", "example.org"}; !slices.Equal(names, want) || len(capabilities) != 4 {
		t.Errorf("got %q in %d capabilities, want %q in 4", names, len(capabilities), want)
	}
}

func TestMalformedRoutesAreListed(t *testing.T) {
	r := establishedRig(t, ebgpOpen)
	other, bad := netip.MustParsePrefix("198.51.100.0/24"), wire.Attr(wire.Transitive, 8, []byte{1})
	for _, step := range []struct {
		msg  []byte
		want string
	}{
		{wire.Route(prefix, 65001, peerID, bad), "203.0.113.0/24 (COMMUNITIES has 1 bytes)"},
		{wire.Route(other, 65001, peerID, bad), "198.51.100.0/24 (COMMUNITIES has 1 bytes) and 1 more"},
		{wire.Route(other, 65001, peerID), "203.0.113.0/24 (COMMUNITIES has 1 bytes)"},
		{wire.Update(wire.Prefix(prefix), nil, nil), ""},
	} {
		if _, _ = r.receive(step.msg); r.Malformed() != step.want {
			t.Errorf("after %x: %q, want %q", step.msg, r.Malformed(), step.want)
		}
	}
}

func TestUsualUpdateAllocatesNothing(t *testing.T) {
	r := establishedRig(t, ebgpOpen)
	msg := wire.Update(nil, slices.Concat(mandatory, reach6, wire.Encode(wire.Attr(wire.Transitive, 8, wire.U32(1)))), wire.Prefix(prefix))
	if n := testing.AllocsPerRun(100, func() { r.buffer, _ = r.Receive(r.buffer[:0], msg); r.Send(msg) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
