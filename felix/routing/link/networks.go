package link

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
)

// Networks returns the connected subnets of each link, by link name. A link that carries a default route also has
// 0.0.0.0/0 or ::/0. Moved signals when subnets change. Networks dumps the main routing table, so it is expensive.
func (u *Uplinks) Networks() (map[string][]netip.Prefix, error) {
	seen, err := readLinks()
	if err != nil {
		return nil, err
	}
	out := networks(seen)
	names := map[int]string{}
	for _, l := range seen {
		names[l.Index] = l.Name
	}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		all := netip.PrefixFrom(netip.IPv4Unspecified(), 0)
		if family == netlink.FAMILY_V6 {
			all = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
		}
		routes, err := nlmsg.RetryDump(func() ([]netlink.Route, error) {
			return netlink.RouteListFiltered(family, &netlink.Route{Table: unix.RT_TABLE_MAIN}, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_DST)
		})
		if err != nil {
			return nil, err
		}
		for i := range routes {
			indexes := []int{routes[i].LinkIndex}
			for _, h := range routes[i].MultiPath {
				indexes = append(indexes, h.LinkIndex)
			}
			for _, index := range indexes {
				if name, ok := names[index]; ok && !slices.Contains(out[name], all) {
					out[name] = append(out[name], all)
				}
			}
		}
	}
	return out, nil
}

// networks returns the connected subnets by link name. It skips pod links and Causeway's tunnel devices.
func networks(seen []seenLink) map[string][]netip.Prefix {
	out := map[string][]netip.Prefix{}
	for _, l := range seen {
		if nodeaddr.Ours(l.Name) {
			continue
		}
		for _, p := range l.Addrs {
			if !p.IsSingleIP() {
				out[l.Name] = append(out[l.Name], p.Masked())
			}
		}
		slices.SortFunc(out[l.Name], netip.Prefix.Compare)
		out[l.Name] = slices.Compact(out[l.Name])
	}
	maps.DeleteFunc(out, func(_ string, nets []netip.Prefix) bool { return len(nets) == 0 })
	return out
}
