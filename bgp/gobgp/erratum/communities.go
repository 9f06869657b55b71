package erratum

import api "github.com/osrg/gobgp/v3/api"

// Upstream defect: GoBGP v3.37.0, pkg/server/server.go, filterpath, ignores the well-known communities of RFC 1997.
//
// Test: TestWellKnownCommunities.

const (
	noExport          = "65535:65281"
	noAdvertise       = "65535:65282"
	noExportSubconfed = "65535:65283" // the same as NO_EXPORT, since a node is in no confederation
)

// WellKnownCommunities returns the export statements that enforce RFC 1997, and their sets. internal is the name of
// the neighbor set of iBGP peers. The statements must precede all that add communities.
//
// They apply to learned routes. A community on one of the node's own routes is meant for the peer.
func WellKnownCommunities(policy, internal string) (sets []*api.DefinedSet, statements []*api.Statement) {
	for _, rule := range []struct {
		name        string
		communities []string
		peers       *api.MatchSet
	}{
		{policy + "-no-advertise", []string{noAdvertise}, nil},
		{policy + "-no-export", []string{noExport, noExportSubconfed}, &api.MatchSet{Type: api.MatchSet_INVERT, Name: internal}},
	} {
		sets = append(sets, &api.DefinedSet{DefinedType: api.DefinedType_COMMUNITY, Name: rule.name, List: rule.communities})
		for _, from := range []api.Conditions_RouteType{api.Conditions_ROUTE_TYPE_EXTERNAL, api.Conditions_ROUTE_TYPE_INTERNAL} {
			statements = append(statements, &api.Statement{
				Name:       rule.name + "-" + from.String(),
				Conditions: &api.Conditions{NeighborSet: rule.peers, RouteType: from, CommunitySet: &api.MatchSet{Type: api.MatchSet_ANY, Name: rule.name}},
				Actions:    &api.Actions{RouteAction: api.RouteAction_REJECT},
			})
		}
	}
	return sets, statements
}
