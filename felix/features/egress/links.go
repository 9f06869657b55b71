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

	"github.com/causeway-net/causeway/felix/kernel/external"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

// links are the links in the kernel.
type links struct {
	index map[string]int
	mtu   int
}

// defaultMTU applies until the uplink's MTU is known.
const defaultMTU = minMTU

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
		l, err := rtnl.EnsureLink(want)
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

func configureLink(sys sysctl.Dir, l netlink.Link, mtu int) error {
	if err := external.Configure(sys, l, mtu); err != nil {
		return err
	}
	if l.Attrs().Name == linkLoopIn { // a holder's ICMP errors to its own pods
		if err := sys.Set("net/ipv4/conf/"+linkLoopIn+"/accept_local", "1"); err != nil {
			return err
		}
	}
	return rtnl.SetLink(l, rtnl.LinkSettings{Up: true})
}

// prepareRelay lets the tunnel carry the copies that a holder relays.
func (l links) prepareRelay() error {
	index, exists := l.index[linkTunnel]
	if !exists {
		return nil // ensureLinks has reported it
	}
	return external.CapTimestamps(linkTunnel, index)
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
