package iptables

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Calico's Felix names its chains and marks its rules as this package does. The functions of this file can distinguish
// the two only while Causeway enforces policy with nftables. Causeway then has only the rules of Passthrough, and of a
// NATOutgoing without sources.

// CalicoChains returns the chains of Calico's Felix that have rules, by table. It creates no table.
func CalicoChains(ctx context.Context, family Family, b Backend) (map[Table][]string, error) {
	all, err := savedTables(ctx, family, b)
	out := map[Table][]string{}
	for name, t := range all {
		if chains := calicoChains(name, t); len(chains) > 0 {
			out[name] = chains
		}
	}
	return out, err
}

// RemovePassthrough removes Causeway's rules from the tables that have no rules of Calico's Felix. In the other tables
// Felix has replaced them.
func RemovePassthrough(ctx context.Context, family Family, b Backend) error {
	all, err := savedTables(ctx, family, b)
	errs := []error{err}
	for name, t := range all {
		if script, _ := removal(name, t); script != nil && len(calicoChains(name, t)) == 0 {
			if err := NewHost(family, b, 0).Restore(ctx, script); err != nil {
				errs = append(errs, fmt.Errorf("%s iptables (%s), table %s: %w", family, b, name, err))
			}
		}
	}
	return errors.Join(errs...)
}

func savedTables(ctx context.Context, family Family, b Backend) (map[Table]*actual, error) {
	text, err := savedText(ctx, family, b, "")
	if err != nil {
		return nil, err
	}
	return parseSave(text)
}

func calicoChains(name Table, t *actual) (out []string) {
	for chain, c := range t.chains {
		if len(c.rules) > 0 && chain != vxlanChain && (name != NAT || chain != PostroutingChain) {
			out = append(out, chain)
		}
	}
	slices.Sort(out)
	return out
}
