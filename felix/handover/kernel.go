package handover

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// Route protocol numbers.
const (
	protoBoot     = unix.RTPROT_BOOT // Felix's routes through its own links, and routes that were added by hand
	protoBIRD     = unix.RTPROT_BIRD
	protoFelix    = 80 // Felix's other routes
	protoCauseway = route.DefaultProtocol
)

// Link is the host's end of a pod's link.
type Link struct {
	Name, Alias string
	MTU         int
	// Addresses are the destinations of Felix's or Causeway's host routes through the link, IPv4 first.
	Addresses []netip.Addr
}

// Links returns the pods' links, sorted by name.
func Links() ([]Link, error) {
	k, err := readKernel()
	if err != nil {
		return nil, err
	}
	addrs := map[int][]netip.Addr{}
	for _, r := range k.routes {
		if r.toPod() {
			addrs[r.LinkIndex] = append(addrs[r.LinkIndex], r.prefix.Addr())
		}
	}
	var out []Link
	for index, l := range k.links {
		if at := l.Attrs(); strings.HasPrefix(at.Name, model.WorkloadPrefix) && l.Type() == "veth" {
			slices.SortFunc(addrs[index], netip.Addr.Compare)
			out = append(out, Link{Name: at.Name, Alias: at.Alias, MTU: at.MTU, Addresses: slices.Compact(addrs[index])})
		}
	}
	slices.SortFunc(out, func(a, b Link) int { return cmp.Compare(a.Name, b.Name) })
	return out, nil
}

// kernel is one reading of the links and the main routing table.
type kernel struct {
	links  map[int]netlink.Link // by ifindex
	routes []*kernelRoute
	first  map[routeKey]*kernelRoute // the route that the kernel uses or replaces, of those with one key
}

type routeKey struct {
	prefix netip.Prefix
	metric int
}

type kernelRoute struct {
	netlink.Route
	prefix netip.Prefix
	device string // of the first next hop
}

func readKernel() (*kernel, error) {
	links, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	k := &kernel{links: map[int]netlink.Link{}, first: map[routeKey]*kernelRoute{}}
	for _, l := range links {
		k.links[l.Attrs().Index] = l
	}
	routes, err := nlmsg.RetryDump(func() ([]netlink.Route, error) { return netlink.RouteList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	for _, raw := range routes {
		if raw.Dst == nil || raw.Tos != 0 || raw.Family != netlink.FAMILY_V4 && raw.Family != netlink.FAMILY_V6 {
			continue
		}
		bits, _ := raw.Dst.Mask.Size()
		r := &kernelRoute{Route: raw, prefix: netip.PrefixFrom(toAddr(raw.Dst.IP), bits)}
		// The kernel rejects a request with the flags that report a link's state.
		r.Flags &= unix.RTNH_F_ONLINK
		for _, h := range r.MultiPath {
			h.Flags &= unix.RTNH_F_ONLINK
		}
		if l := k.links[r.hops()[0].LinkIndex]; l != nil {
			r.device = l.Attrs().Name
		}
		k.routes = append(k.routes, r)
		if key := (routeKey{r.prefix, r.Priority}); k.first[key] == nil {
			k.first[key] = r
		}
	}
	return k, nil
}

// tunnel returns the device of a tunnel, or nil.
func (k *kernel) tunnel(t model.Tunnel) netlink.Link {
	for _, l := range k.links {
		if l.Attrs().Name == t.Device() {
			return l
		}
	}
	return nil
}

func toAddr(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

// hops returns at least one next hop.
func (r *kernelRoute) hops() []*netlink.NexthopInfo {
	if len(r.MultiPath) > 0 {
		return r.MultiPath
	}
	return []*netlink.NexthopInfo{{LinkIndex: r.LinkIndex, Gw: r.Gw, Via: r.Via, Flags: r.Flags}}
}

// toPod reports whether r is Felix's or Causeway's route to a local pod. The protocol can be any deviceRouteProtocol.
func (r *kernelRoute) toPod() bool {
	return strings.HasPrefix(r.device, model.WorkloadPrefix) && r.prefix.IsSingleIP() && r.Gw == nil && r.Via == nil && len(r.MultiPath) == 0 &&
		r.Protocol != unix.RTPROT_KERNEL && r.Protocol != unix.RTPROT_STATIC
}

func (r *kernelRoute) throughVXLAN() bool {
	return r.device == model.TunnelVXLAN4.Device() || r.device == model.TunnelVXLAN6.Device()
}
