package gobgp

import (
	"net/netip"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// withRemovedPods returns pods plus the addresses of pod peers that are about to be removed. Their sessions stay up
// until after the policy change, and their routes must not be treated as a router's routes in the meantime.
func (l *life) withRemovedPods(want *bgp.Speaker, pods []string) []string {
	wanted := map[netip.Addr]bool{}
	for i := range want.Peers {
		wanted[want.Peers[i].Addr] = true
	}
	for _, a := range sortedAddrs(l.peers) {
		if p := l.peers[a]; p.Workload != "" && !wanted[a] {
			pods = append(pods, host(a))
		}
	}
	slices.Sort(pods)
	return pods
}

// filtersAllowTransit reports whether p has an export filter with an Accept rule. Such a rule can re-advertise routes
// from eBGP peers, including pods, to p.
func filtersAllowTransit(s *bgp.Speaker, p bgp.Peer) bool {
	accept := func(r model.FilterRule) bool { return r.Accept }
	for name := range strings.SplitSeq(p.Filters, ",") {
		f := s.Filter(name)
		if f != nil && slices.ContainsFunc(families(p.Addr), func(of *api.Family) bool {
			return slices.ContainsFunc(f.Rules(true, of.Afi == api.Family_AFI_IP6), accept)
		}) {
			return true
		}
	}
	return false
}
