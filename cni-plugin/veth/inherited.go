package veth

import "net/netip"

// A new network namespace inherits net.ipv4.conf.all and .default from the host
// (net.core.devconf_inherit_init_net). The functions in this file correct the values that are
// wrong for a pod. They run on a thread in the pod's namespace.

// Forwarding selects whether a pod forwards packets between its interfaces.
type Forwarding uint8

// The values of Forwarding.
const (
	// ForwardingDefault disables forwarding, except that adding a secondary interface leaves it unchanged.
	ForwardingDefault Forwarding = iota
	ForwardingOff
	ForwardingOn
)

// setForwarding sets the pod's forwarding in the family of a.
func (w *Wirer) setForwarding(f Forwarding, a netip.Addr, secondary bool) error {
	if f == ForwardingDefault && secondary {
		return nil
	}
	path, want := "net/ipv4/ip_forward", "0"
	if a.Is6() {
		path = "net/ipv6/conf/all/forwarding"
	}
	if f == ForwardingOn {
		want = "1"
	}
	return w.sys.Set(path, want)
}

// answerARP makes the pod reply to the host's ARP requests. With arp_ignore 2 it would reply only
// within its subnet, which is a /32, and with 8 never. The value 1 is the strictest that works.
// The kernel uses the higher of the values for all and for the interface.
func (w *Wirer) answerARP(ifName string) error {
	for _, name := range []string{"all", ifName} {
		path := "net/ipv4/conf/" + name + "/arp_ignore"
		if v := w.sys.Read(path); v != "2" && v != "8" {
			continue
		}
		if err := w.sys.Write(path, "1"); err != nil {
			return err
		}
	}
	return nil
}
