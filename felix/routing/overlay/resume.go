package overlay

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// resume continues a change that the previous agent did not finish. An inherited device does not prove that it is in
// use: the previous agent may have been waiting for a node. Routes to such a node keep their path until it confirms.
func (o *Overlay) resume(in input, wants tunnels) {
	n := &o.now
	if o.findUnmoved(in, wants); len(n.unmoved) == 0 {
		return
	}
	previous := dataplane.PreviousOverlay(in.snap, o.cfg.Node, n.have.without(wants))
	n.deferred = deferred{}
	for peer := range n.unmoved {
		n.deferred[peer] = previous
	}
	n.hops.want = in.want
	o.cfg.Routes.Divert(model.OwnerBGP, n.deferred.via(n.hops.via()))
}

// unmovedKey has the inputs whose change makes findUnmoved read the kernel again.
type unmovedKey struct {
	wants tunnels
	whole bool // only the blocks identify the node behind a router, and the first snapshot may lack them
}

// findUnmoved updates stage.unmoved from the kernel's routes.
func (o *Overlay) findUnmoved(in input, wants tunnels) {
	n, key := &o.now, unmovedKey{wants, in.want.Whole()}
	if !o.cfg.Restarted || o.cfg.Probes == nil || o.cfg.KernelRoutes == nil || key == n.unmovedFor {
		return
	}
	if n.unmovedFor, n.unmoved = key, nil; !wants.any() {
		return
	}
	routes, err := o.cfg.KernelRoutes()
	if err != nil {
		o.log.Warn("cannot read the previous agent's routes; an unfinished change of encapsulation may lose packets", "error", err)
		return
	}
	n.unmoved = unmovedNodes(routes, in.want, dataplane.PreviousOverlay(in.snap, o.cfg.Node, n.have.without(wants)))
}

// unmovedNodes returns the addresses of the nodes that have a kernel route which want moves to a tunnel, and
// no route through a wanted tunnel yet.
func unmovedNodes(routes []model.Route, want, previous *dataplane.Overlay) map[netip.Addr]bool {
	byGateway := map[netip.Addr]netip.Addr{} // the node's address
	for _, overlay := range []*dataplane.Overlay{previous, want} {
		for _, t := range overlay.Wants() {
			for _, p := range overlay.Remotes(t) {
				byGateway[p.Addr], byGateway[p.Underlay] = p.Underlay, p.Underlay
			}
		}
	}
	byBlock := map[netip.Prefix]netip.Addr{} // for routes whose gateway is a router
	for _, r := range want.Routes() {
		byBlock[r.Prefix] = byGateway[r.NextHops[0].Addr]
	}
	unmoved, moved := map[netip.Addr]bool{}, map[netip.Addr]bool{}
	for _, r := range routes {
		t, encapsulated, _ := want.Asks(r.Prefix)
		if !encapsulated {
			continue
		}
		for _, hop := range r.NextHops {
			peer, ok := byBlock[r.Prefix]
			if !ok {
				peer = byGateway[hop.Addr]
			}
			if hop.Device == t.Device() {
				moved[peer] = true
			} else if want.Via(r.Prefix, model.NextHop{Addr: peer}).Device == t.Device() {
				unmoved[peer] = true
			}
		}
	}
	for peer := range moved {
		delete(unmoved, peer)
	}
	return unmoved
}

// KernelRoutes reads the main table's routes of one protocol number, for Config.KernelRoutes. A next hop has a Device only
// if that is a tunnel.
func KernelRoutes(protocol int) ([]model.Route, error) {
	devices := map[int]string{}
	for t := range model.Tunnel(model.Tunnels) {
		if l, err := netlink.LinkByName(t.Device()); err == nil {
			devices[l.Attrs().Index] = t.Device()
		}
	}
	nextHop := func(gateway []byte, index int) model.NextHop {
		addr, _ := netip.AddrFromSlice(gateway)
		return model.NextHop{Addr: addr.Unmap(), Device: devices[index]}
	}
	filter := &netlink.Route{Protocol: netlink.RouteProtocol(protocol), Table: unix.RT_TABLE_MAIN}
	routes, err := nlmsg.RetryDump(func() (routes []model.Route, err error) {
		err = netlink.RouteListFilteredIter(netlink.FAMILY_ALL, filter, netlink.RT_FILTER_PROTOCOL|netlink.RT_FILTER_TABLE, func(r netlink.Route) bool {
			if r.Dst == nil || r.Type != unix.RTN_UNICAST {
				return true
			}
			addr, _ := netip.AddrFromSlice(r.Dst.IP)
			bits, _ := r.Dst.Mask.Size()
			route := model.Route{Prefix: netip.PrefixFrom(addr.Unmap(), bits)}
			for _, hop := range r.MultiPath {
				route.NextHops = append(route.NextHops, nextHop(hop.Gw, hop.LinkIndex))
			}
			if len(r.MultiPath) == 0 {
				route.NextHops = []model.NextHop{nextHop(r.Gw, r.LinkIndex)}
			}
			routes = append(routes, route)
			return true
		})
		return routes, err
	})
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	return routes, nil
}
