package erratum

import (
	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/protobuf/proto"
)

// Upstream defect: GoBGP v3.37.0, pkg/server/server.go, softResetOut, does not withdraw the routes that a new export
// policy rejects.
//
// The correction uses the community LLGR_STALE (RFC 9494). GoBGP sends a withdrawal for a path that leaves the export
// policy with it, unless the session has long-lived graceful restart (postFilterpath). No session of the node has.
//
// Test: TestSoftResetWithdraws.

const llgrStale = "65535:6"

// withdraw returns the actions of an export statement that sends a withdrawal.
func withdraw() *api.Actions {
	return &api.Actions{
		Community:   &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{llgrStale}},
		RouteAction: api.RouteAction_ACCEPT,
	}
}

// Withdrawing returns a copy of an export policy that withdraws each route that the original rejects.
func Withdrawing(policy *api.Policy, name string) *api.Policy {
	out := proto.CloneOf(policy)
	out.Name = name
	for _, s := range out.Statements {
		s.Name += "-withdraw"
		if s.Actions.GetRouteAction() == api.RouteAction_REJECT {
			s.Actions = withdraw()
		}
	}
	return out
}
