package veth

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/numbers"
)

// GatewayProtocol marks the host's route to GatewayIPv4. It differs from the protocol of
// felix/routing/route, which would prune the route.
const GatewayProtocol = numbers.GatewayProtocol

// loopbackIndex is the index of lo in every namespace (LOOPBACK_IFINDEX, include/net/flow.h).
const loopbackIndex = 1

func gatewayRoute(table int) *netlink.Route {
	return &netlink.Route{Dst: ipNet(single(GatewayIPv4)), LinkIndex: loopbackIndex, Scope: netlink.SCOPE_LINK, Table: table, Protocol: GatewayProtocol}
}

// RouteGateway gives the host a route to GatewayIPv4. Proxy ARP replies only for an address
// that is routed through another link (arp_process, net/ipv4/arp.c), and a host need not have
// a default route.
//
// The route is in table "default", which applies only if the main table has no match. It is
// also added to the main table if a blackhole, unreachable or prohibit route matches there.
// An address on the pod's link would work too, but would expose the host's ports under an
// address that egress policies do not exclude.
func (w *Wirer) RouteGateway() error {
	host, err := openSocket()
	if err != nil {
		return fmt.Errorf("netlink: %w", err)
	}
	defer host.Close()
	for _, table := range []int{unix.RT_TABLE_DEFAULT, unix.RT_TABLE_MAIN} {
		if err := host.RouteAdd(gatewayRoute(table)); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("route to the pods' gateway %s: %w", GatewayIPv4, err)
		}
		if _, err = host.RouteGet(GatewayIPv4.AsSlice()); err == nil {
			return nil
		}
	}
	return fmt.Errorf("a routing rule rejects the pods' gateway %s, so ARP for it gets no reply (see ip rule): %w", GatewayIPv4, err)
}

// UnrouteGateway removes the routes of RouteGateway, and reports whether there was one.
func (w *Wirer) UnrouteGateway() (removed bool, err error) {
	host, err := openSocket()
	if err != nil {
		return false, fmt.Errorf("netlink: %w", err)
	}
	defer host.Close()
	for _, table := range []int{unix.RT_TABLE_DEFAULT, unix.RT_TABLE_MAIN} {
		err := host.RouteDel(gatewayRoute(table))
		if err != nil && !errors.Is(err, unix.ESRCH) {
			return removed, fmt.Errorf("route to the pods' gateway %s: %w", GatewayIPv4, err)
		}
		removed = removed || err == nil
	}
	return removed, nil
}
