package veth

import (
	"errors"

	"github.com/vishvananda/netlink"
)

// bridgePort returns the pod end if it was renamed and added to a bridge, or else nil. hostEnd may be nil.
//
// KubeVirt's bridge binding does that, and gives the old name to a dummy link (pkg/network/setup/netpod). The addresses,
// routes and neighbours are then in the guest, and the pod end must be left alone.
func bridgePort(pod *socket, s *Spec, hostEnd netlink.Link) (netlink.Link, error) {
	if hostEnd == nil || hostEnd.Type() != "veth" {
		return nil, nil
	}
	end, err := pod.LinkByIndex(hostEnd.Attrs().ParentIndex)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !arePair(hostEnd, end) || end.Attrs().Name == s.PodName || end.Attrs().MasterIndex == 0 {
		return nil, nil
	}
	return end, nil
}

// describeGuest fills in the result of a repeated ADD. KubeVirt's dummy link has the pod end's first hardware address.
func (l *Link) describeGuest(s *Spec, dummy netlink.Link) {
	l.guest = true
	l.MAC = dummy.Attrs().HardwareAddr
	for _, a := range s.Addresses {
		l.Routes = append(l.Routes, Route{prefix(nil, familyOf(a)), gateway(a)})
	}
}
