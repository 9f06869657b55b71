package metallb

import (
	"net/netip"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// filter returns the BGPFilter that makes the peer's sessions act like MetalLB's: they import nothing, and export only
// this node's routes to the advertised pools.
func (c *converter) filter(peer *Object, internal bool) *v3.BGPFilter {
	out := &v3.BGPFilter{TypeMeta: typeMeta(v3.KindBGPFilter), ObjectMeta: objectMeta(namePrefix + peer.Key.Name)}
	spec := &out.Spec
	// An Accept rule would otherwise re-advertise the routes of nodes that have no session with the peer.
	spec.ExportV4 = []v3.BGPFilterRuleV4{{Action: v3.BGPFilterReject, Source: v3.BGPFilterSourceRemotePeers}}
	spec.ExportV6 = []v3.BGPFilterRuleV6{{Action: v3.BGPFilterReject, Source: v3.BGPFilterSourceRemotePeers}}
	accept := func(cidr netip.Prefix, match v3.BGPFilterMatchOperator, attributes model.RouteAttributes) {
		changes := operations(attributes, internal)
		if cidr.Addr().Is4() {
			spec.ExportV4 = append(spec.ExportV4, v3.BGPFilterRuleV4{Action: v3.BGPFilterAccept, CIDR: cidr.String(), MatchOperator: match, Operations: changes})
		} else {
			spec.ExportV6 = append(spec.ExportV6, v3.BGPFilterRuleV6{Action: v3.BGPFilterAccept, CIDR: cidr.String(), MatchOperator: match, Operations: changes})
		}
	}
	for _, p := range c.pools {
		for _, cidr := range p.cidrs {
			hosts, aggregates := p.advertisementsTo(peer.Key.Name, cidr)
			if len(hosts)+len(aggregates) == 0 {
				continue
			}
			if c.aggregates && len(hosts) > 0 && len(aggregates) > 0 {
				accept(cidr, v3.BGPFilterMatchEqual, p.filterAttributes(aggregates))
			}
			if len(hosts) == 0 {
				hosts = aggregates
			}
			accept(cidr, v3.BGPFilterMatchIn, p.filterAttributes(hosts))
		}
	}
	spec.ExportV4 = append(spec.ExportV4, v3.BGPFilterRuleV4{Action: v3.BGPFilterReject})
	spec.ExportV6 = append(spec.ExportV6, v3.BGPFilterRuleV6{Action: v3.BGPFilterReject})
	spec.ImportV4 = []v3.BGPFilterRuleV4{{Action: v3.BGPFilterReject}}
	spec.ImportV6 = []v3.BGPFilterRuleV6{{Action: v3.BGPFilterReject}}
	return out
}

// advertisementsTo returns the advertisements of one of the pool's CIDRs to a peer: those of host routes, and the others.
func (p *pool) advertisementsTo(peer string, cidr netip.Prefix) (hosts, aggregates []*advertisement) {
	for _, a := range p.advertisements {
		bits, _ := a.length(cidr)
		switch {
		case !a.goesTo(peer):
		case bits == cidr.Addr().BitLen():
			hosts = append(hosts, a)
		default:
			aggregates = append(aggregates, a)
		}
	}
	return hosts, aggregates
}

// filterAttributes returns the attributes of some of the pool's advertisements that its annotations do not set.
func (p *pool) filterAttributes(advertisements []*advertisement) (out model.RouteAttributes) {
	if len(p.advertisements) == 1 {
		return out
	}
	for _, a := range advertisements {
		out = out.Merge(a.attributes)
	}
	return out
}

func operations(attributes model.RouteAttributes, internal bool) (out []v3.BGPFilterOperation) {
	for _, community := range attributes.Communities {
		out = append(out, v3.BGPFilterOperation{AddCommunity: &v3.BGPFilterAddCommunity{Value: v3.BGPCommunityValue(community)}})
	}
	if internal && attributes.LocalPref != 0 {
		out = append(out, v3.BGPFilterOperation{SetPriority: &v3.BGPFilterSetPriority{Value: model.FilterPriority - int(attributes.LocalPref)}})
	}
	return out
}
