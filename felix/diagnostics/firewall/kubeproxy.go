package firewall

import (
	"context"
	"errors"
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// HasKubeProxyRules reports whether the kernel has the rules that kube-proxy writes in each sync, for one address
// family. They are missing from a boot until its first sync, and stay while it restarts.
func HasKubeProxyRules(ctx context.Context, v6 bool) (bool, error) {
	family := iptables.IPv4
	if v6 {
		family = iptables.IPv6
	}
	// Mode nftables creates its table and all chains in one transaction.
	var all []nft.Chain
	err := nft.With(func(conn *nft.Conn) (err error) {
		all, err = conn.Chains(nft.AnyFamily)
		return err
	})
	if nft.Unsupported(err) {
		err = nil
	}
	if slices.ContainsFunc(all, func(c nft.Chain) bool {
		return c.Table.Family.String() == familyName(family) && c.Table.Name == kubeProxyTable && c.Name == "services"
	}) {
		return true, nil
	}
	// Modes iptables and IPVS create the chain first, and fill it in the transaction that ends the sync.
	errs := []error{err}
	for _, backend := range []iptables.Backend{iptables.NFT, iptables.Legacy} {
		chains, err := iptables.Saved(ctx, family, backend, iptables.NAT)
		if len(chains["KUBE-SERVICES"].Rules) > 0 {
			return true, nil
		}
		errs = append(errs, err)
	}
	return false, errors.Join(errs...)
}
