package wireguard

import (
	"net/netip"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
)

// Peer is the receiver of a packet that enters a device.
type Peer struct {
	Endpoint  netip.AddrPort // the zero value: no peer has the destination, and the device drops the packet
	Handshake time.Time      // the zero time: none yet
}

// PeerOf reads the peer that a device selects for a destination.
func PeerOf(device string, to netip.Addr) (out Peer, err error) {
	err = configure(func(c *wgctrl.Client) error {
		d, err := c.Device(device)
		if err != nil {
			return err
		}
		longest := -1
		for _, p := range d.Peers {
			for i := range p.AllowedIPs {
				if prefix := rtnl.Prefix(&p.AllowedIPs[i]); prefix.Contains(to) && prefix.Bits() > longest {
					out, longest = Peer{addrPort(p.Endpoint), p.LastHandshakeTime}, prefix.Bits()
				}
			}
		}
		return nil
	})
	return out, err
}

// InUserspace reports whether an enabled device is a TUN device, which a program such as wireguard-go provides.
func InUserspace(w *model.WireGuard) bool {
	for family, device := range w.Devices {
		if !device.Enabled {
			continue
		}
		if l, err := netlink.LinkByName(w.Device(family).Name); err == nil && l.Type() == "tuntap" {
			return true
		}
	}
	return false
}
