package host

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// These requests read single objects through one socket. A dump would grow with the cluster (I8), and package netlink
// allocates 64 KiB for each request.

var native = binary.NativeEndian

// request sends a header with an optional attribute, and calls each for the bodies of the response. All callers treat
// an error like a missing object.
func (h *Host) request(typ, flags uint16, header []byte, attr uint16, value []byte, each func(body []byte)) {
	var e nlmsg.Encoder
	at := e.Begin(typ, flags, 0)
	e.Buf = append(e.Buf, header...)
	if value != nil {
		e.Bytes(attr, value...)
	}
	e.End(at)
	_ = h.route.Request(e.Buf, func(m nlmsg.Message) {
		if len(m.Body) >= len(header) {
			each(m.Body)
		}
	})
}

func family(a netip.Addr) uint8 {
	if a.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// link returns the link with an index, or with a name if the index is 0. It returns nil for a missing link.
func (h *Host) link(index int, name string) (link netlink.Link) {
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(index)
	var value []byte
	if index == 0 {
		value = nl.ZeroTerminated(name)
	}
	h.request(unix.RTM_GETLINK, unix.NLM_F_ACK, header.Serialize(), unix.IFLA_IFNAME, value, func(body []byte) {
		link, _ = netlink.LinkDeserialize(nil, slices.Clone(body))
	})
	return link
}

// parent returns the device below a VLAN or a similar link, or nil.
func (h *Host) parent(link netlink.Link) netlink.Link {
	elsewhere := link.Attrs().NetNsID >= 0
	if elsewhere || !slices.Contains([]string{"vlan", "macvlan", "ipvlan"}, link.Type()) {
		return nil
	}
	return h.link(link.Attrs().ParentIndex, "")
}

// isMaster reports whether a link can spread its flows over several cables.
func isMaster(link netlink.Link) bool {
	return slices.Contains([]string{"bond", "team", "bridge", "openvswitch"}, link.Type())
}

// members returns the ports of a bond or bridge. The kernel filters the dump.
func (h *Host) members(link netlink.Link) (out []netlink.Link) {
	if !isMaster(link) {
		return nil
	}
	master := nl.Uint32Attr(uint32(link.Attrs().Index))
	h.request(unix.RTM_GETLINK, unix.NLM_F_DUMP, nl.NewIfInfomsg(unix.AF_UNSPEC).Serialize(), unix.IFLA_MASTER, master, func(body []byte) {
		if member, err := netlink.LinkDeserialize(nil, slices.Clone(body)); err == nil {
			out = append(out, member)
		}
	})
	return out
}

// nextHop is a link with a gateway. The gateway is zero for a destination on the link.
type nextHop struct {
	link    int
	gateway netip.Addr
}

// nextHops returns all live next hops of the route to an address, and the route's MTU or 0.
func (h *Host) nextHops(to netip.Addr) (out []nextHop, mtu int) {
	header := nl.RtMsg{RtMsg: unix.RtMsg{Family: family(to), Dst_len: uint8(to.BitLen()), Flags: unix.RTM_F_FIB_MATCH}}
	h.request(unix.RTM_GETROUTE, unix.NLM_F_ACK, header.Serialize(), unix.RTA_DST, to.AsSlice(), func(body []byte) {
		if nl.DeserializeRtMsg(body).Type != unix.RTN_UNICAST {
			return
		}
		attributes := body[unix.SizeofRtMsg:]
		for typ, value := range nlmsg.Attributes(attributes) {
			switch typ {
			case unix.RTA_OIF:
				out = append(out, nextHop{int(native.Uint32(value)), gatewayOf(attributes)})
			case unix.RTA_MULTIPATH:
				out = parseMultipath(value)
			case unix.RTA_METRICS:
				for metric, value := range nlmsg.Attributes(value) {
					if metric == unix.RTAX_MTU {
						mtu = int(native.Uint32(value))
					}
				}
			}
		}
	})
	return out, mtu
}

// parseMultipath parses a list of struct rtnexthop.
func parseMultipath(b []byte) (out []nextHop) {
	for len(b) >= unix.SizeofRtNexthop {
		length := min(max(int(native.Uint16(b)), unix.SizeofRtNexthop), len(b))
		if b[2]&unix.RTNH_F_DEAD == 0 {
			out = append(out, nextHop{int(native.Uint32(b[4:])), gatewayOf(b[unix.SizeofRtNexthop:length])})
		}
		b = b[length:]
	}
	return out
}

func gatewayOf(attributes []byte) (gateway netip.Addr) {
	for typ, value := range nlmsg.Attributes(attributes) {
		switch typ {
		case unix.RTA_GATEWAY:
			gateway, _ = netip.AddrFromSlice(value)
		case unix.RTA_VIA:
			gateway, _ = netip.AddrFromSlice(value[2:])
		}
	}
	return gateway
}

// neighbour returns the MAC address of a neighbour, or zeros. A packet socket does not use the neighbour table, so this
// also starts the resolution of a missing or stale entry.
func (h *Host) neighbour(link int, addr netip.Addr) (mac [6]byte) {
	header := netlink.Ndmsg{Family: family(addr), Index: uint32(link)}
	resolve := true
	h.request(unix.RTM_GETNEIGH, unix.NLM_F_ACK, header.Serialize(), unix.NDA_DST, addr.AsSlice(), func(body []byte) {
		if n, err := netlink.NeighDeserialize(body); err == nil {
			copy(mac[:], n.HardwareAddr)
			foreign := n.Flags&unix.NTF_EXT_LEARNED != 0 || n.FlagsExt != 0 // an update would clear these flags
			resolve = !foreign && n.State&^(unix.NUD_STALE|unix.NUD_FAILED) == 0
		}
	})
	if resolve {
		header.Flags = unix.NTF_USE
		h.request(unix.RTM_NEWNEIGH, unix.NLM_F_ACK|unix.NLM_F_CREATE, header.Serialize(), unix.NDA_DST, addr.AsSlice(), func([]byte) {})
	}
	return mac
}

// source returns the address from which the kernel would send to a neighbour.
func (h *Host) source(hop nextHop) (src netip.Addr) {
	header := nl.RtMsg{RtMsg: unix.RtMsg{Family: family(hop.gateway), Dst_len: uint8(hop.gateway.BitLen())}}
	request := nlmsg.Encoder{Buf: slices.Clone(header.Serialize())}
	request.Uint32(unix.RTA_OIF, uint32(hop.link))
	h.request(unix.RTM_GETROUTE, unix.NLM_F_ACK, request.Buf, unix.RTA_DST, hop.gateway.AsSlice(), func(body []byte) {
		for typ, value := range nlmsg.Attributes(body[unix.SizeofRtMsg:]) {
			if typ == unix.RTA_PREFSRC {
				src, _ = netip.AddrFromSlice(value)
			}
		}
	})
	return src
}
