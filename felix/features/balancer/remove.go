package balancer

import (
	"context"
	"slices"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
)

// hasTable reports whether the kernel has the table of either family.
func hasTable(pair [2]owned.Table) bool {
	tables, _ := nft.Tables() // a kernel without nf_tables has none
	return slices.Contains(tables, pair[ipv4].Table) || slices.Contains(tables, pair[ipv6].Table)
}

// Remove deletes the balancer from the kernel. The tables owned.BalancerGuard stay.
func Remove(ctx context.Context, r *features.Removal) {
	r.Link(model.BalancerDevice)
	if rtnl.HasLink(model.BalancerDevice) { // the tables guard its port
		return
	}
	for f, table := range owned.Balancer {
		r.Routing(family(f).scope(), "the balancer")
		r.Table(ctx, table.Table)
	}
}
