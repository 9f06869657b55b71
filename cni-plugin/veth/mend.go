package veth

import (
	"bytes"
	"fmt"
)

// Mend brings the host's end of a link back to what s says where somebody changed it, as a
// restart of systemd-sysctl does with the settings of every interface, and returns what was
// different. Of s it needs no namespace. A link that is not there, or is another owner's by
// now, is left alone: ADD makes links, and DEL ends them.
func (w *Wirer) Mend(s Spec) ([]Difference, error) {
	defer w.names.Lock(s.HostName)()
	host, err := openSocket()
	if err != nil {
		return nil, fmt.Errorf("netlink: %w", err)
	}
	defer host.Close()
	l, err := linkByName(host, s.HostName)
	if err != nil {
		return nil, fmt.Errorf("link %s: %w", s.HostName, err)
	}
	if l == nil || l.Type() != "veth" || l.Attrs().Alias != s.Owner.String() {
		return nil, nil
	}
	var d differences
	if err := w.checkHost(&d, host, &s, l); err != nil {
		return nil, fmt.Errorf("link %s: %w", s.HostName, err)
	}
	if len(d) == 0 {
		return nil, nil
	}
	// Setting the hardware address flushes the link's neighbours, even if it does not change.
	unchanged := l.Attrs().MTU == s.MTU && bytes.Equal(l.Attrs().HardwareAddr, HostMAC)
	if err := w.setHost(host, &s, l, unchanged); err != nil && !gone(err) {
		return d, fmt.Errorf("link %s: %w", s.HostName, err)
	}
	return d, nil
}

// OwnersOf is Owned for some links.
func (w *Wirer) OwnersOf(names map[string]bool) (map[string]Owner, error) {
	host, err := openSocket()
	if err != nil {
		return nil, fmt.Errorf("netlink: %w", err)
	}
	defer host.Close()
	owned := map[string]Owner{}
	for name := range names {
		l, err := linkByName(host, name)
		if err != nil {
			return nil, fmt.Errorf("link %s: %w", name, err)
		} else if l == nil {
			continue
		}
		if o, ok := parseOwner(l.Attrs().Alias); ok {
			owned[name] = o
		}
	}
	return owned, nil
}
