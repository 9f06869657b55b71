package balancer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/model"
)

// hasTable reports whether the kernel has the table of either family.
func hasTable(pair [2]owned.Table) bool {
	tables, _ := nft.Tables() // a kernel without nf_tables has none
	return slices.Contains(tables, pair[ipv4].Table) || slices.Contains(tables, pair[ipv6].Table)
}

// Remove deletes the balancer from the kernel, and returns a line for each removal. The device goes before the tables,
// which guard its port. The kernel removes the routes with the device. The tables owned.BalancerGuard stay.
func Remove(ctx context.Context) (done []string, err error) {
	if link, err := netlink.LinkByName(model.BalancerDevice); err == nil {
		if err := netlink.LinkDel(link); err != nil {
			return nil, fmt.Errorf("remove the link %s: %w", model.BalancerDevice, err)
		}
		done = append(done, fmt.Sprintf("link %s removed", model.BalancerDevice))
	}
	for f, table := range owned.Balancer {
		err := netlink.RuleDel(family(f).rule())
		absent := errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EOPNOTSUPP)
		if err != nil && !absent {
			return done, fmt.Errorf("remove the routing rule for table %d: %w", routeTable, err)
		}
		removed, err := table.Remove(ctx)
		if err != nil {
			return done, err
		}
		if removed {
			done = append(done, fmt.Sprintf("%s removed from nftables", table))
		}
	}
	return done, nil
}
