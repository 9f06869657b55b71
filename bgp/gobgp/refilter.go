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

// How a change of filters reaches peers whose sessions are up.

// refiltered lists the peers whose filters decide otherwise than before.
func (l *life) refiltered(old, now filtering, export bool) (out []netip.Addr) {
	for _, a := range sortedAddrs(l.peers) {
		if !reflect.DeepEqual(old.of(host(a), export), now.of(host(a), export)) {
			out = append(out, a)
		}
	}
	return out
}

// retell tells the peers whose filters changed everything again, and withdraws from them what
// they shall not have. The export policy is the next one, and stands in the speaker already. missed
// is about single peers, as one that somebody removed, and keeps the policy from nobody else.
func (l *life) retell(ctx context.Context, old, now classes, export *api.Policy) (missed, err error) {
	peers := append(l.refiltered(old.filters, now.filters, true), l.nextHopReplaced(old, now)...)
	if len(peers) == 0 {
		return nil, nil
	}
	policy := erratum.Withdrawing(export, strings.Replace(export.Name, "export", "withdraw", 1)) // of no generation, so that it is swept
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

// rehear runs what those peers told through the import policy again: the speaker keeps it all,
// also what was refused, so that they need not be asked.
func (l *life) rehear(ctx context.Context, old, now filtering) error {
	var errs []error
	for _, a := range l.refiltered(old, now, false) {
		errs = append(errs, l.softReset(ctx, a, api.ResetPeerRequest_IN))
	}
	return errors.Join(errs...)
}

// leaving keeps the filters of sessions that are to end: they are up until after the policy
// changed.
func (l *life) leaving(want *bgp.Speaker, now *filtering) {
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
