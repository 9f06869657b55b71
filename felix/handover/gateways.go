package handover

import (
	"bytes"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// gateways converts the next hops of routes through the IPv6 VXLAN device. Calico's next hop is the other node's
// tunnel address, and Causeway's is the link-local address of the same MAC. Each side deletes the other's neighbour
// entries when it starts, so the routes must change first.
type gateways struct {
	index      int // of the device; 0 if there is none
	neighbours map[netip.Addr]net.HardwareAddr
}

func readGateways(k *kernel) (*gateways, error) {
	g := &gateways{neighbours: map[netip.Addr]net.HardwareAddr{}}
	link := k.tunnel(model.TunnelVXLAN6)
	if link == nil {
		return g, nil
	}
	g.index = link.Attrs().Index
	all, err := nlmsg.RetryDump(func() ([]netlink.Neigh, error) { return netlink.NeighList(g.index, netlink.FAMILY_V6) })
	if err != nil {
		return nil, fmt.Errorf("list the neighbours of %s: %w", link.Attrs().Name, err)
	}
	for _, n := range all {
		if n.State == unix.NUD_PERMANENT && len(n.HardwareAddr) == 6 {
			g.neighbours[toAddr(n.IP)] = n.HardwareAddr
		}
	}
	return g, nil
}

// toLinkLocal returns r with Causeway's next hops.
func (g *gateways) toLinkLocal(r *kernelRoute) (netlink.Route, error) {
	return g.convert(r, dataplane.LinkLocal)
}

// toTunnelAddress returns r with Calico's next hops. addresses has the tunnel addresses by MAC.
func (g *gateways) toTunnelAddress(r *kernelRoute, addresses map[string]netip.Addr) (netlink.Route, error) {
	return g.convert(r, func(mac net.HardwareAddr) netip.Addr { return addresses[mac.String()] })
}

// convert adds the neighbour entries of the new next hops, and returns a copy of r that uses them. A next hop stays if
// addressOf returns the zero Addr.
func (g *gateways) convert(r *kernelRoute, addressOf func(net.HardwareAddr) netip.Addr) (netlink.Route, error) {
	out, hops := r.Route, []*netlink.NexthopInfo(nil)
	for _, old := range r.hops() {
		h, via := *old, toAddr(old.Gw)
		hops = append(hops, &h)
		if !via.IsValid() { // newer versions of Felix route a tunnel address without a gateway
			via = r.prefix.Addr()
		}
		mac := g.neighbours[via]
		if h.LinkIndex != g.index || mac == nil || !addressOf(mac).IsValid() {
			continue
		}
		via = addressOf(mac)
		h.Gw, h.Flags = via.AsSlice(), unix.RTNH_F_ONLINK
		if bytes.Equal(g.neighbours[via], mac) {
			continue
		}
		if err := netlink.NeighSet(&netlink.Neigh{LinkIndex: g.index, State: unix.NUD_PERMANENT, IP: h.Gw, HardwareAddr: mac}); err != nil {
			return out, fmt.Errorf("add the neighbour %s: %w", via, err)
		}
		g.neighbours[via] = mac
	}
	if len(r.MultiPath) > 0 {
		out.MultiPath = hops
	} else {
		out.Gw, out.Flags = hops[0].Gw, hops[0].Flags
	}
	return out, nil
}
