package handover

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/routing/tunnel"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// adoptDevices marks the tunnel devices. tunl0 may serve other software, so it needs an address or a route in a pool.
func (s *state) adoptDevices(k *kernel) error {
	for t := range model.Tunnel(model.Tunnels) {
		link := k.tunnel(t)
		if link == nil {
			continue
		}
		own, err := s.tunnelAddress(link)
		if err != nil {
			return err
		}
		routed := func(r *kernelRoute) bool { return r.device == t.Device() && s.inBlock(r.prefix) }
		if t == model.TunnelIPIP && !own.IsValid() && !slices.ContainsFunc(k.routes, routed) {
			continue
		}
		if err := tunnel.Adopt(link, own); err != nil {
			return err
		}
	}
	return nil
}

// tunnelAddress returns the IPv4 address that link has from a pool, or the zero Addr.
func (s *state) tunnelAddress(link netlink.Link) (netip.Addr, error) {
	addrs, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(link, netlink.FAMILY_V4) })
	if err != nil {
		return netip.Addr{}, fmt.Errorf("list the addresses of %s: %w", link.Attrs().Name, err)
	}
	for _, a := range addrs {
		bits, _ := a.Mask.Size()
		if p := netip.PrefixFrom(toAddr(a.IP), bits); p.IsSingleIP() && s.inBlock(p) {
			return p.Addr(), nil
		}
	}
	return netip.Addr{}, nil
}
