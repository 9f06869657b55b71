package veth

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Adopt gives the host end of a link that Calico created the alias and the settings of s. It needs no namespace in s,
// and does not change the pod's end. A missing link is not an error.
func (w *Wirer) Adopt(s Spec) error {
	defer w.names.Lock(s.HostName)()
	host, err := openSocket()
	if err != nil {
		return fmt.Errorf("netlink: %w", err)
	}
	defer host.Close()
	l, err := linkByName(host, s.HostName)
	if err == nil && l != nil {
		// Setting the hardware address flushes the link's neighbours, even if it does not change.
		s.MTU = l.Attrs().MTU
		err = w.setHost(host, &s, l, bytes.Equal(l.Attrs().HardwareAddr, HostMAC))
	}
	if err != nil && !gone(err) {
		return fmt.Errorf("link %s: %w", s.HostName, err)
	}
	return nil
}

// Disown removes the aliases of all pods' links, so that they look like Calico's.
func (w *Wirer) Disown() error {
	owned, err := w.Owned()
	if err != nil {
		return err
	}
	host, err := openSocket()
	if err != nil {
		return fmt.Errorf("netlink: %w", err)
	}
	defer host.Close()
	var errs []error
	for name := range owned {
		l, err := linkByName(host, name)
		if err == nil && l != nil {
			err = host.setLink(l.Attrs().Index, false, afSpec{}, nl.NewRtAttr(unix.IFLA_IFALIAS, nil))
		}
		if err != nil && !gone(err) {
			errs = append(errs, fmt.Errorf("link %s: remove its alias: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
