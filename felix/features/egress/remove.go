package egress

import (
	"context"
	"errors"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
)

// leftInKernel reports whether an agent has created a link or a table. The links come first and go last.
func leftInKernel() (bool, error) {
	if _, err := netlink.LinkByName(linkLoopOut); !errors.As(err, &netlink.LinkNotFoundError{}) {
		return err == nil, err
	}
	tables, err := nft.Tables()
	if nft.Unsupported(err) {
		err = nil
	}
	return slices.Contains(tables, ipv4.table()) || slices.Contains(tables, ipv6.table()), err
}

// Remove deletes everything of egress addresses from the kernel. It leaves the conntrack sysctls, because
// other software may rely on them.
//
// Without its routing rule a steered packet is dropped. The tables therefore stay until the steered connections are
// deleted, which would otherwise leave with their pods' addresses.
func Remove(ctx context.Context, r *features.Removal) {
	if left, err := leftInKernel(); !left {
		r.Err = errors.Join(r.Err, err)
		return
	}
	for _, f := range families {
		r.Routing(f.scope(), "egress addresses")
	}
	_, err := conntrack.NewTable().Delete(ctx, 0, func(c *conntrack.Flow) bool {
		return slotOf(c) != 0 || c.Zone > tableBase && c.Zone <= tableBase+maxAddresses
	})
	r.Err = errors.Join(r.Err, err)
	r.Link(linkTunnel) // before the tables, which guard its port
	for _, f := range families {
		r.Table(ctx, f.table())
	}
	r.Link(linkLoopOut)
}
