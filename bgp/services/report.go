package services

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// Report returns the result of Explain, with this node's entries checked against its speaker. An address counts as
// advertised only if its route was sent to a peer. lookup returns the speaker's state of the given prefixes.
func (a *Announcer) Report(id model.ServiceID, lookup func([]netip.Prefix) (map[netip.Prefix]*model.RouteReasons, error)) []model.ServiceRoute {
	routes, ranges := a.explain(id)
	prefixes := slices.Collect(maps.Values(ranges))
	for _, r := range routes {
		if r.Address.IsValid() && !r.Expected {
			prefixes = append(prefixes, single(r.Address))
		}
	}
	if len(prefixes) == 0 {
		return routes
	}
	speaker, err := lookup(prefixes)
	for i := range routes {
		r := &routes[i]
		if r.Expected {
			continue
		}
		aggregate, byRange := ranges[r.Address]
		r.Range = netip.Prefix{} // until the speaker confirms it
		peers, outcome := sentTo(speaker[single(r.Address)])
		r.Weight = 0
		if len(peers) > 0 {
			r.Weight = speaker[single(r.Address)].Weight
		}
		switch {
		case err != nil && (r.Announced || byRange):
			r.Announced, r.Why = false, fmt.Sprintf("cannot query the BGP speaker: %v (%s)", err, r.Why)
		case r.Announced && len(peers) > 0:
			r.Peers, r.Why = peers, r.Why+"; "+outcome
		case r.Announced:
			r.Announced, r.Why = false, fmt.Sprintf("%s (%s)", outcome, r.Why)
		case len(peers) > 0:
			r.Announced, r.Peers, r.Why = true, peers, fmt.Sprintf("%s, but not for this Service; see causewayctl routes %s (%s)", outcome, r.Address, r.Why)
		case byRange:
			if peers, outcome = sentTo(speaker[aggregate]); len(peers) > 0 {
				r.Range, r.Why = aggregate, r.Why+"; "+outcome
			} else {
				r.Why = fmt.Sprintf("its range %s is %s", aggregate, outcome)
			}
		}
	}
	sortRoutes(routes)
	return routes
}

// sentTo returns the peers that were sent this node's own route, and describes the result for all peers.
func sentTo(route *model.RouteReasons) (peers []netip.Addr, outcome string) {
	if route == nil || route.Origin == "" {
		return nil, "sent to no peer: the BGP speaker does not have the route yet"
	}
	var withheld []string
	for _, x := range route.Advertised {
		if x.Advertised {
			peers = append(peers, x.Peers...)
		} else {
			withheld = append(withheld, fmt.Sprintf("not to %s: %s", peerList(x.Peers), x.Why))
		}
	}
	slices.SortFunc(peers, netip.Addr.Compare)
	switch {
	case len(peers) > 0:
		outcome = "sent to " + peerList(peers)
	case len(withheld) > 0:
		outcome = "sent to no peer"
	default:
		outcome = "sent to no peer: the node has no BGP session for " + familyNames[family(route.Prefix.Addr())]
	}
	return peers, strings.Join(append([]string{outcome}, withheld...), "; ")
}

// peerList names the first peer and counts the others.
func peerList(peers []netip.Addr) string {
	switch len(peers) {
	case 1:
		return peers[0].String()
	case 2:
		return fmt.Sprintf("%s and %s", peers[0], peers[1])
	}
	return fmt.Sprintf("%s and %d more peers", peers[0], len(peers)-1)
}
