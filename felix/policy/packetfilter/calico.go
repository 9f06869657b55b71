package packetfilter

import (
	"context"
	"errors"

	calico "github.com/causeway-net/causeway/felix/handover"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/nftables"
)

// guardedByCalico returns the running pods' interfaces if Felix's rules filter them. If Causeway's table exists, a
// previous agent may have removed a part of those rules, and the table's chains apply instead.
func (f *Filter) guardedByCalico(ctx context.Context) ([]string, error) {
	if nftables.HasPolicy() {
		return nil, nil
	}
	if filtering, err := calico.Filtering(ctx); !filtering {
		return nil, err
	}
	return f.cfg.Known, nil
}

// previousIsCalico reports whether Felix's rules may exist.
func previousIsCalico(ctx context.Context) bool {
	present, err := calico.HasRules(ctx)
	return present || err != nil
}

// retireCalico removes Felix's chains, ipsets and nftables tables, after nftables has replaced them. The raw table goes
// after the filter table, which would drop untracked packets that lack the raw table's mark.
func (f *Filter) retireCalico(ctx context.Context) error {
	if err := f.waitForGuard(ctx); err != nil {
		return err
	}
	if err := calico.RemoveCalicoTables(ctx); err != nil {
		return err
	}
	f.startPassthrough()
	if f.passthrough() {
		for _, r := range f.Rules {
			if err := r.WaitChains(ctx, iptables.Filter); err != nil && !errors.Is(err, iptables.ErrForeign) {
				return err
			}
		}
	}
	if err := f.retireIPTables(ctx); err != nil {
		return err
	}
	return f.sweepCalico(ctx)
}

// sweepCalico removes Felix's chains from the iptables backend that the Reconcilers do not use. They skip that backend
// if they cannot read their own.
func (f *Filter) sweepCalico(ctx context.Context) error {
	var errs []error
	for _, r := range f.Rules {
		status := r.Status()
		for _, b := range []iptables.Backend{iptables.NFT, iptables.Legacy} {
			if b == status.Backend {
				continue
			}
			left, err := iptables.CalicoChains(ctx, status.Family, b)
			if len(left) > 0 {
				err = iptables.Remove(ctx, iptables.Config{Kernel: iptables.NewHost(status.Family, b, 0)})
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
