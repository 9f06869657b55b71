package link

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/nlmsg"
	"github.com/causeway-net/causeway/internal/nodeaddr"
)

// Networks are the subnets on each of the node's links, by its name, and 0.0.0.0/0 or ::/0 where a
// default route leads over it. Moved tells when subnets have changed. It reads the main table, so
// that only those should ask who need it.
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
		routes, err := nlmsg.Repeat(func() ([]netlink.Route, error) {
			return netlink.RouteListFiltered(family, &netlink.Route{Table: unix.RT_TABLE_MAIN}, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_DST)
		})
		if err != nil {
			return nil, err
		}
		for i := range routes {
			over := []int{routes[i].LinkIndex}
			for _, h := range routes[i].MultiPath {
				over = append(over, h.LinkIndex)
			}
			for _, index := range over {
				if name, ok := names[index]; ok && !slices.Contains(out[name], all) {
					out[name] = append(out[name], all)
				}
			}
		}
	}
	return out, nil
}

// networks are the subnets on each link that is no pod's and no tunnel of ours.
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
