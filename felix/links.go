package felix

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// PodLinks returns the host ends of the pods' links in the kernel: name, MTU, and the addresses of the host routes
// of our protocol number.
func PodLinks(protocol int) ([]model.Endpoint, error) {
	links, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	var out []model.Endpoint
	byIndex := map[int]int{}
	for _, l := range links {
		if attrs := l.Attrs(); strings.HasPrefix(attrs.Name, model.WorkloadPrefix) {
			byIndex[attrs.Index] = len(out)
			out = append(out, model.Endpoint{HostInterface: attrs.Name, MTU: attrs.MTU})
		}
	}
	if len(out) == 0 {
		return nil, nil
	}
	for _, family := range families {
		routes, err := mainRoutes(family, protocol)
		if err != nil {
			return nil, err
		}
		for _, r := range routes {
			i, ours := byIndex[r.LinkIndex]
			if !ours || r.Dst == nil || r.Gw != nil || r.Via != nil { // a route with a gateway was learned from the pod
				continue
			}
			if a, ok := netip.AddrFromSlice(r.Dst.IP); ok {
				if ones, bits := r.Dst.Mask.Size(); ones == bits {
					out[i].Addresses = append(out[i].Addresses, a.Unmap())
				}
			}
		}
	}
	return out, nil
}

// LinkExists reports whether the kernel has a link of that name.
func LinkExists(name string) bool {
	_, err := netlink.LinkByName(name)
	return !errors.As(err, &netlink.LinkNotFoundError{})
}

// MayHaveAddress reports whether a link has the address. It returns true if the addresses cannot be read.
func MayHaveAddress(addr netip.Addr) bool {
	family := families[model.FamilyIndex(addr.Is6())]
	addrs, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, family) })
	return err != nil || slices.ContainsFunc(addrs, func(a netlink.Addr) bool { return a.IP.Equal(addr.AsSlice()) })
}

var families = []int{netlink.FAMILY_V4, netlink.FAMILY_V6}

// mainRoutes reads the routes of one protocol number in the main table.
func mainRoutes(family, protocol int) ([]netlink.Route, error) {
	filter := &netlink.Route{Protocol: netlink.RouteProtocol(protocol), Table: unix.RT_TABLE_MAIN}
	return listRoutes(family, filter, netlink.RT_FILTER_PROTOCOL|netlink.RT_FILTER_TABLE)
}

func listRoutes(family int, filter *netlink.Route, mask uint64) ([]netlink.Route, error) {
	routes, err := nlmsg.RetryDump(func() ([]netlink.Route, error) { return netlink.RouteListFiltered(family, filter, mask) })
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	return routes, nil
}

// RemoveRoutes removes all routes of the protocol number from the main table, and returns
// how many. It must not run beside an agent.
func RemoveRoutes(protocol int) (n int, err error) {
	var errs []error
	for _, family := range families {
		routes, err := mainRoutes(family, protocol)
		errs = append(errs, err)
		for _, r := range routes {
			switch err := netlink.RouteDel(&r); {
			case err == nil:
				n++
			case !errors.Is(err, unix.ESRCH): // gone meanwhile, with its link
				errs = append(errs, fmt.Errorf("route %s: %w", r, err))
			}
		}
	}
	return n, errors.Join(errs...)
}
