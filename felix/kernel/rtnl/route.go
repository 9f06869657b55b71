package rtnl

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/numbers"
)

// Routes returns the routes of a scope.
func (c *Conn) Routes(s Scope) (out []Object, err error) {
	header := unix.RtMsg{Family: addressFamily(s.IPv6)}
	for table := s.FirstTable; table <= s.LastTable; table++ {
		routes, err := nlmsg.RetryDump(func() (routes []Object, err error) {
			err = c.request(unix.RTM_GETROUTE, unix.NLM_F_DUMP, header, table, func(*nlmsg.Encoder) {}, func(m nlmsg.Message) {
				// A kernel without IPv6 replies with the routes of other families.
				if r := c.parseRoute(m.Body); r.Table == table && m.Body[0] == header.Family {
					routes = append(routes, r)
				}
			})
			return routes, err
		})
		if err != nil && !errors.Is(err, unix.ENOENT) { // the table does not exist
			return nil, fmt.Errorf("list the routes of table %d: %w", table, err)
		}
		out = append(out, routes...)
	}
	return out, nil
}

// request sends a message about Causeway's routes in one table.
func (c *Conn) request(typ, flags uint16, header unix.RtMsg, table int, attrs func(*nlmsg.Encoder), each func(nlmsg.Message)) error {
	var e nlmsg.Encoder
	at := e.Begin(typ, flags, 0)
	e.Buf = append(e.Buf, header.Family, header.Dst_len, 0, 0, unix.RT_TABLE_UNSPEC, numbers.RouteProtocol, header.Scope, header.Type)
	e.Buf = binary.NativeEndian.AppendUint32(e.Buf, header.Flags)
	e.Uint32(unix.RTA_TABLE, uint32(table))
	attrs(&e)
	e.End(at)
	return c.socket.Request(e.Buf, each)
}

func (c *Conn) parseRoute(b []byte) Route {
	header := nl.DeserializeRtMsg(b)
	r := Route{Type: RouteType(header.Type), Link: OtherLink}
	to := netip.IPv4Unspecified()
	if header.Family == unix.AF_INET6 {
		to = netip.IPv6Unspecified()
	}
	for typ, v := range nlmsg.Attributes(b[unix.SizeofRtMsg:]) {
		switch typ {
		case unix.RTA_TABLE:
			r.Table = number(v)
		case unix.RTA_PRIORITY:
			r.Metric = number(v)
		case unix.RTA_DST:
			to, _ = netip.AddrFromSlice(v)
		case unix.RTA_GATEWAY:
			r.Gateway, _ = netip.AddrFromSlice(v)
		case unix.RTA_OIF:
			r.Link = c.linkName(number(v))
		case unix.RTA_ENCAP:
			r.Outer = parseOuter(v)
		case unix.RTA_METRICS:
			for metric, value := range nlmsg.Attributes(v) {
				if metric == unix.RTAX_MTU {
					r.MTU = number(value)
				}
			}
		}
	}
	r.To = netip.PrefixFrom(to, int(header.Dst_len))
	if r.Type != Unicast { // IPv6 reports the loopback device
		r.Link = ""
	}
	return r
}

func number(b []byte) int { return int(binary.NativeEndian.Uint32(b)) }

func (r Route) header() unix.RtMsg {
	return unix.RtMsg{Family: addressFamily(r.To.Addr().Is6()), Dst_len: uint8(r.To.Bits())}
}

func (r Route) encodeKey(e *nlmsg.Encoder) {
	e.Bytes(unix.RTA_DST, r.To.Addr().AsSlice()...)
	e.Uint32(unix.RTA_PRIORITY, uint32(r.Metric))
}

func (r Route) add(c *Conn) error {
	header, index := r.header(), c.Links[r.Link]
	header.Type = uint8(r.Type)
	switch {
	case r.Type != Unicast:
	case index == 0:
		return errNoLink
	case !r.Gateway.IsValid():
		header.Scope = unix.RT_SCOPE_LINK
	case r.Gateway.Is4():
		header.Flags = unix.RTNH_F_ONLINK
	}
	err := c.request(unix.RTM_NEWROUTE, unix.NLM_F_ACK|unix.NLM_F_CREATE|unix.NLM_F_REPLACE, header, r.Table, func(e *nlmsg.Encoder) {
		r.encodeKey(e)
		if index != 0 {
			e.Uint32(unix.RTA_OIF, uint32(index))
		}
		if r.Gateway.IsValid() {
			e.Bytes(unix.RTA_GATEWAY, r.Gateway.AsSlice()...)
		}
		if r.Outer.IsValid() {
			r.Outer.encode(e)
		}
		if r.MTU != 0 {
			metrics := e.BeginAttr(unix.RTA_METRICS | nlmsg.Nested)
			e.Uint32(unix.RTAX_MTU, uint32(r.MTU))
			e.Uint32(unix.RTAX_LOCK, 1<<unix.RTAX_MTU)
			e.EndAttr(metrics)
		}
	}, nil)
	if r.Outer.IsValid() && errors.Is(err, unix.EOPNOTSUPP) {
		return fmt.Errorf("the kernel lacks CONFIG_LWTUNNEL: %w", err)
	}
	return err
}

func (r Route) remove(c *Conn) error {
	header := r.header()
	header.Scope = unix.RT_SCOPE_NOWHERE // matches any scope
	return c.request(unix.RTM_DELROUTE, unix.NLM_F_ACK, header, r.Table, r.encodeKey, nil)
}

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

// parseOuter parses the attribute RTA_ENCAP.
func parseOuter(attrs []byte) (out Outer) {
	for typ, v := range nlmsg.Attributes(attrs) {
		switch addr, _ := netip.AddrFromSlice(v); {
		case typ == attrOuterID && len(v) == 8:
			out.VNI = int(binary.BigEndian.Uint64(v))
		case typ == attrOuterDst:
			out.Remote = addr
		case typ == attrOuterSrc:
			out.Local = addr
		}
	}
	return out
}

// encode appends the attributes RTA_ENCAP_TYPE and RTA_ENCAP.
func (o Outer) encode(e *nlmsg.Encoder) {
	typ := uint16(unix.LWTUNNEL_ENCAP_IP)
	if o.Remote.Is6() {
		typ = unix.LWTUNNEL_ENCAP_IP6
	}
	e.Bytes(unix.RTA_ENCAP_TYPE, binary.NativeEndian.AppendUint16(nil, typ)...)
	outer := e.BeginAttr(unix.RTA_ENCAP | nlmsg.Nested)
	e.Bytes(attrOuterID, binary.BigEndian.AppendUint64(nil, uint64(o.VNI))...)
	e.Bytes(attrOuterDst, o.Remote.AsSlice()...)
	e.Bytes(attrOuterSrc, o.Local.AsSlice()...)
	e.Bytes(attrOuterTTL, outerTTL)
	e.Big16(attrOuterFlags, outerChecksum)
	e.EndAttr(outer)
}
