package rtnl

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// neighbours returns the permanent entries on the feature's links.
func (c *Conn) neighbours(s Scope) (out []Object, err error) {
	if len(c.Links) == 0 {
		return nil, nil
	}
	all, err := nlmsg.RetryDump(func() ([]netlink.Neigh, error) { return netlink.NeighList(0, int(addressFamily(s.IPv6))) })
	if err != nil {
		return nil, fmt.Errorf("list neighbours: %w", err)
	}
	for _, n := range all {
		addr, ok := netip.AddrFromSlice(n.IP)
		if link := c.linkName(n.LinkIndex); ok && link != OtherLink && n.State == netlink.NUD_PERMANENT {
			out = append(out, Neighbour{link, addr.Unmap(), n.HardwareAddr.String()})
		}
	}
	return out, nil
}

func (n Neighbour) add(c *Conn) error {
	index := c.Links[n.Link]
	if index == 0 {
		return errNoLink
	}
	mac, _ := net.ParseMAC(n.MAC) // the kernel refuses an entry without one
	return netlink.NeighSet(&netlink.Neigh{LinkIndex: index, State: netlink.NUD_PERMANENT, IP: n.Addr.AsSlice(), HardwareAddr: mac})
}

func (n Neighbour) remove(c *Conn) error { return RemoveNeighbour(c.Links[n.Link], n.Addr) }

// RemoveNeighbour deletes the entry of an address on a link, in any state. A missing entry is no error.
func RemoveNeighbour(index int, addr netip.Addr) error {
	err := netlink.NeighDel(&netlink.Neigh{LinkIndex: index, IP: addr.AsSlice()})
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	return err
}
