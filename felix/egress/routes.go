package egress

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/tunnel/external"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// routeSocket reads and writes the routes of one family.
type routeSocket struct {
	*nlmsg.Socket
	family family
	links  links
}

// request sends a message about the table of a slot, and calls each for the routes in the reply.
func (s *routeSocket) request(typ, flags uint16, header unix.RtMsg, n slot, attrs func(*nlmsg.Encoder), each func([]byte)) error {
	header.Family = uint8(s.family.number())
	return external.RouteRequest(s.Socket, external.RouteMessage{Type: typ, Flags: flags, Header: header, Table: n.table()}, attrs, each)
}

// list returns the routes in the tables of all slots.
func (s *routeSocket) list() (out []object, err error) {
	for n := range slotReturn + 1 {
		routes, err := nlmsg.RetryDump(func() (routes []object, err error) {
			err = s.request(unix.RTM_GETROUTE, unix.NLM_F_DUMP, unix.RtMsg{}, n, func(*nlmsg.Encoder) {}, func(b []byte) {
				if r, ok := s.parse(b, n); ok {
					routes = append(routes, r)
				}
			})
			return routes, err
		})
		if err != nil && !errors.Is(err, unix.ENOENT) { // the table does not exist
			return nil, fmt.Errorf("list the routes of table %d: %w", n.table(), err)
		}
		out = append(out, routes...)
	}
	return out, nil
}

// parse returns false for a route of another family or table, as a kernel without IPv6 sends them.
func (s *routeSocket) parse(b []byte, n slot) (r route, ok bool) {
	r = route{slot: n, to: s.family.everything()}
	header := nl.DeserializeRtMsg(b)
	for typ, v := range nlmsg.Attributes(b[unix.SizeofRtMsg:]) {
		addr, _ := netip.AddrFromSlice(v)
		switch typ {
		case unix.RTA_TABLE:
			ok = int(binary.NativeEndian.Uint32(v)) == n.table() && int(header.Family) == s.family.number()
		case unix.RTA_DST:
			r.to = netip.PrefixFrom(addr, int(header.Dst_len))
		case unix.RTA_GATEWAY:
			r.gateway = addr
		case unix.RTA_OIF:
			r.device = s.links.name(int(binary.NativeEndian.Uint32(v)))
		case unix.RTA_ENCAP:
			outer := external.ParseOuter(v)
			r.local, r.remote, r.vni = outer.Local, outer.Remote, outer.VNI
		}
	}
	if r.blackhole = header.Type == unix.RTN_BLACKHOLE; header.Type != unix.RTN_THROW && !r.blackhole && r.device == "" {
		r.device = "another device"
	}
	return r, ok
}

func (s *routeSocket) replace(r route) error {
	header := unix.RtMsg{Dst_len: uint8(r.to.Bits()), Type: unix.RTN_THROW}
	if r.device != "" {
		header.Type, header.Flags = unix.RTN_UNICAST, pick[uint32](s.family, unix.RTNH_F_ONLINK, 0)
	} else if r.blackhole {
		header.Type = unix.RTN_BLACKHOLE
	}
	err := s.request(unix.RTM_NEWROUTE, unix.NLM_F_ACK|unix.NLM_F_CREATE|unix.NLM_F_REPLACE, header, r.slot, func(e *nlmsg.Encoder) {
		e.Bytes(unix.RTA_DST, r.to.Addr().AsSlice()...)
		if r.device != "" {
			e.Uint32(unix.RTA_OIF, uint32(s.links.index[r.device]))
			e.Bytes(unix.RTA_GATEWAY, r.gateway.AsSlice()...)
		}
		if r.remote.IsValid() {
			external.Outer{Local: r.local, Remote: r.remote, VNI: r.vni}.Encode(e)
		}
	}, nil)
	if r.remote.IsValid() && errors.Is(err, unix.EOPNOTSUPP) {
		err = fmt.Errorf("the kernel lacks CONFIG_LWTUNNEL: %w", err)
	}
	if err != nil {
		return fmt.Errorf("add the route to %s in table %d: %w", r.to, r.slot.table(), err)
	}
	return nil
}

func (s *routeSocket) remove(r route) error {
	header := unix.RtMsg{Dst_len: uint8(r.to.Bits()), Scope: unix.RT_SCOPE_NOWHERE} // matches any scope
	destination := func(e *nlmsg.Encoder) { e.Bytes(unix.RTA_DST, r.to.Addr().AsSlice()...) }
	if err := s.request(unix.RTM_DELROUTE, unix.NLM_F_ACK, header, r.slot, destination, nil); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("remove the route to %s from table %d: %w", r.to, r.slot.table(), err)
	}
	return nil
}
