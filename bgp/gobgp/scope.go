package gobgp

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// This file has the export statements that depend on a route's prefix. Like the rules of Calico's confd that follow the
// BGPFilters, they skip a route that a filter has accepted.

// The import policy marks learned routes with these unassigned communities. A learned route without one is not
// re-advertised.
const (
	shared    = "65535:7178" // inside a pool, a Service range or pass-on-routes
	nodesOnly = "65535:7183" // covers the address of a node; only nodes receive it, unless it is shared too
)

// learnedTypes are the route types of learned routes. A statement can match only one type.
var learnedTypes = []api.Conditions_RouteType{api.Conditions_ROUTE_TYPE_EXTERNAL, api.Conditions_ROUTE_TYPE_INTERNAL}

// scopeStatements returns the export statements that reject routes by their marks. nodes is the name of the neighbor
// set of the cluster's nodes.
func scopeStatements(name, nodes string, set func(kind api.DefinedType, what string, list []string) string) []*api.Statement {
	unexported := matchAny(set(api.DefinedType_LARGE_COMMUNITY, "unexported", []string{bgp.UnexportedMark}))
	out := []*api.Statement{
		{Name: name + "-pool-unexported", Conditions: &api.Conditions{LargeCommunitySet: unexported}, Actions: reject()},
		{Name: name + "-pool-unmarked", Conditions: &api.Conditions{LargeCommunitySet: unexported}, Actions: removeCommunities(bgp.UnexportedMark)},
	}
	forNodes := set(api.DefinedType_COMMUNITY, "for-nodes", []string{shared, nodesOnly})
	forAll := set(api.DefinedType_COMMUNITY, "for-all", []string{shared})
	for _, from := range learnedTypes {
		out = append(out, &api.Statement{
			Name:       fmt.Sprintf("%s-outside-%s-kept", name, from),
			Conditions: &api.Conditions{RouteType: from, CommunitySet: matchNone(forNodes)},
			Actions:    reject(),
		}, &api.Statement{
			Name:       fmt.Sprintf("%s-not-a-node-%s-kept", name, from),
			Conditions: &api.Conditions{RouteType: from, CommunitySet: matchNone(forAll), NeighborSet: matchNone(nodes)},
			Actions:    reject(),
		})
	}
	return out
}

// changedRole returns the peers that were a node and now are a router, or the reverse. Their sessions stay up, and the
// routes with nodesOnly must be withdrawn or advertised.
func (l *life) changedRole(old, now classes) (out []netip.Addr) {
	moved := symmetricDifference(old.nodes, now.nodes)
	for _, a := range sortedAddrs(l.peers) {
		h := host(a)
		remains := slices.Contains(now.nodes, h) || slices.Contains(now.filters.fastPath.routers, h)
		if remains && slices.Contains(moved, h) {
			out = append(out, a)
		}
	}
	return out
}

const prefixCommunitiesSuffix = "-prefix-communities"

// prefixCommunityStatements returns the export statements that add the communities of prefixAdvertisements to learned
// routes, and their sets. GoBGP adds a community twice if the route has it, so each one is removed first.
func prefixCommunityStatements(name string, entries []model.PrefixCommunities) (sets []*api.DefinedSet, out []*api.Statement) {
	for i, e := range entries {
		set := prefixSets(fmt.Sprintf("%s-advertisement-%d", name, i), []span{{e.CIDR.String(), e.CIDR.Addr().BitLen()}})[0]
		sets = append(sets, set)
		for _, from := range learnedTypes {
			for step, actions := range []*api.Actions{removeCommunities(e.Communities...), addCommunities(e.Communities...)} {
				out = append(out, &api.Statement{
					Name:       fmt.Sprintf("%s-%s-%d%s", set.Name, from, step, prefixCommunitiesSuffix),
					Conditions: &api.Conditions{RouteType: from, PrefixSet: matchAny(set.Name)},
					Actions:    actions,
				})
			}
		}
	}
	return sets, out
}

func addCommunities(list ...string) *api.Actions {
	return communityActions(api.CommunityAction_ADD, list)
}

func removeCommunities(list ...string) *api.Actions {
	return communityActions(api.CommunityAction_REMOVE, list)
}

// communityActions returns the actions for a list of standard and large communities.
func communityActions(action api.CommunityAction_Type, list []string) *api.Actions {
	out := &api.Actions{}
	for _, c := range list {
		of := &out.Community
		if strings.Count(c, ":") == 2 {
			of = &out.LargeCommunity
		}
		if *of == nil {
			*of = &api.CommunityAction{Type: action}
		}
		(*of).Communities = append((*of).Communities, c)
	}
	return out
}
