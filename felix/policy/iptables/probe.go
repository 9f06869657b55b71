package iptables

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// HasRules reports whether a chain has rules in either family of a backend. It creates no table.
func HasRules(ctx context.Context, b Backend, t Table, chain string) (found bool) {
	if b == NFT { // netlink also reads tables that iptables-save cannot parse
		_ = nft.With(func(conn *nft.Conn) error {
			for _, family := range []nft.Family{nft.IP, nft.IP6} {
				_ = conn.Rules(nft.Table{Family: family, Name: string(t)}, chain, func(nft.Rule) { found = true })
			}
			return nil
		})
		return found
	}
	for _, family := range []Family{IPv4, IPv6} {
		if text, _ := savedText(ctx, family, b, t); bytes.Contains(text, []byte("\n-A "+chain+" ")) {
			return true
		}
	}
	return false
}

// CheckPolicy returns an error if iptables cannot enforce policy on this host. The binaries or the xtables modules may
// be missing, or a table may have rules that this version of iptables cannot parse. It must not be called concurrently
// with Run.
func (r *Reconciler) CheckPolicy(ctx context.Context) error {
	text, err := r.kernel.Save(ctx, "")
	if err != nil {
		return err
	}
	for _, t := range []Table{Raw, NAT, Filter} {
		if bytes.Contains(text, []byte("Table `"+string(t)+"' is incompatible")) {
			return fmt.Errorf("%s: table %s: %w", r, t, ErrForeign)
		}
	}
	return r.probe(ctx, Raw, "-m comment --comment probe -m rpfilter -m conntrack --ctstate NEW -m connmark --mark 1 -m addrtype --dst-type LOCAL -j MARK --set-mark 1")
}

// CheckPassthrough returns an error if the kernel would reject the rules of Passthrough. It must not be called concurrently
// with Run.
func (r *Reconciler) CheckPassthrough(ctx context.Context) error {
	text, err := r.kernel.Save(ctx, "")
	if err != nil || !bytes.Contains(text, []byte("*"+string(Filter)+"\n")) {
		return nil // Run reports the error; without the table there is nothing to write
	}
	return r.probe(ctx, Filter, "-m comment --comment probe -j ACCEPT")
}

// probe tests whether the kernel accepts a rule, by adding it to a temporary chain. It ignores transient failures. If
// the chain cannot be deleted afterwards, Run prunes it.
func (r *Reconciler) probe(ctx context.Context, t Table, rule string) error {
	const chain = Prefix + "-probe"
	restore := func(command string) error {
		return r.kernel.Restore(ctx, fmt.Appendf(nil, "*%s\n:%s - [0:0]\n%s\nCOMMIT\n", t, chain, command))
	}
	err := restore("-A " + chain + " " + rule)
	var refused *RestoreError
	if errors.As(err, &refused) && !refused.Temporary() {
		return fmt.Errorf("%s: %w", r, err)
	}
	_ = restore("-X " + chain)
	return nil
}
