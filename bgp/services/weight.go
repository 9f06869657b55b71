package services

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// weight returns the weight of a node's route to addr: its endpoints of the Local Services that enable weights. The
// first of these Services sets the encoding, so that all nodes use the same. mu is held.
func (a *Announcer) weight(addr netip.Addr, node string) bgp.Weight {
	ofPool := a.poolOf(single(addr)).LinkBandwidth
	var encoding model.LinkBandwidth
	var endpoints uint32
	for _, s := range a.withoutGuests(addr) {
		own := cmp.Or(s.LinkBandwidth, ofPool, model.BandwidthNone)
		if own == model.BandwidthNone || !s.localAt(addr) {
			continue
		}
		encoding = cmp.Or(encoding, own)
		endpoints += s.EndpointsOn(node, addr.Is6())
	}
	if endpoints == 0 {
		return bgp.Weight{}
	}
	return bgp.Weight{Endpoints: min(endpoints, bgp.MaxWeight), NonTransitive: encoding == model.BandwidthNonTransitive}
}

// localAt reports whether addr is in a listed range, and only nodes with an endpoint of s serve it.
func (s *service) localAt(addr netip.Addr) bool {
	return slices.ContainsFunc(s.decisions, func(d Decision) bool { return d.Addr == addr && d.Local && d.Range.IsValid() })
}
