package link

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
)

// readLinks reads the links of the namespace and their addresses of global scope.
func readLinks() ([]seenLink, error) {
	links, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list links: %w", err)
	}
	addrs, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	byIndex := map[int][]nodeaddr.Addr{}
	for _, a := range addrs {
		ip, ok := netip.AddrFromSlice(a.IP)
		if !ok || !a.IP.IsGlobalUnicast() {
			continue
		}
		bits, _ := a.Mask.Size()
		byIndex[a.LinkIndex] = append(byIndex[a.LinkIndex], nodeaddr.Addr{
			Prefix:     netip.PrefixFrom(ip.Unmap(), bits),
			Secondary:  a.Flags&unix.IFA_F_SECONDARY != 0, // IFA_F_TEMPORARY is the same bit
			Deprecated: a.Flags&unix.IFA_F_DEPRECATED != 0,
			Tentative:  a.Flags&(unix.IFA_F_TENTATIVE|unix.IFA_F_DADFAILED) != 0 && a.Flags&unix.IFA_F_OPTIMISTIC == 0,
		})
	}
	out := make([]seenLink, 0, len(links))
	for _, l := range links {
		at := l.Attrs()
		if strings.HasPrefix(at.Alias, model.WireGuardAlias) { // its name is configurable, so nodeaddr.Ours may not match
			continue
		}
		out = append(out, seenLink{mtu: at.MTU, tunnel: ipipEnds(l), Link: nodeaddr.Link{
			Name: at.Name, Index: at.Index, Kind: l.Type(), Master: at.MasterIndex, Addrs: byIndex[at.Index],
			Up: at.Flags&net.FlagUp != 0, Running: at.RawFlags&unix.IFF_RUNNING != 0, Loopback: at.Flags&net.FlagLoopback != 0,
		}})
	}
	return out, nil
}

// ipipEnds are the ends of an IPIP device; the zero value: l is none, or has none, as tunl0.
func ipipEnds(l netlink.Link) (t model.HostTunnel) {
	if l, ok := l.(*netlink.Iptun); ok {
		end := func(ip net.IP) netip.Addr {
			a, _ := netip.AddrFromSlice(ip)
			if a = a.Unmap(); a.IsUnspecified() {
				return netip.Addr{}
			}
			return a
		}
		t = model.HostTunnel{Local: end(l.Local), Remote: end(l.Remote)}
	}
	return t
}

// source is what the kernel sends from to one of the destinations, the first that it has a
// route to, and whether that destination is the node's own. No packet is sent.
func source(dests []netip.Addr) (src netip.Addr, own bool, err error) {
	var errs []error
	for _, d := range dests {
		routes, err := netlink.RouteGet(d.AsSlice())
		if err != nil {
			errs = append(errs, fmt.Errorf("no route to %s: %w", d, err))
			continue
		}
		for _, r := range routes {
			if a, ok := netip.AddrFromSlice(r.Src); ok {
				return a.Unmap(), r.Type == unix.RTN_LOCAL, nil
			}
		}
		errs = append(errs, fmt.Errorf("the route to %s has no source address", d))
	}
	return netip.Addr{}, false, errors.Join(errs...)
}
