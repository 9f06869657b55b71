package iptables

import (
	"context"
	"errors"

	"github.com/causeway-net/causeway/felix/frame"
)

// HasPolicy reports whether a backend has policy rules of ours in either family. It creates no table.
func HasPolicy(ctx context.Context, b Backend) bool {
	return HasRules(ctx, b, Filter, frameChains[frame.Forward].name)
}

// OtherHasPolicy reports whether the backend that r does not use has policy rules of ours.
func (r *Reconciler) OtherHasPolicy(ctx context.Context) bool {
	switch b, _ := r.kernel.Backend(ctx); b {
	case NFT:
		return HasPolicy(ctx, Legacy)
	case Legacy:
		return HasPolicy(ctx, NFT)
	}
	return false
}

// Declared is closed when Run has passed its first batch of changes to the Reconcilers. The batch contains everything
// that was applied before Run.
func (p *Policy) Declared() <-chan struct{} { return p.declared }

// Written waits for all applied changes. It returns an error if packets can bypass the policy rules because a table,
// a base chain or a hook rule is missing. Other refused chains drop packets, and are no error here.
func (p *Policy) Written(ctx context.Context) error {
	p.mu.Lock()
	err := p.reach(ctx, p.put)
	p.mu.Unlock()
	if err != nil {
		return err
	}
	names := func(kinds ...frame.Kind) (out []string) {
		for _, k := range kinds {
			out = append(out, frameChains[k].name)
		}
		return out
	}
	var errs []error
	for _, f := range p.families {
		errs = append(errs,
			f.to.WaitChains(ctx, Raw, ReversePathChain),
			f.to.WaitChains(ctx, Mangle, names(frame.ManglePrerouting, frame.ManglePostrouting)...),
			f.to.WaitChains(ctx, Filter, names(frame.Input, frame.Forward, frame.Output)...))
	}
	return errors.Join(errs...)
}
