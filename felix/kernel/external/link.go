package external

import (
	"errors"
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

// linkAddress is the address of each link. With any rp_filter, Linux drops the packets of a link without an IPv4 address
// unless their sources are routed to it. A loopback address adds no way to reach the node.
var linkAddress = netlink.Addr{IPNet: &net.IPNet{IP: net.IPv4(127, 72, 0, 1), Mask: net.CIDRMask(32, 32)}, Scope: unix.RT_SCOPE_HOST}

// Configure prepares a link for forwarding the packets of any source. It does not set the link up.
func Configure(sys sysctl.Dir, l netlink.Link, mtu int) error {
	if err := rtnl.SetLink(l, rtnl.LinkSettings{MTU: mtu}); err != nil {
		return err
	}
	// The sources of the packets are routed elsewhere. The kernel applies the higher value of "all" and the link, and 2
	// is the loose check.
	reversePath := "2"
	if sys.Read("net/ipv4/conf/all/rp_filter") == "0" {
		reversePath = "0"
	}
	v4, v6 := "net/ipv4/conf/"+l.Attrs().Name, "net/ipv6/conf/"+l.Attrs().Name
	settings := [][2]string{{v4 + "/forwarding", "1"}, {v4 + "/rp_filter", reversePath}}
	if HasIPv6(sys) { // the link has no IPv6 address, and so sends nothing of its own
		settings = append(settings, [][2]string{
			{v6 + "/addr_gen_mode", "1"}, {v6 + "/accept_ra", "0"}, {v6 + "/disable_ipv6", "0"},
			{v6 + "/drop_unicast_in_l2_multicast", "0"}, // the packets have a group address
		}...)
	}
	for _, s := range settings {
		if err := sys.Set(s[0], s[1]); err != nil {
			return err
		}
	}
	addr := linkAddress
	if err := netlink.AddrAdd(l, &addr); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add the address %s: %w", addr.IP, err)
	}
	return nil
}

// HasIPv6 reports whether the kernel has IPv6.
func HasIPv6(sys sysctl.Dir) bool { return sys.Read("net/ipv6/conf/all/forwarding") != "" }
