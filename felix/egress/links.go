package egress

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

// links are the links in the kernel.
type links struct {
	index map[string]int
	mtu   int
}

// name returns the name of one of the links, or "".
func (l links) name(index int) string {
	for name, i := range l.index {
		if i == index {
			return name
		}
	}
	return ""
}

// defaultMTU applies until the uplink's MTU is known.
const defaultMTU = minMTU

// linkAddress is the address of each link. With any rp_filter, Linux drops the packets of a link without an IPv4 address
// unless their sources are routed to it. A loopback address adds no way to reach the node.
var linkAddress = netlink.Addr{IPNet: &net.IPNet{IP: net.IPv4(127, 72, 0, 1), Mask: net.CIDRMask(32, 32)}, Scope: unix.RT_SCOPE_HOST}

// newMAC returns a random hardware address for a new link. udev replaces one that the kernel has chosen
// (MACAddressPolicy=persistent), which flushes the link's neighbour entries. VXLAN drops a packet from its own address,
// so the nodes cannot share one.
func newMAC() net.HardwareAddr {
	mac := net.HardwareAddr{0x02, 0, 0, 0, 0, 0}
	_, _ = rand.Read(mac[1:]) // it never fails
	return mac
}

// ensureLinks creates and configures the links. mtu 0 keeps their MTU. The result has the links that work, also after
// an error.
//
// The VXLAN device is in external mode: each route has its outer header, so the device needs no entry for each node.
func ensureLinks(sys sysctl.Dir, port, mtu int) (links, error) {
	out := links{index: map[string]int{}, mtu: cmp.Or(mtu, defaultMTU)}
	var errs []error
	for _, want := range []netlink.Link{
		&netlink.Veth{LinkAttrs: linkAttrs(linkLoopOut, out.mtu), PeerName: linkLoopIn, PeerHardwareAddr: newMAC()},
		&netlink.Veth{LinkAttrs: linkAttrs(linkLoopIn, out.mtu), PeerName: linkLoopOut, PeerHardwareAddr: newMAC()},
		&netlink.Vxlan{LinkAttrs: linkAttrs(linkTunnel, out.mtu), FlowBased: true, Port: port},
	} {
		name := want.Attrs().Name
		l, err := ensureLink(want)
		if err == nil {
			out.mtu = cmp.Or(mtu, l.Attrs().MTU)
			err = configureLink(sys, l, out.mtu)
		}
		if errors.Is(err, unix.EADDRINUSE) || errors.Is(err, unix.EEXIST) {
			err = fmt.Errorf("%w; if another program uses UDP port %d, change egressIPVXLANPort", err, port)
		}
		if l == nil && errors.Is(err, unix.EOPNOTSUPP) {
			err = fmt.Errorf("the kernel lacks %s: %w", want.Type(), err)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("link %s: %w", name, err))
		} else {
			out.index[name] = l.Attrs().Index
		}
	}
	return out, errors.Join(errs...)
}

func linkAttrs(name string, mtu int) netlink.LinkAttrs {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.HardwareAddr = name, mtu, newMAC()
	return attrs
}

// ensureLink returns the link of that name. It replaces one of another type or port.
func ensureLink(want netlink.Link) (netlink.Link, error) {
	l, err := netlink.LinkByName(want.Attrs().Name)
	switch {
	case errors.As(err, &netlink.LinkNotFoundError{}):
	case err != nil || fits(l, want):
		return l, err
	default:
		if err := netlink.LinkDel(l); err != nil {
			return nil, err
		}
	}
	if err := netlink.LinkAdd(want); err != nil {
		return nil, err
	}
	return netlink.LinkByName(want.Attrs().Name)
}

func fits(have, want netlink.Link) bool {
	if v, ok := have.(*netlink.Vxlan); ok {
		w, ok := want.(*netlink.Vxlan)
		return ok && v.FlowBased && v.Port == w.Port
	}
	return have.Type() == want.Type()
}

func configureLink(sys sysctl.Dir, l netlink.Link, mtu int) error {
	if l.Attrs().MTU != mtu {
		if err := netlink.LinkSetMTU(l, mtu); err != nil {
			return fmt.Errorf("set the MTU %d: %w", mtu, err)
		}
	}
	// The sources of the packets are routed elsewhere. The kernel applies the higher value of "all" and the link, and 2
	// is the loose check.
	reversePath := "2"
	if sys.Read("net/ipv4/conf/all/rp_filter") == "0" {
		reversePath = "0"
	}
	v4, v6 := "net/ipv4/conf/"+l.Attrs().Name, "net/ipv6/conf/"+l.Attrs().Name
	settings := [][2]string{{v4 + "/forwarding", "1"}, {v4 + "/rp_filter", reversePath}}
	if l.Attrs().Name == linkLoopIn { // a holder's ICMP errors to its own pods
		settings = append(settings, [2]string{v4 + "/accept_local", "1"})
	}
	if hasIPv6(sys) { // the link has no IPv6 address, and so sends nothing of its own
		settings = append(settings, [][2]string{
			{v6 + "/addr_gen_mode", "1"}, {v6 + "/accept_ra", "0"}, {v6 + "/disable_ipv6", "0"},
			{v6 + "/drop_unicast_in_l2_multicast", "0"}, // see returnMAC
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
	if l.Attrs().Flags&net.FlagUp != 0 {
		return nil
	}
	return netlink.LinkSetUp(l)
}

// relaxConntrack lets a holder continue the TCP connections of another holder. It picks them up in the middle, and its
// entries from an earlier time as the active holder have outdated sequence numbers.
func relaxConntrack(sys sysctl.Dir) error {
	err := sys.Set("net/netfilter/nf_conntrack_tcp_ignore_invalid_rst", "1")
	if errors.Is(err, fs.ErrNotExist) { // before Linux 5.14
		err = nil
	}
	return errors.Join(err, sys.Set("net/netfilter/nf_conntrack_tcp_loose", "1"), sys.Set("net/netfilter/nf_conntrack_tcp_be_liberal", "1"))
}

func hasIPv6(sys sysctl.Dir) bool { return sys.Read("net/ipv6/conf/all/forwarding") != "" }
