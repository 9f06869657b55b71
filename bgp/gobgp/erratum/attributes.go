package erratum

import "github.com/osrg/gobgp/v3/pkg/packet/bgp"

// Upstream defect: GoBGP v3.37.0, internal/pkg/table/table_manager.go, ProcessMessage, keeps attributes that a
// receiver must ignore:
//
//   - NEXT_HOP stays on the routes of MP_REACH_NLRI (RFC 4760, section 3), and Path.GetNexthop prefers it. Policies
//     then match the wrong next hop, and iBGP peers receive it.
//   - LOCAL_PREF of an eBGP peer is used in best path selection (RFC 4271, section 5.1.5).
//   - An AGGREGATOR with AS 0 is re-advertised (RFC 7607, section 2).
//
// Tests: TestNextHopBesideReach, TestIgnoredAttributes.

const defaultLocalPref = 100

// discard gives an attribute the type that is reserved for development (RFC 2042), and makes it non-transitive.
// GoBGP then does not find the attribute, and removes it on export.
func discard(a *bgp.PathAttribute) {
	a.Type, a.Flags = 255, bgp.BGP_ATTR_FLAG_OPTIONAL
}

// ignoreNextHop discards the NEXT_HOP of an UPDATE that has routes in MP_REACH_NLRI only. An UPDATE with routes in
// both places needs it; RFC 7606, section 5.1 forbids sending such an UPDATE.
func ignoreNextHop(u update) {
	hop, reach := find[*bgp.PathAttributeNextHop](u.attrs), find[*bgp.PathAttributeMpReachNLRI](u.attrs)
	if hop == nil || reach == nil || u.classic > 0 {
		return
	}
	discard(&hop.PathAttribute)
	if len(reach.Nexthop) > 0 {
		hop.Value = reach.Nexthop // the gobgp CLI still shows the attribute
	}
}

func discardAttributes(u update, internal bool) {
	if a := find[*bgp.PathAttributeLocalPref](u.attrs); a != nil && !internal {
		a.Value = defaultLocalPref
	}
	if a := find[*bgp.PathAttributeAggregator](u.attrs); a != nil && a.Value.AS == 0 {
		discard(&a.PathAttribute)
	}
}
