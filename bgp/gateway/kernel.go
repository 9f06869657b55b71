package gateway

import (
	"cmp"
	"encoding/binary"
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
)

// From linux/rtnetlink.h and linux/nexthop.h.
const (
	rtaNexthopID       = 30
	sizeofNhmsg        = 8
	sizeofNexthopGroup = 8
)

var native = binary.NativeEndian

// route is a default route. Package netlink does not parse it, because that has no nexthop objects and would allocate
// for each route of a full BGP table.
type route struct {
	v6       bool
	protocol uint8
	metric   uint32
	hops     []hop
	object   uint32 // the ID of its nexthop object, or 0
}

type hop struct {
	addr  netip.Addr
	index int
}

// read returns the default gateways, of other programs' routes and of those with Causeway's protocol.
func read(node nodeAddrs, protocol uint8) (configured, learned []bgp.Gateway, err error) {
	routes, err := nlmsg.RetryDump(defaultRoutes)
	if err != nil {
		return nil, nil, err
	}
	for _, r := range routes {
		own := cmp.Or(node.v4, node.v6)
		if r.v6 {
			own = cmp.Or(node.v6, node.v4)
		}
		for _, h := range r.hops {
			g := bgp.Gateway{IPv6: r.v6, Addr: h.addr, Metric: r.metric}
			g.Link, g.NodeLink, err = readLink(h.index, own)
			if err != nil {
				return nil, nil, err
			}
			if g.Addr.IsLinkLocalUnicast() {
				g.Addr = g.Addr.WithZone(g.Link) // no effect on IPv4
			}
			switch {
			case nodeaddr.Ours(g.Link):
			case r.protocol == protocol:
				learned = append(learned, g)
			default:
				configured = append(configured, g)
			}
		}
	}
	return configured, learned, nil
}

// readLink returns the name of a link, and whether it has the address.
func readLink(index int, addr netip.Addr) (name string, hasAddr bool, err error) {
	link, err := netlink.LinkByIndex(index)
	if err != nil {
		return "", false, err
	}
	addrs, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(link, netlink.FAMILY_ALL) })
	hasAddr = slices.ContainsFunc(addrs, func(a netlink.Addr) bool { return a.IP.Equal(addr.AsSlice()) })
	return link.Attrs().Name, hasAddr, err
}

// diverted reports whether the kernel routes a gateway's address through another link. It is false without a route.
func diverted(g bgp.Gateway) bool {
	if g.Addr.Zone() != "" {
		return false
	}
	routes, err := netlink.RouteGet(g.Addr.AsSlice())
	if err != nil || len(routes) == 0 {
		return false
	}
	link, err := netlink.LinkByIndex(routes[0].LinkIndex)
	return err == nil && link.Attrs().Name != g.Link
}

// defaultRoutes reads the unicast default routes of the main table.
func defaultRoutes() (routes []route, err error) {
	socket, err := nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Send: 4 << 10, Receive: 1 << 20, Read: 64 << 10})
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	err = dump(socket, unix.RTM_GETROUTE, unix.SizeofRtMsg, func(body []byte) {
		if r, ok := parseRoute(body); ok {
			routes = append(routes, r)
		}
	})
	for i, r := range routes {
		// With net.ipv4.nexthop_compat_mode=0, a route has only the ID of its nexthop object.
		if err == nil && r.object != 0 && len(r.hops) == 0 {
			routes[i].hops, err = readObject(socket, r.object)
		}
	}
	return routes, err
}

// dump calls each for the objects of all families. header is the length of their fixed header.
func dump(socket *nlmsg.Socket, typ uint16, header int, each func(body []byte)) error {
	var request nlmsg.Encoder
	at := request.Begin(typ, unix.NLM_F_REQUEST|unix.NLM_F_DUMP, 1)
	request.Buf = append(request.Buf, make([]byte, header)...)
	request.End(at)
	return socket.Request(request.Buf, func(m nlmsg.Message) { each(m.Body) })
}

// parseRoute parses a struct rtmsg with its attributes. ok is false unless that is a default route for all packets.
func parseRoute(body []byte) (r route, ok bool) {
	family, dstLen, srcLen, tos := body[0], body[1], body[2], body[3]
	table, protocol, typ, flags := body[4], body[5], body[7], native.Uint32(body[8:])
	isIP := family == unix.AF_INET || family == unix.AF_INET6
	isDefault := dstLen == 0 && srcLen == 0 && tos == 0
	if !isIP || !isDefault || table != unix.RT_TABLE_MAIN || typ != unix.RTN_UNICAST {
		return r, false
	}
	r = route{v6: family == unix.AF_INET6, protocol: protocol}
	attributes := body[unix.SizeofRtMsg:]
	for attribute, v := range nlmsg.Attributes(attributes) {
		switch attribute {
		case unix.RTA_PRIORITY:
			r.metric = native.Uint32(v)
		case rtaNexthopID:
			r.object = native.Uint32(v)
		case unix.RTA_OIF:
			r.addHop(native.Uint32(v), uint8(flags), attributes)
		case unix.RTA_MULTIPATH:
			for len(v) >= unix.SizeofRtNexthop {
				size := native.Uint16(v) // struct rtnexthop: length, flags, weight, link
				r.addHop(native.Uint32(v[4:]), v[2], v[unix.SizeofRtNexthop:size])
				v = v[size:]
			}
		}
	}
	return r, true
}

// addHop adds a next hop, if it has a gateway and the kernel uses it.
func (r *route) addHop(index uint32, flags uint8, attributes []byte) {
	h := hop{index: int(index)}
	for attribute, v := range nlmsg.Attributes(attributes) {
		switch attribute {
		case unix.RTA_GATEWAY:
			h.addr, _ = netip.AddrFromSlice(v)
		case unix.RTA_VIA:
			h.addr, _ = netip.AddrFromSlice(v[2:]) // after the family
		}
	}
	if h.addr.IsValid() && flags&unix.RTNH_F_DEAD == 0 {
		r.hops = append(r.hops, h)
	}
}

// readObject returns the gateway of a nexthop object, or those of a group's members.
func readObject(socket *nlmsg.Socket, id uint32) (hops []hop, err error) {
	objects := map[uint32]hop{}
	members := []uint32{id}
	err = dump(socket, unix.RTM_GETNEXTHOP, sizeofNhmsg, func(body []byte) {
		attributes := maps.Collect(nlmsg.Attributes(body[sizeofNhmsg:]))
		object := native.Uint32(attributes[unix.NHA_ID])
		addr, hasGateway := netip.AddrFromSlice(attributes[unix.NHA_GATEWAY])
		if index := attributes[unix.NHA_OIF]; hasGateway && index != nil {
			objects[object] = hop{addr, int(native.Uint32(index))}
		}
		if object == id {
			for member := range slices.Chunk(attributes[unix.NHA_GROUP], sizeofNexthopGroup) {
				members = append(members, native.Uint32(member))
			}
		}
	})
	for _, member := range members {
		if h, ok := objects[member]; ok {
			hops = append(hops, h)
		}
	}
	return hops, err
}
