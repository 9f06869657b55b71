package host

import (
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// These requests read single objects, because a dump would grow with the cluster (I8). All callers treat an error like
// a missing object.

// request returns the bodies of the response to a request that package netlink does not offer.
func request(typ, flags int, parts ...nl.NetlinkRequestData) [][]byte {
	r := nl.NewNetlinkRequest(typ, flags)
	r.Data = parts
	bodies, _ := r.Execute(unix.NETLINK_ROUTE, 0)
	return bodies
}

// readLink returns nil for a missing link. Package netlink would also query all virtual functions of the NIC.
func readLink(index int, attributes ...nl.NetlinkRequestData) (link netlink.Link) {
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(index)
	for _, body := range request(unix.RTM_GETLINK, unix.NLM_F_ACK, slices.Insert(attributes, 0, nl.NetlinkRequestData(header))...) {
		link, _ = netlink.LinkDeserialize(nil, body)
	}
	return link
}

// parent returns the device below a VLAN or a similar link, or nil.
func parent(link netlink.Link) netlink.Link {
	elsewhere := link.Attrs().NetNsID >= 0
	if elsewhere || !slices.Contains([]string{"vlan", "macvlan", "ipvlan"}, link.Type()) {
		return nil
	}
	return readLink(link.Attrs().ParentIndex)
}

// isMaster reports whether a link can spread its flows over several cables.
func isMaster(link netlink.Link) bool {
	return slices.Contains([]string{"bond", "team", "bridge", "openvswitch"}, link.Type())
}

// members returns the ports of a bond or bridge. The kernel filters the dump.
func members(link netlink.Link) (out []netlink.Link) {
	if !isMaster(link) {
		return nil
	}
	master := nl.NewRtAttr(unix.IFLA_MASTER, nl.Uint32Attr(uint32(link.Attrs().Index)))
	for _, body := range request(unix.RTM_GETLINK, unix.NLM_F_DUMP, nl.NewIfInfomsg(unix.AF_UNSPEC), master) {
		if member, err := netlink.LinkDeserialize(nil, body); err == nil {
			out = append(out, member)
		}
	}
	return out
}

// nextHop is a link with a gateway. The gateway is zero for a destination on the link.
type nextHop struct {
	link    int
	gateway netip.Addr
}

func newNextHop(link int, gateway net.IP, via netlink.Destination) nextHop {
	if other, ok := via.(*netlink.Via); ok { // an IPv6 gateway of an IPv4 route
		gateway = other.Addr
	}
	addr, _ := netip.AddrFromSlice(gateway)
	return nextHop{link, addr}
}

func lookUp(to netip.Addr, options netlink.RouteGetOptions) netlink.Route {
	routes, _ := netlink.RouteGetWithOptions(to.AsSlice(), &options)
	return append(routes, netlink.Route{})[0]
}

// nextHops returns all live next hops of the route to an address, and the route's MTU or 0.
func nextHops(to netip.Addr) (out []nextHop, mtu int) {
	route := lookUp(to, netlink.RouteGetOptions{FIBMatch: true})
	if route.Type != unix.RTN_UNICAST {
		return nil, 0
	}
	if len(route.MultiPath) == 0 {
		out = append(out, newNextHop(route.LinkIndex, route.Gw, route.Via))
	}
	for _, hop := range route.MultiPath {
		if hop.Flags&unix.RTNH_F_DEAD == 0 {
			out = append(out, newNextHop(hop.LinkIndex, hop.Gw, hop.Via))
		}
	}
	return out, route.MTU
}

// neighbour returns the MAC address of a neighbour, or zeros. A packet socket does not use the neighbour table, so this
// also starts the resolution of a missing or stale entry.
func neighbour(hop nextHop) (mac [6]byte) {
	addr := hop.gateway.AsSlice()
	header := netlink.Ndmsg{Family: uint8(nl.GetIPFamily(addr)), Index: uint32(hop.link)}
	resolve := true
	for _, body := range request(unix.RTM_GETNEIGH, unix.NLM_F_ACK, &header, nl.NewRtAttr(unix.NDA_DST, addr)) {
		if n, err := netlink.NeighDeserialize(body); err == nil {
			copy(mac[:], n.HardwareAddr)
			foreign := n.Flags&unix.NTF_EXT_LEARNED != 0 || n.FlagsExt != 0 // an update would clear these flags
			resolve = !foreign && n.State&^(unix.NUD_STALE|unix.NUD_FAILED) == 0
		}
	}
	if resolve {
		header.Flags = unix.NTF_USE
		request(unix.RTM_NEWNEIGH, unix.NLM_F_ACK|unix.NLM_F_CREATE, &header, nl.NewRtAttr(unix.NDA_DST, addr))
	}
	return mac
}
