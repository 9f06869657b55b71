package wireguard

import (
	"context"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Remove deletes the devices with their keys, the routes and the rules, and returns a line for each removal.
func Remove(ctx context.Context) ([]string, error) {
	v4, err4 := remove(ctx, 0)
	v6, err6 := remove(ctx, 1)
	return append(v4, v6...), errors.Join(err4, err6)
}

// removeRouting deletes a family's routing rules and routes.
func removeRouting(family int) (done []string, err error) {
	socket, err := openRoutes()
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	rules, rulesErr := ownRules(family)
	if rulesErr = errors.Join(rulesErr, deleteRules(rules, family)); len(rules) > 0 && rulesErr == nil {
		done = append(done, fmt.Sprintf("routing rule for table %d removed", routeTable))
	}
	routes, err := listRoutes(family, 0)
	for key := range routes {
		err = errors.Join(err, key.delete(socket))
	}
	if len(routes) > 0 && err == nil {
		done = append(done, fmt.Sprintf("%d routes of table %d removed", len(routes), routeTable))
	}
	return done, errors.Join(rulesErr, err)
}

func remove(ctx context.Context, family int) ([]string, error) {
	done, err := removeRouting(family)
	errs := []error{err}
	report := func(removed bool, err error, format string, args ...any) {
		if errs = append(errs, err); removed && err == nil {
			done = append(done, fmt.Sprintf(format, args...))
		}
	}
	links, err := nlmsg.RetryDump(netlink.LinkList)
	errs = append(errs, err)
	for _, l := range links {
		if l.Attrs().Alias == alias(family) {
			report(true, netlink.LinkDel(l), "link %s removed", l.Attrs().Name)
		}
	}
	removed, err := owned.WireGuard[family].Remove(ctx)
	report(removed, err, "%s removed from nftables", owned.WireGuard[family])
	return done, errors.Join(errs...)
}

// leftInKernel reports whether a previous agent has left a routing rule, which it adds before the device.
func leftInKernel() bool {
	v4, _ := ownRules(0)
	v6, _ := ownRules(1)
	return len(v4)+len(v6) > 0
}
