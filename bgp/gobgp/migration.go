package gobgp

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
	"github.com/causeway-net/causeway/internal/model"
)

// HasTargetRoute reports whether a peer advertises a host route to a migrating machine that is not demoted. A demoted
// one can be this node's own, which a router returns with as-override.
func (r *Reconciler) HasTargetRoute(ctx context.Context, addr netip.Addr) (found bool, err error) {
	q, err := r.newExplainer(ctx)
	if err != nil {
		return false, err
	}
	lookup := []*api.TableLookupPrefix{{Prefix: host(addr)}}
	err = q.paths(ctx, netip.Addr{}, addr.Is6(), lookup, func(p *path) {
		if q.sourcePeer(p) != nil && !slices.Contains(p.path, bgp.PaddingAS) {
			found = true
		}
	})
	return found, err
}

// An export rule's priority matches the elevated route of a migrated virtual machine, as in Calico. Operators of Calico
// use that to add a community for their routers.

// addElevatedTags prepends the statements that tag the node's elevated routes with their priority, and returns their
// defined sets. They must precede the statements of addExportChecks, which remove the LOCAL_PREF tag.
func addElevatedTags(policy *api.Policy, priorities []int) (sets []*api.DefinedSet) {
	for _, priority := range priorities {
		name := fmt.Sprint(policy.Name, "-elevated-", priority)
		localPref := erratum.LocalPrefTag(uint32(model.FilterPriority - priority))
		sets = append(sets, &api.DefinedSet{DefinedType: api.DefinedType_LARGE_COMMUNITY, Name: name, List: []string{localPref}})
		tag := &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{fmt.Sprint(tagPriority, priority)}}
		policy.Statements = slices.Insert(policy.Statements, 0, &api.Statement{
			Name:       name,
			Conditions: &api.Conditions{RouteType: api.Conditions_ROUTE_TYPE_LOCAL, LargeCommunitySet: matchAny(name)},
			Actions:    &api.Actions{LargeCommunity: tag},
		})
	}
	return sets
}

// ownCases returns the node's own routes that an export rule's priority matches.
func (w *policyBuilder) ownCases(priority, normal int) (out []sourceCase) {
	const own = api.Conditions_ROUTE_TYPE_LOCAL
	if priority == 0 {
		return []sourceCase{{route: own}}
	}
	if priority == normal {
		out = append(out, sourceCase{route: own, mark: matchNone(w.large("^" + tagPriority))})
	}
	if slices.Contains(w.speaker.ElevatedPriorities, priority) {
		out = append(out, sourceCase{route: own, mark: matchAny(w.large(fmt.Sprint(tagPriority, priority)))})
	}
	return out
}
