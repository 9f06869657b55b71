package iptables

import (
	"context"
	"errors"

	"github.com/causeway-net/causeway/felix/policy/frame"
)

// HasPolicy reports whether a backend has Causeway's policy rules in either family. It creates no table.
func HasPolicy(ctx context.Context, b Backend) bool {
	return HasRules(ctx, b, Filter, frameChains[frame.Forward].name)
}

// OtherHasPolicy reports whether the iptables backend that r does not use has Causeway's policy rules.
func (r *Reconciler) OtherHasPolicy(ctx context.Context) bool {
	switch b, _ := r.kernel.Backend(ctx); b {
	case NFT:
		return HasPolicy(ctx, Legacy)
	case Legacy:
		return HasPolicy(ctx, NFT)
	}
	return false
}

// Declared returns a channel that is closed when Run has passed its first batch of changes to the Reconcilers. The
// batch contains every delta that was applied before Run started.
func (p *Policy) Declared() <-chan struct{} { return p.declared }

// Written waits until all applied changes are written. It returns an error if packets can bypass the policy rules
// because a table, a base chain or a hook rule is missing. Other chains that the kernel rejects fail closed, and are
// not reported here.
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
