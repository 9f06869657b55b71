package link

import (
	"bufio"
	"bytes"
	"math"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
)

// Reserve returns a copy of snap with the connected subnets that overlap a pool, and with reservations that keep pods
// from getting the addresses of hosts on these subnets.
//
// If at least half of a pool is outside the subnets, the subnets are reserved entirely. In every case the addresses of
// gateways, DNS resolvers, BGP peers and neighbours are reserved. Addresses that cannot be read are not reserved. If no
// pool overlaps a subnet, Reserve returns snap itself without reading routes or neighbours.
func (u *Uplinks) Reserve(snap *model.Snapshot) *model.Snapshot {
	overlapsPool := func(s netip.Prefix) bool {
		return slices.ContainsFunc(snap.Pools, func(p model.Pool) bool { return p.CIDR.Overlaps(s) })
	}
	out := *snap
	for _, s := range u.nets() {
		if overlapsPool(s) {
			out.Connected = append(out.Connected, s)
		}
	}
	subnets := slices.DeleteFunc(out.Subnets(), func(s netip.Prefix) bool { return !overlapsPool(s) })
	if len(subnets) == 0 {
		return snap
	}
	out.Reservations = slices.Clone(snap.Reservations)
	for i := range snap.Pools {
		out.Reservations = append(out.Reservations, reservableSubnets(snap.Pools[i].CIDR, subnets)...)
	}
	needed := append(gateways(), neighbours()...)
	for _, file := range []string{"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"} {
		needed = append(needed, resolvers(file)...)
	}
	for i := range snap.Peers {
		needed = append(needed, snap.Peers[i].PeerIP)
	}
	for _, a := range needed {
		if a.IsValid() && slices.ContainsFunc(subnets, func(s netip.Prefix) bool { return s.Contains(a) }) && overlapsPool(netip.PrefixFrom(a, a.BitLen())) {
			out.Reservations = append(out.Reservations, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	slices.SortFunc(out.Reservations, netip.Prefix.Compare)
	out.Reservations = slices.Compact(out.Reservations)
	return &out
}

// reservableSubnets returns the subnets that are inside the pool. It returns nil if they cover more than half of it.
func reservableSubnets(pool netip.Prefix, subnets []netip.Prefix) (out []netip.Prefix) {
	share := 0.0
	for _, s := range subnets {
		if pool.Bits() < s.Bits() && pool.Contains(s.Addr()) {
			out = append(out, s)
			share += math.Exp2(float64(pool.Bits() - s.Bits()))
		}
	}
	if share > 0.5 {
		return nil
	}
	return out
}

// nets returns the connected subnets of the node's links, sorted and without duplicates.
func (u *Uplinks) nets() []netip.Prefix {
	u.mu.Lock()
	known, nets := u.subnets != nil, u.connected
	u.mu.Unlock()
	if known {
		return nets
	}
	seen, err := readLinks()
	if err != nil {
		return nil // Run reports the error
	}
	return connected(subnets(seen))
}

// connected returns the subnets of the addresses, sorted and without duplicates. It skips /32 and /128.
func connected(addrs map[netip.Addr]netip.Prefix) (out []netip.Prefix) {
	for _, p := range addrs {
		if !p.IsSingleIP() {
			out = append(out, p.Masked())
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	return slices.Compact(out)
}

// gateways returns the gateways of the default routes.
func gateways() (out []netip.Addr) {
	add := func(r *netlink.Route) {
		if a, ok := netip.AddrFromSlice(r.Gw); ok {
			out = append(out, a.Unmap())
		}
		for _, h := range r.MultiPath {
			if a, ok := netip.AddrFromSlice(h.Gw); ok {
				out = append(out, a.Unmap())
			}
		}
	}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		routes, _ := nlmsg.RetryDump(func() ([]netlink.Route, error) {
			return netlink.RouteListFiltered(family, &netlink.Route{Table: unix.RT_TABLE_MAIN}, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_DST)
		})
		for i := range routes {
			add(&routes[i])
		}
	}
	return out
}

// neighbours returns the resolved entries of the ARP and NDP tables, except on Causeway's own links. These are hosts
// that the node communicates with, such as other routers or storage servers.
func neighbours() (out []netip.Addr) {
	links, err := nlmsg.RetryDump(netlink.LinkList)
	if err != nil {
		return nil
	}
	hostLinks := map[int]bool{}
	for _, l := range links {
		hostLinks[l.Attrs().Index] = !nodeaddr.Ours(l.Attrs().Name)
	}
	const resolved = netlink.NUD_REACHABLE | netlink.NUD_STALE | netlink.NUD_DELAY | netlink.NUD_PROBE | netlink.NUD_PERMANENT
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		found, _ := nlmsg.RetryDump(func() ([]netlink.Neigh, error) { return netlink.NeighList(0, family) })
		for _, n := range found {
			if a, ok := netip.AddrFromSlice(n.IP); ok && hostLinks[n.LinkIndex] && n.State&resolved != 0 {
				out = append(out, a.Unmap())
			}
		}
	}
	return out
}

// resolvers returns the name servers in a resolv.conf(5) file.
func resolvers(file string) (out []netip.Addr) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil
	}
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		if f := strings.Fields(lines.Text()); len(f) > 1 && f[0] == "nameserver" {
			if a, err := netip.ParseAddr(f[1]); err == nil {
				out = append(out, a.WithZone(""))
			}
		}
	}
	return out
}
