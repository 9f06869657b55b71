package erratum

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	api "github.com/osrg/gobgp/v3/api"
)

// Upstream defect: GoBGP v3.37.0, internal/pkg/table/destination.go, Destination.sort, has no weight. A learned path
// with a higher LOCAL_PREF replaces the node's own route, which is then withdrawn from all peers. FRR and BIRD keep
// their own route.
//
// The correction adds own routes with the highest LOCAL_PREF. The export policy sets the value that peers receive.
//
// Test: TestOwnRouteWins.

// OwnLocalPref is the LOCAL_PREF of the node's own routes in the Loc-RIB.
const OwnLocalPref = math.MaxUint32

const localPrefTag = "4294967295:8:"

// LocalPrefTag returns the large community for an own route that peers must receive with this LOCAL_PREF. Without
// one they receive 100.
func LocalPrefTag(pref uint32) string { return fmt.Sprint(localPrefTag, pref) }

// ParseLocalPrefTag is the inverse of LocalPrefTag.
func ParseLocalPrefTag(community string) (pref uint32, ok bool) {
	value, ok := strings.CutPrefix(community, localPrefTag)
	n, err := strconv.ParseUint(value, 10, 32)
	return uint32(n), ok && err == nil
}

// RestoreLocalPref returns the export statements that set the LOCAL_PREF of own routes and remove its tag, and their
// sets. prefs are the values that own routes are tagged with.
func RestoreLocalPref(policy string, prefs []uint32) (sets []*api.DefinedSet, statements []*api.Statement) {
	add := func(tag string, actions *api.Actions) {
		s := &api.Statement{
			Name:       fmt.Sprint(policy, "-local-pref-", len(statements)),
			Conditions: &api.Conditions{RouteType: api.Conditions_ROUTE_TYPE_LOCAL},
			Actions:    actions,
		}
		if tag != "" {
			sets = append(sets, &api.DefinedSet{DefinedType: api.DefinedType_LARGE_COMMUNITY, Name: s.Name, List: []string{tag}})
			s.Conditions.LargeCommunitySet = &api.MatchSet{Type: api.MatchSet_ANY, Name: s.Name}
		}
		statements = append(statements, s)
	}
	add("", &api.Actions{LocalPref: &api.LocalPrefAction{Value: defaultLocalPref}})
	for _, pref := range prefs {
		add(LocalPrefTag(pref), &api.Actions{LocalPref: &api.LocalPrefAction{Value: pref}})
	}
	const anyTag = "^" + localPrefTag
	add(anyTag, &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{anyTag}}})
	return sets, statements
}
