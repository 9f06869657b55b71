package gobgp

import (
	"net/netip"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// leavingPods adds to the sessions with pods those that are to end: they are up until after the policy changed, and
// what they tell must not be taken for a router's.
func (l *life) leavingPods(want *bgp.Speaker, pods []string) []string {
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

// transit reports whether filters may pass routes of external peers, such as pods, on to p.
func transit(s *bgp.Speaker, p bgp.Peer) bool {
	accept := func(r model.FilterRule) bool { return r.Accept }
	for _, name := range strings.Split(p.Filters, ",") {
		f := s.Filter(name)
		if f != nil && slices.ContainsFunc(families(p.Addr), func(of *api.Family) bool {
			return slices.ContainsFunc(f.Rules(true, of.Afi == api.Family_AFI_IP6), accept)
		}) {
			return true
		}
	}
	return false
}
