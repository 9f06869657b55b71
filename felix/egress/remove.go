package egress

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/conntrack"
	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/felix/tunnel/external"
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

// Remove deletes everything of egress addresses from the kernel, and returns a line for each removal. It leaves the
// conntrack sysctls, because other software may rely on them.
//
// Without its routing rule a steered packet is dropped. The tables therefore stay until the steered connections are
// deleted, which would otherwise leave with their pods' addresses.
func Remove(ctx context.Context) (done []string, err error) {
	if left, err := leftInKernel(); !left {
		return nil, err
	}
	socket, err := external.OpenRoutes()
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	var errs []error
	for _, f := range families {
		routes := &routeSocket{Socket: socket, family: f}
		objects, err := routes.read()
		changes, n := make([]change, len(objects)), 0
		for i, o := range objects {
			changes[i].old = o
		}
		if errs = append(errs, err, routes.write(changes, func(change) { n++ })); n > 0 {
			done = append(done, fmt.Sprintf("%d %s routes and routing rules of egress addresses removed", n, f))
		}
	}
	_, err = conntrack.NewTable().Delete(ctx, 0, func(c *conntrack.Flow) bool {
		return slotOf(c) != 0 || c.Zone > tableBase && c.Zone <= tableBase+maxAddresses
	})
	errs = append(errs, err)
	removeLink := func(name string) {
		if l, err := netlink.LinkByName(name); err == nil {
			if err = netlink.LinkDel(l); err == nil {
				done = append(done, fmt.Sprintf("link %s removed", name))
			}
			errs = append(errs, describe(err, nil, "remove the link %s", name))
		}
	}
	removeLink(linkTunnel) // before the tables, which guard its port
	for _, f := range families {
		removed, err := f.table().Remove(ctx)
		if errs = append(errs, err); removed && err == nil {
			done = append(done, fmt.Sprintf("%s removed from nftables", f.table()))
		}
	}
	removeLink(linkLoopOut)
	return done, errors.Join(errs...)
}
