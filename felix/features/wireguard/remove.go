package wireguard

import (
	"context"
	"errors"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Remove deletes the devices with their keys, the routes and the rules.
func Remove(ctx context.Context, r *features.Removal) {
	remove(ctx, r, 0)
	remove(ctx, r, 1)
}

func remove(ctx context.Context, r *features.Removal, family int) {
	r.Routing(scope(family), "WireGuard")
	links, err := nlmsg.RetryDump(netlink.LinkList)
	r.Err = errors.Join(r.Err, err)
	for _, l := range links {
		if l.Attrs().Alias == alias(family) {
			r.Link(l.Attrs().Name)
		}
	}
	r.Table(ctx, owned.WireGuard[family].Table)
}

// leftInKernel reports whether a previous agent has left a routing rule, which it adds before the device.
func leftInKernel() bool {
	v4, _ := rtnl.Rules(scope(0))
	v6, _ := rtnl.Rules(scope(1))
	return len(v4)+len(v6) > 0
}
