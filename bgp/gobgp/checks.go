package gobgp

import (
	"slices"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
)

// The checks that BGP itself requires precede the BGPFilters in both policies, so that no filter can override them.

// addImportChecks prepends the statements that reject loops and unusable next hops, and returns their defined sets. own
// lists the node's addresses.
func addImportChecks(policy *api.Policy, own []string) []*api.DefinedSet {
	loops, refuseLoops := erratum.RefuseLoops(policy.Name)
	// Routes from a link-local peer can use that peer's link as next hop, so their next hop is not checked.
	linkLocal := &api.DefinedSet{DefinedType: api.DefinedType_NEIGHBOR, Name: policy.Name + "-link-local", List: []string{linkLocalHops}}
	policy.Statements = slices.Insert(policy.Statements, 0, refuseLoops, &api.Statement{
		// RFC 4271, section 6.3. If such a route were accepted, it would hide a usable route of another peer.
		Name: policy.Name + "-unusable-next-hop",
		Conditions: &api.Conditions{
			NeighborSet:   matchNone(linkLocal.Name),
			NextHopInList: append([]string{unspecifiedHop, "::1/128", linkLocalHops, "ff00::/8"}, own...),
		},
		Actions: reject(),
	})
	return []*api.DefinedSet{loops, linkLocal}
}

// addExportChecks prepends the statements for shadow paths (erratum.WithdrawShadow), well-known communities and the
// LOCAL_PREF of locally originated routes. It returns their defined sets.
func addExportChecks(policy *api.Policy, localPrefs []uint32) []*api.DefinedSet {
	shadows, withdraw := erratum.WithdrawShadow(policy.Name)
	communities, statements := erratum.WellKnownCommunities(policy.Name, policy.Name+"-internal")
	tags, restore := erratum.RestoreLocalPref(policy.Name, localPrefs)
	policy.Statements = slices.Concat([]*api.Statement{withdraw}, statements, restore, policy.Statements)
	return slices.Concat(communities, tags, []*api.DefinedSet{shadows})
}

// localPrefsOf returns the sorted LOCAL_PREF values of the node's own routes, without the default.
func localPrefsOf(s *bgp.Speaker) []uint32 {
	out := slices.Clone(s.ExpectedLocalPrefs)
	for i := range s.Adverts {
		if pref := s.Adverts[i].LocalPref; pref != 0 && !slices.Contains(out, pref) {
			out = append(out, pref)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
