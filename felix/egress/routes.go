package egress

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	fib "github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// The attributes of a route's outer header, which the netlink library lacks. Both families have the same numbers
// (LWTUNNEL_IP_* and LWTUNNEL_IP6_* in linux/lwtunnel.h).
const (
	attrOuterID    = 1
	attrOuterDst   = 2
	attrOuterSrc   = 3
	attrOuterTTL   = 4
	attrOuterFlags = 6

	outerChecksum = 0x01 // TUNNEL_CSUM; IPv6 requires it, and GRO needs it
	outerTTL      = 64
)

// routeSocket reads and writes the routes of one family.
type routeSocket struct {
	*nlmsg.Socket
	family family
	links  links
}

// openRoutes opens the socket of a routeSocket. With strict checking the kernel filters a dump by table.
func openRoutes() (*nlmsg.Socket, error) {
	return nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Send: 1 << 16, Receive: 1 << 20, Read: 1 << 16, Options: []int{unix.NETLINK_GET_STRICT_CHK}})
}

// request sends a message about the table of a slot, and calls each for the routes in the reply.
func (s *routeSocket) request(typ, flags uint16, header unix.RtMsg, n slot, attrs func(*nlmsg.Encoder), each func([]byte)) error {
	var e nlmsg.Encoder
	at := e.Begin(typ, flags, 0)
	e.Buf = append(e.Buf, byte(s.family.number()), header.Dst_len, 0, 0, unix.RT_TABLE_UNSPEC, fib.DefaultProtocol, header.Scope, header.Type)
	e.Buf = binary.NativeEndian.AppendUint32(e.Buf, header.Flags)
	e.Uint32(unix.RTA_TABLE, uint32(n.table()))
	attrs(&e)
	e.End(at)
	return s.Request(e.Buf, func(m nlmsg.Message) { each(m.Body) })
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
			r.parseOuter(v)
		}
	}
	if r.blackhole = header.Type == unix.RTN_BLACKHOLE; header.Type != unix.RTN_THROW && !r.blackhole && r.device == "" {
		r.device = "another device"
	}
	return r, ok
}

func (r *route) parseOuter(attrs []byte) {
	for typ, v := range nlmsg.Attributes(attrs) {
		switch addr, _ := netip.AddrFromSlice(v); {
		case typ == attrOuterID && len(v) == 8:
			r.vni = int(binary.BigEndian.Uint64(v))
		case typ == attrOuterDst:
			r.remote = addr
		case typ == attrOuterSrc:
			r.local = addr
		}
	}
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
			e.Bytes(unix.RTA_ENCAP_TYPE, binary.NativeEndian.AppendUint16(nil, pick[uint16](s.family, unix.LWTUNNEL_ENCAP_IP, unix.LWTUNNEL_ENCAP_IP6))...)
			outer := e.BeginAttr(unix.RTA_ENCAP | nlmsg.Nested)
			e.Bytes(attrOuterID, binary.BigEndian.AppendUint64(nil, uint64(r.vni))...)
			e.Bytes(attrOuterDst, r.remote.AsSlice()...)
			e.Bytes(attrOuterSrc, r.local.AsSlice()...)
			e.Bytes(attrOuterTTL, outerTTL)
			e.Big16(attrOuterFlags, outerChecksum)
			e.EndAttr(outer)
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
