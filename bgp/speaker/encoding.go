package speaker

import (
	"net"
	_ "unsafe" // for go:linkname

	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// Sizes in an UPDATE, in bytes (RFC 4271, section 4.3; RFC 7911, section 3).
const (
	emptyUpdateSize = bgp.BGP_HEADER_LENGTH + 2 + 2
	nextHopSize     = 3 + 4
	ipv4PrefixSize  = 1 + 4 // GoBGP reserves this for a prefix of any length
	pathIDSize      = 4
	// mpReachSize is an MP_REACH_NLRI without prefixes. GoBGP sends one IPv6 next hop, also if that is link-local.
	mpReachSize = 3 + 3 + 1 + 16 + 1
)

// encoding holds the results of a session's negotiation that change the size of an UPDATE.
type encoding struct {
	twoOctetAS bool
	options    *bgp.MarshallingOption // nil without ADD-PATH
}

func (e encoding) addPath(nlri bgp.AddrPrefixInterface) bool {
	family := bgp.AfiSafiToRouteFamily(nlri.AFI(), nlri.SAFI())
	return bgp.IsAddPathEnabled(false, family, []*bgp.MarshallingOption{e.options})
}

// measure reports whether GoBGP can send a route in an UPDATE of its own. uncounted is the number of bytes by which the
// attributes exceed their Len, if GoBGP packs the route with others. It does that only with an IPv4 next hop.
func (e encoding) measure(nlri bgp.AddrPrefixInterface, nextHop net.IP, attributes []bgp.PathAttributeInterface) (fits bool, uncounted int) {
	update := bgp.BGPUpdate{PathAttributes: make([]bgp.PathAttributeInterface, 0, len(attributes))}
	counted := 0
	for _, a := range attributes {
		if a.GetType() != bgp.BGP_ATTR_TYPE_NEXT_HOP && a.GetType() != bgp.BGP_ATTR_TYPE_MP_REACH_NLRI {
			update.PathAttributes = append(update.PathAttributes, a)
			counted += a.Len()
		}
	}
	if e.twoOctetAS {
		_ = twoOctetASPath(&update) // it never fails
		twoOctetAggregator(&update)
	}
	actual := 0
	for _, a := range update.PathAttributes {
		encoded, err := a.Serialize(e.options)
		if err != nil {
			return false, 0
		}
		actual += len(encoded)
	}
	room := bgp.BGP_MAX_MESSAGE_LENGTH - emptyUpdateSize
	if e.addPath(nlri) {
		room -= pathIDSize
	}
	if nlri.AFI() != bgp.AFI_IP || nextHop.To4() == nil {
		return actual+mpReachSize+nlri.Len() <= room, 0
	}
	uncounted = max(0, actual-counted)
	return counted+uncounted+nextHopSize+ipv4PrefixSize <= room, uncounted
}

//go:linkname twoOctetASPath github.com/osrg/gobgp/v3/internal/pkg/table.UpdatePathAttrs2ByteAs
func twoOctetASPath(msg *bgp.BGPUpdate) error

//go:linkname twoOctetAggregator github.com/osrg/gobgp/v3/internal/pkg/table.UpdatePathAggregator2ByteAs
func twoOctetAggregator(msg *bgp.BGPUpdate)
