package gobgp

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
)

// This file applies filter changes to established sessions by soft reset.

// peersWithChangedFilters returns the peers whose export or import filters may give other results than before.
func (l *life) peersWithChangedFilters(old, now filterConfig, export bool) (out []netip.Addr) {
	for _, a := range sortedAddrs(l.peers) {
		if !reflect.DeepEqual(old.effectOf(host(a), export), now.effectOf(host(a), export)) {
			out = append(out, a)
		}
	}
	return out
}

// softResetOut advertises all routes again to the peers whose export filters changed, and withdraws the routes that are
// now rejected. export is the new export policy; its defined sets must already be in the speaker. peerErr reports
// failures of single peers, such as one that was deleted outside the agent. Unlike err, it does not prevent the new
// policy from being applied.
func (l *life) softResetOut(ctx context.Context, old, now classes, export *api.Policy) (peerErr, err error) {
	peers := slices.Concat(l.peersWithChangedFilters(old.filters, now.filters, true), l.nextHopReplaced(old, now), l.changedRole(old, now))
	if len(peers) == 0 {
		return nil, nil
	}
	policy := erratum.Withdrawing(export, strings.Replace(export.Name, "export", "withdraw", 1)) // the name has no generation, so sweepPolicies deletes it
	if _, err := l.client.AddPolicy(ctx, &api.AddPolicyRequest{Policy: policy}); err != nil {
		return nil, fmt.Errorf("AddPolicy: %w", err)
	}
	if err := l.assign(ctx, api.PolicyDirection_EXPORT, policy.Name); err != nil {
		return nil, err
	}
	var errs []error
	for _, a := range peers {
		errs = append(errs, l.softReset(ctx, a, api.ResetPeerRequest_OUT))
	}
	return errors.Join(errs...), nil
}

// softResetIn applies the import policy again to the Adj-RIB-In of the peers whose import filters changed. The speaker
// also stores rejected routes, so no route refresh is needed.
func (l *life) softResetIn(ctx context.Context, old, now filterConfig) error {
	var errs []error
	for _, a := range l.peersWithChangedFilters(old, now, false) {
		errs = append(errs, l.softReset(ctx, a, api.ResetPeerRequest_IN))
	}
	return errors.Join(errs...)
}

// keepFiltersOfRemovedPeers adds to now the filters of peers that are about to be removed. Their sessions stay up until
// after the policy change, and must stay filtered.
func (l *life) keepFiltersOfRemovedPeers(want *bgp.Speaker, now *filterConfig) {
	for _, a := range sortedAddrs(l.peers) {
		if slices.ContainsFunc(want.Peers, func(p bgp.Peer) bool { return p.Addr == a }) {
			continue
		}
		for _, x := range l.policy.classes.filters.sessions {
			if slices.Contains(x.peers, host(a)) {
				x.peers = []string{host(a)}
				now.add(x)
			}
		}
	}
}
