package veth

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// A secondary interface is one in a pod whose default route uses another interface. The host accepts a source address
// only on the link that it was assigned to, so such a pod needs source-based routing.
const (
	// sourceTableBase plus the interface index is the interface's routing table and the metric of
	// its gateway route. The plugin sbr counts its tables from 100.
	sourceTableBase = 10000
	// sourceRulePriority precedes the rule of the main table. Rules that are added later without
	// a priority, as by sbr, come first.
	sourceRulePriority = 32000
)

// isSecondary reports whether the main table has a default route of the family, and none through the link.
func isSecondary(pod *socket, index, family int) (bool, error) {
	routes, err := nlmsg.RetryDump(func() ([]netlink.Route, error) { return pod.RouteList(nil, family) })
	if err != nil {
		return false, fmt.Errorf("listing routes: %w", err)
	}
	routes = slices.DeleteFunc(routes, func(r netlink.Route) bool { return prefix(r.Dst, family).Bits() != 0 })
	return len(routes) > 0 && !slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.LinkIndex == index }), nil
}

// routeBySource adds rules and routes in the pod so that a packet leaves through l if its source address is a, or if
// its socket is bound to l.
func routeBySource(pod *socket, l netlink.Link, a netip.Addr) error {
	index, family := l.Attrs().Index, familyOf(a)
	table := sourceTableBase + index
	routes := routesVia(index, gateway(a))
	for i := range routes {
		routes[i].Table = table
	}
	if a.Is4() {
		// Later plugins (sbr, route-override) need the gateway in the main table to add routes through it.
		inMain := routes[0]
		inMain.Table, inMain.Priority = unix.RT_TABLE_MAIN, table
		routes = slices.Insert(routes, 0, inMain)
	}
	for _, r := range routes {
		if err := pod.RouteReplace(&r); err != nil {
			return fmt.Errorf("route %s in table %d: %w", r.Dst, r.Table, err)
		}
	}
	if err := pruneSourceRules(pod, family); err != nil {
		return err
	}
	from, bound := netlink.NewRule(), netlink.NewRule()
	from.Src, bound.OifName = ipNet(single(a)), l.Attrs().Name
	for _, rule := range []*netlink.Rule{from, bound} {
		rule.Family, rule.Table, rule.Priority = family, table, sourceRulePriority
		if err := pod.RuleAdd(rule); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("routing rule for %s (needs a kernel with policy routing): %w", a, err)
		}
	}
	return nil
}

// pruneSourceRules removes the rules of interfaces that were deleted. Their tables are empty,
// but the rules would accumulate in a pod whose interfaces come and go.
func pruneSourceRules(pod *socket, family int) error {
	rules, err := nlmsg.RetryDump(func() ([]netlink.Rule, error) { return pod.RuleList(family) })
	if err != nil {
		return fmt.Errorf("listing routing rules: %w", err)
	}
	for _, r := range rules {
		if r.Priority != sourceRulePriority || r.Table <= sourceTableBase {
			continue
		}
		if _, err := pod.LinkByIndex(r.Table - sourceTableBase); !errors.As(err, new(netlink.LinkNotFoundError)) {
			continue
		}
		if err := pod.RuleDel(&r); err != nil && !gone(err) {
			return fmt.Errorf("removing the routing rule of table %d: %w", r.Table, err)
		}
	}
	return nil
}
