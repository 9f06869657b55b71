package gobgp

import (
	"math"

	api "github.com/osrg/gobgp/v3/api"
	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/causeway-net/causeway/bgp"
)

// endpointBandwidth is the link bandwidth of one endpoint, in bytes per second. It is 1 Mbit/s, which FRR also uses for
// one path.
const endpointBandwidth = 125_000

// addWeight adds the link bandwidth extended community to a local path, unless the weight is zero.
func addWeight(path *api.Path, w bgp.Weight, asn uint32) error {
	if w.Endpoints == 0 {
		return nil
	}
	if asn > math.MaxUint16 { // the community has two bytes for it
		asn = packet.AS_TRANS
	}
	// GoBGP's own type for this community is always non-transitive.
	community, err := anypb.New(&api.TwoOctetAsSpecificExtended{
		IsTransitive: !w.NonTransitive,
		SubType:      uint32(packet.EC_SUBTYPE_LINK_BANDWIDTH),
		Asn:          asn,
		LocalAdmin:   math.Float32bits(float32(w.Endpoints) * endpointBandwidth),
	})
	if err != nil {
		return err
	}
	attribute, err := anypb.New(&api.ExtendedCommunitiesAttribute{Communities: []*anypb.Any{community}})
	if err != nil {
		return err
	}
	path.Pattrs = append(path.Pattrs, attribute)
	return nil
}

// weightOf is the inverse of addWeight.
func weightOf(path *api.Path) bgp.Weight {
	for _, attribute := range path.Pattrs {
		if !is(attribute, "ExtendedCommunitiesAttribute") {
			continue
		}
		var list api.ExtendedCommunitiesAttribute
		if attribute.UnmarshalTo(&list) != nil {
			continue
		}
		for _, community := range list.Communities {
			var c api.TwoOctetAsSpecificExtended
			if community.UnmarshalTo(&c) == nil && c.SubType == uint32(packet.EC_SUBTYPE_LINK_BANDWIDTH) {
				return bgp.Weight{Endpoints: endpointsOf(math.Float32frombits(c.LocalAdmin)), NonTransitive: !c.IsTransitive}
			}
		}
	}
	return bgp.Weight{}
}

// weight returns the endpoints in the link bandwidth of a local path, or 0. GoBGP decodes both encodings to one type.
func (p *path) weight() uint32 {
	for _, attribute := range p.attrs {
		list, ok := attribute.(*packet.PathAttributeExtendedCommunities)
		if !ok {
			continue
		}
		for _, community := range list.Value {
			if c, ok := community.(*packet.LinkBandwidthExtended); ok {
				return endpointsOf(c.Bandwidth)
			}
		}
	}
	return 0
}

func endpointsOf(bandwidth float32) uint32 {
	return uint32(math.Round(float64(bandwidth) / endpointBandwidth))
}
