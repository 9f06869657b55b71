package tunnel

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/internal/model"
)

// adoptedAlias marks a device that Calico created. Such a device stays as it is, because replacing a VXLAN device or
// tunl0's address deletes the routes through it. On tunl0 the alias is followed by the address that counts as labelled.
const adoptedAlias = alias + " adopted"

// Adopt marks one of Calico's tunnel devices as Causeway's. own is the tunnel address on tunl0, or the zero Addr.
func Adopt(link netlink.Link, own netip.Addr) error {
	name, text := link.Attrs().Name, adoptedAlias
	if name == model.TunnelIPIP.Device() && own.IsValid() {
		text += " " + own.String()
	}
	if err := netlink.LinkSetAlias(link, text); err != nil {
		return fmt.Errorf("%s: set the alias: %w", name, err)
	}
	return nil
}

// Disown removes Causeway's alias from the tunnel devices, and changes nothing else.
func Disown() error {
	for t := range model.Tunnel(model.Tunnels) {
		link, err := netlink.LinkByName(t.Device())
		if err == nil && withoutAdoption(link.Attrs().Alias) == alias {
			err = netlink.LinkSetAlias(link, "")
		}
		if err != nil && !errors.As(err, new(netlink.LinkNotFoundError)) {
			return fmt.Errorf("%s: remove the alias: %w", t.Device(), err)
		}
	}
	return nil
}

// withoutAdoption converts the alias of an adopted device to that of Causeway's own devices.
func withoutAdoption(text string) string {
	if strings.HasPrefix(text, adoptedAlias) {
		return alias
	}
	return text
}

// withoutCalicoSettings returns v without the settings in which Calico's devices differ from Causeway's.
func withoutCalicoSettings(v *netlink.Vxlan) *netlink.Vxlan {
	out := *v
	out.VtepDevIndex, out.UDPCSum = 0, true
	return &out
}

// labelAdopted labels the address in addrs that the alias of an adopted tunl0 names.
func (r *rtnetlink) labelAdopted(index int, addrs map[netip.Prefix]string) error {
	link, err := r.h.LinkByIndex(index)
	if errors.As(err, new(netlink.LinkNotFoundError)) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read link: %w", err)
	}
	for p := range addrs {
		if p.IsSingleIP() && link.Attrs().Alias == adoptedAlias+" "+p.Addr().String() {
			addrs[p] = label
		}
	}
	return nil
}
