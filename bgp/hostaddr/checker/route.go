package checker

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/model"
)

// loopbackIndex is the index of lo in every network namespace (LOOPBACK_IFINDEX).
const loopbackIndex = 1

// localRoute returns the route that delivers the packets for addr to this host. Unlike an interface's address, it is never
// detected as the node's address, and never selected as the source of packets to other hosts.
func localRoute(addr netip.Addr) *netlink.Route {
	return &netlink.Route{
		Dst:       &net.IPNet{IP: addr.AsSlice(), Mask: net.CIDRMask(addr.BitLen(), addr.BitLen())},
		Type:      unix.RTN_LOCAL,
		Table:     unix.RT_TABLE_LOCAL,
		Scope:     netlink.SCOPE_HOST,
		LinkIndex: loopbackIndex,
		Protocol:  model.HostAddressProtocol,
	}
}

func addLocalRoute(addr netip.Addr) error {
	if err := netlink.RouteAdd(localRoute(addr)); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add the local route: %w", err)
	}
	return nil
}

// deleteLocalRoute leaves foreign routes, because the kernel matches the protocol.
func deleteLocalRoute(addr netip.Addr) error {
	if err := netlink.RouteDel(localRoute(addr)); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("delete the local route: %w", err)
	}
	return nil
}

func hasLocalRoute(addr netip.Addr) bool {
	routes, err := netlink.RouteGetWithOptions(addr.AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
	return err == nil && len(routes) > 0 && routes[0].Protocol == model.HostAddressProtocol
}

// hasRoute reports whether any route leads to addr.
func hasRoute(addr netip.Addr) bool {
	_, err := netlink.RouteGet(addr.AsSlice())
	return err == nil
}

// onInterface reports whether an interface has addr. It then stays local without the checker's route.
func onInterface(addr netip.Addr) bool {
	addrs, _ := net.InterfaceAddrs()
	for _, a := range addrs {
		if network, ok := a.(*net.IPNet); ok && network.IP.Equal(addr.AsSlice()) {
			return true
		}
	}
	return false
}
