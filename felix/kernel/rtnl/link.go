package rtnl

import (
	"bytes"
	"errors"
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// HasLink reports whether a link exists.
func HasLink(name string) bool {
	_, err := netlink.LinkByName(name)
	return err == nil
}

// EnsureLink returns the link of that name. It replaces one of another type, and a VXLAN device with another port.
func EnsureLink(want netlink.Link) (netlink.Link, error) {
	name := want.Attrs().Name
	l, err := netlink.LinkByName(name)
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
	return netlink.LinkByName(name)
}

func fits(have, want netlink.Link) bool {
	if v, ok := have.(*netlink.Vxlan); ok {
		w, ok := want.(*netlink.Vxlan)
		return ok && v.FlowBased && v.Port == w.Port
	}
	return have.Type() == want.Type()
}

// LinkSettings are attributes of a link. A field with its zero value leaves the attribute as it is.
type LinkSettings struct {
	Alias string
	MAC   net.HardwareAddr
	MTU   int // in bytes
	Up    bool
}

// SetLink writes the settings that differ from l, which must come from the kernel.
func SetLink(l netlink.Link, want LinkSettings) error {
	have := l.Attrs()
	if want.Alias != "" && want.Alias != have.Alias {
		if err := netlink.LinkSetAlias(l, want.Alias); err != nil {
			return fmt.Errorf("set the alias: %w", err)
		}
	}
	if want.MAC != nil && !bytes.Equal(want.MAC, have.HardwareAddr) {
		if err := netlink.LinkSetHardwareAddr(l, want.MAC); err != nil {
			return fmt.Errorf("set the hardware address: %w", err)
		}
	}
	if want.MTU != 0 && want.MTU != have.MTU {
		if err := netlink.LinkSetMTU(l, want.MTU); err != nil {
			return fmt.Errorf("set the MTU %d: %w", want.MTU, err)
		}
	}
	if want.Up && have.Flags&net.FlagUp == 0 {
		return netlink.LinkSetUp(l)
	}
	return nil
}

// RemoveLink deletes a link, and reports whether it has done so. A missing link is no error.
func RemoveLink(name string) (bool, error) {
	l, err := netlink.LinkByName(name)
	if err == nil {
		err = netlink.LinkDel(l)
	}
	if err != nil && !errors.As(err, &netlink.LinkNotFoundError{}) && !errors.Is(err, unix.ENODEV) {
		return false, fmt.Errorf("remove the link %s: %w", name, err)
	}
	return err == nil, nil
}
