package gobgp

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
)

// This file drains the sessions of bgp.Speaker.Left. No route is withdrawn, so they remain a fallback. The statements
// follow the BGPFilters, which therefore match the same routes as before and cannot undo the drain.
//
// Routes in both directions get the ORIGIN INCOMPLETE. It removes a path from the ECMP sets of routers that ignore
// GRACEFUL_SHUTDOWN, and decides between the paths of a drained node, which all have that community.

const (
	// leftLocalPref ranks a lossy path above one that is about to be withdrawn.
	leftLocalPref = shutdownLocalPref + 1
	// leftPrepends makes the left router prefer a detour through a spine and another ToR. It is less than the padding
	// between two holders of an egress address.
	leftPrepends = 3
)

// These texts follow the reason of an accepted route in `causewayctl routes`.
const (
	reasonLeftImport = "; it is only a fallback, because the node has left this lossy uplink"
	reasonLeftExport = "; it is marked as a fallback, because the node has left this lossy uplink"
)

// leftConfig is the input of the statements. It is zero while no router is left.
type leftConfig struct {
	peers     []string
	detoured  []string // the peers that receive GRACEFUL_SHUTDOWN
	prepended []string // the peers that receive a longer AS path
	egress    []string // the node's egress addresses
}

func leftConfigOf(s *bgp.Speaker) (c leftConfig) {
	if len(s.Left) == 0 {
		return c
	}
	for _, a := range s.Left {
		c.peers = append(c.peers, host(a))
	}
	for _, a := range s.Detoured {
		c.detoured = append(c.detoured, host(a))
		// Nodes that share an AS number accept it only AllowOwnAS times, and would lose the fallback.
		p, _ := configOf(s, a)
		if !p.IBGP() && (p.AllowOwnAS == 0 || p.AllowOwnAS > leftPrepends) {
			c.prepended = append(c.prepended, host(a))
		}
	}
	for _, p := range s.Egress {
		c.egress = append(c.egress, p.String())
	}
	return c
}

func (c leftConfig) equal(o leftConfig) bool { return reflect.DeepEqual(c, o) }

func (c leftConfig) has(a netip.Addr) bool { return slices.Contains(c.peers, host(a)) }

func originIncomplete() *api.Actions {
	return &api.Actions{OriginAction: &api.OriginAction{Origin: api.RouteOriginType_ORIGIN_INCOMPLETE}}
}

// addImport appends the import statements to policy, and returns their defined sets.
func (c leftConfig) addImport(policy *api.Policy) []*api.DefinedSet {
	if len(c.peers) == 0 {
		return nil
	}
	w := &policyBuilder{name: policy.Name + "-left"}
	peers := matchAny(w.set(api.DefinedType_NEIGHBOR, c.peers))
	w.addStatement("origin", &api.Conditions{NeighborSet: peers}, originIncomplete())
	w.addStatement("preference", &api.Conditions{NeighborSet: peers, CommunitySet: matchNone(w.community(gracefulShutdown))},
		&api.Actions{LocalPref: &api.LocalPrefAction{Value: leftLocalPref}})
	policy.Statements = append(policy.Statements, w.out...)
	return w.sets
}

// addExport appends the export statements to policy, and returns their defined sets.
func (c leftConfig) addExport(policy *api.Policy) []*api.DefinedSet {
	if len(c.peers) == 0 {
		return nil
	}
	w := &policyBuilder{name: policy.Name + "-left"}
	peers := matchAny(w.set(api.DefinedType_NEIGHBOR, c.peers))
	w.addStatement("origin", &api.Conditions{NeighborSet: peers}, originIncomplete())
	if len(c.prepended) > 0 {
		w.addStatement("prepend", &api.Conditions{NeighborSet: matchAny(w.set(api.DefinedType_NEIGHBOR, c.prepended))},
			&api.Actions{AsPrepend: &api.AsPrependAction{UseLeftMost: true, Repeat: leftPrepends}})
	}
	// Egress addresses are exempt from the community, or the router would prefer a standby holder. A condition needs a set
	// of the route's family, so the unspecified addresses ensure that both exist.
	detoured := matchAny(w.set(api.DefinedType_NEIGHBOR, append([]string{nobody}, c.detoured...)))
	exempt := hosts(append([]string{nobody, unspecifiedHop}, c.egress...))
	for _, set := range prefixSets(w.name+"-egress", exempt) {
		w.sets = append(w.sets, set)
		w.addStatement("shutdown", &api.Conditions{NeighborSet: detoured, PrefixSet: matchNone(set.Name)}, shutdownExportStatement(w.name).Actions)
	}
	policy.Statements = append(policy.Statements, w.out...)
	return w.sets
}

// softResetLeft applies the policies again to the routes of the routers that are left, or were.
func (l *life) softResetLeft(ctx context.Context, old, now leftConfig) error {
	if old.equal(now) {
		return nil
	}
	var errs []error
	for _, a := range sortedAddrs(l.peers) {
		if old.has(a) || now.has(a) {
			errs = append(errs, l.softReset(ctx, a, api.ResetPeerRequest_BOTH))
		}
	}
	return errors.Join(errs...)
}
