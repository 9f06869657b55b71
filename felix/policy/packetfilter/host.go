package packetfilter

import (
	"context"
	"errors"
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/ipset"
	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// kernelHost implements host for the calling thread's network namespace.
type kernelHost struct{ rules *[2]*iptables.Reconciler }

func (kernelHost) proxyMode(ctx context.Context) proxyMode {
	tables, _ := nft.Tables() // a kernel without nf_tables has no tables
	if slices.ContainsFunc(tables, func(t nft.Table) bool { return t.Name == "kube-proxy" }) {
		return proxyNFTables
	}
	// KUBE-POSTROUTING exists in iptables and IPVS mode, and its size does not depend on the number of Services.
	for _, b := range []iptables.Backend{iptables.NFT, iptables.Legacy} {
		if iptables.HasRules(ctx, b, iptables.NAT, "KUBE-POSTROUTING") {
			return proxyIPTables
		}
	}
	return proxyUnknown
}

func (kernelHost) hasIPTablesPolicy(ctx context.Context) bool { return previousOfNFTables(ctx) }

func (h kernelHost) checkIPTables(ctx context.Context) error {
	sets := ipset.NewHost()
	defer sets.Close()
	if _, err := sets.Headers(ctx); errors.Is(err, ipset.ErrUnsupported) {
		return err
	}
	if iptables.Installed(ctx) && h.hasIPTablesPolicy(ctx) {
		return nil
	}
	for _, r := range h.rules {
		if err := r.CheckPolicy(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (kernelHost) supportsNFTables() bool {
	_, err := nft.Tables()
	return !nft.Unsupported(err)
}
