package route

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// The byte layout of rtnetlink(7): netlink header, struct rtmsg, attributes.
const (
	rtHeader  = unix.SizeofRtMsg
	tableMain = unix.RT_TABLE_MAIN
)

var ne = binary.NativeEndian

// encoder appends netlink messages.
type encoder struct{ nlmsg.Encoder }

func (e *encoder) addr(a netip.Addr) {
	if a.Is4() {
		b := a.As4()
		e.Buf = append(e.Buf, b[:]...)
	} else {
		b := a.As16()
		e.Buf = append(e.Buf, b[:]...)
	}
}

func family(a netip.Addr) uint8 {
	if a.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// gateway writes RTA_GATEWAY, or RTA_VIA for an IPv4 prefix behind an IPv6 next hop
// (RFC 8950).
func (e *encoder) gateway(prefix netip.Prefix, gw netip.Addr) {
	if !gw.IsValid() {
		return
	}
	if family(gw) == family(prefix.Addr()) {
		at := e.BeginAttr(unix.RTA_GATEWAY)
		e.addr(gw)
		e.EndAttr(at)
		return
	}
	at := e.BeginAttr(unix.RTA_VIA)
	e.Buf = ne.AppendUint16(e.Buf, uint16(family(gw)))
	e.addr(gw)
	e.EndAttr(at)
}

var errFamily = errors.New("an IPv6 prefix cannot have an IPv4 next hop")

// route writes one op as RTM_NEWROUTE or RTM_DELROUTE.
func (e *encoder) route(o *op, proto uint8, seq uint32) error {
	if o.prefix.Addr().Is6() {
		for _, h := range o.hops {
			if h.gw.Is4() {
				return errFamily
			}
		}
	}
	typ, flags := uint16(unix.RTM_NEWROUTE), uint16(0)
	switch o.verb {
	case opAdd:
		flags |= unix.NLM_F_CREATE | unix.NLM_F_EXCL
	case opReplace:
		flags |= unix.NLM_F_CREATE | unix.NLM_F_REPLACE
	case opDelete:
		typ = unix.RTM_DELROUTE
	}
	scope := uint8(unix.RT_SCOPE_UNIVERSE)
	switch {
	case o.verb == opDelete:
		scope = unix.RT_SCOPE_NOWHERE
	case o.typ == typeUnicast && len(o.hops) > 0 && !o.hops[0].gw.IsValid() && o.prefix.Addr().Is4():
		scope = unix.RT_SCOPE_LINK
	}
	var rtFlags uint32
	if len(o.hops) == 1 && o.hops[0].onlink {
		rtFlags = unix.RTNH_F_ONLINK
	}
	at := e.Begin(typ, flags, seq)
	e.Buf = append(e.Buf, family(o.prefix.Addr()), uint8(o.prefix.Bits()), 0, o.tos, tableMain, proto, scope, o.typ)
	e.Buf = ne.AppendUint32(e.Buf, rtFlags)
	dst := e.BeginAttr(unix.RTA_DST)
	e.addr(o.prefix.Addr())
	e.EndAttr(dst)
	e.Uint32(unix.RTA_PRIORITY, o.metric)
	if o.src.IsValid() {
		src := e.BeginAttr(unix.RTA_PREFSRC)
		e.addr(o.src)
		e.EndAttr(src)
	}
	switch len(o.hops) {
	case 0:
	case 1:
		e.gateway(o.prefix, o.hops[0].gw)
		e.Uint32(unix.RTA_OIF, uint32(o.hops[0].dev))
	default:
		multi := e.BeginAttr(unix.RTA_MULTIPATH)
		for _, h := range o.hops {
			nh := len(e.Buf)
			e.Buf = ne.AppendUint16(e.Buf, 0)
			e.Buf = append(e.Buf, bit(h.onlink)*unix.RTNH_F_ONLINK, h.weight)
			e.Buf = ne.AppendUint32(e.Buf, uint32(h.dev))
			e.gateway(o.prefix, h.gw)
			ne.PutUint16(e.Buf[nh:], uint16(len(e.Buf)-nh))
		}
		e.EndAttr(multi)
	}
	e.End(at)
	return nil
}

func toAddr(b []byte) netip.Addr {
	a, _ := netip.AddrFromSlice(b)
	return a
}

func toVia(b []byte) netip.Addr {
	if len(b) < 2 {
		return netip.Addr{}
	}
	return toAddr(b[2:])
}

func toU32(b []byte) uint32 {
	if len(b) < 4 {
		return 0
	}
	return ne.Uint32(b)
}

// parse makes an event of a message's body. It reports false for what does not concern
// the package: other tables, cached routes, bridge ports. ev.route.hops is reused.
func (ev *event) parse(typ, flags uint16, b []byte) bool {
	switch typ {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK:
		return ev.parseLink(typ == unix.RTM_NEWLINK, b)
	case unix.RTM_NEWADDR, unix.RTM_DELADDR:
		ev.kind = addrSet
		if typ == unix.RTM_DELADDR {
			ev.kind = addrGone
			return len(b) > 0 && b[0] == unix.AF_INET // IPv6 tells of every route
		}
		return true
	case unix.RTM_NEWROUTE, unix.RTM_DELROUTE:
		ev.kind = routeSet
		if typ == unix.RTM_DELROUTE {
			ev.kind = routeGone
		}
		ev.replace = typ == unix.RTM_NEWROUTE && flags&unix.NLM_F_REPLACE != 0
		ev.last = flags&unix.NLM_F_APPEND != 0
		return ev.parseRoute(b)
	}
	return false
}

func (ev *event) parseLink(set bool, b []byte) bool {
	// struct ifinfomsg. With family AF_BRIDGE a message tells of a bridge's port only.
	if len(b) < unix.SizeofIfInfomsg || b[0] != unix.AF_UNSPEC {
		return false
	}
	flags := ne.Uint32(b[8:])
	up := flags&unix.IFF_UP != 0
	ev.kind, ev.link = linkGone, link{index: int32(ne.Uint32(b[4:])), up: up, running: up && flags&unix.IFF_RUNNING != 0}
	if set {
		ev.kind = linkSet
	}
	for typ, data := range nlmsg.Attributes(b[unix.SizeofIfInfomsg:]) {
		if typ == unix.IFLA_IFNAME {
			ev.link.name = unix.ByteSliceToString(data)
		}
	}
	return true
}

func (ev *event) parseRoute(b []byte) bool {
	if len(b) < rtHeader {
		return false
	}
	fam, bits, tos, table, flags := b[0], int(b[1]), b[3], uint32(b[4]), ne.Uint32(b[8:])
	r := &ev.route
	*r = fibRoute{tos: tos, proto: b[5], typ: b[7], hops: r.hops[:0]}
	if flags&unix.RTM_F_CLONED != 0 || b[2] != 0 { // cached, or by source too
		return false
	}
	dst := netip.IPv6Unspecified()
	if fam == unix.AF_INET {
		dst = netip.IPv4Unspecified()
	} else if fam != unix.AF_INET6 {
		return false
	}
	single := hop{onlink: flags&unix.RTNH_F_ONLINK != 0}
	for typ, data := range nlmsg.Attributes(b[rtHeader:]) {
		switch typ {
		case unix.RTA_DST:
			dst = toAddr(data)
		case unix.RTA_TABLE:
			table = toU32(data)
		case unix.RTA_PRIORITY:
			r.metric = toU32(data)
		case unix.RTA_OIF:
			single.dev = int32(toU32(data))
		case unix.RTA_GATEWAY:
			single.gw = toAddr(data)
		case unix.RTA_VIA:
			single.gw = toVia(data)
		case unix.RTA_MULTIPATH:
			r.hops = appendNextHops(r.hops, data, &r.odd)
		case unix.RTA_PREFSRC:
			r.src = toAddr(data)
		case unix.RTA_PREF:
			r.odd = r.odd || len(data) == 1 && data[0] != 0
		case unix.RTA_CACHEINFO:
		default:
			r.odd = true
		}
	}
	r.local = table == unix.RT_TABLE_LOCAL
	if table != tableMain && !(r.local && r.typ == typeLocal) || !dst.IsValid() || bits > dst.BitLen() {
		return false
	}
	r.prefix = netip.PrefixFrom(dst, bits)
	switch {
	case r.typ != typeUnicast && r.typ != typeLocal:
		r.hops = r.hops[:0] // IPv6 names lo there
	case len(r.hops) == 0 && single.dev != 0:
		r.hops = append(r.hops, single)
	}
	r.hops = normalHops(r.hops)
	return true
}

// appendNextHops reads RTA_MULTIPATH: struct rtnexthop each, with attributes.
func appendNextHops(hops []hop, b []byte, odd *bool) []hop {
	for len(b) >= unix.SizeofRtNexthop {
		n := int(ne.Uint16(b))
		if n < unix.SizeofRtNexthop || n > len(b) {
			break
		}
		h := hop{onlink: b[2]&unix.RTNH_F_ONLINK != 0, weight: b[3], dev: int32(ne.Uint32(b[4:]))}
		for typ, data := range nlmsg.Attributes(b[unix.SizeofRtNexthop:n]) {
			switch typ {
			case unix.RTA_GATEWAY:
				h.gw = toAddr(data)
			case unix.RTA_VIA:
				h.gw = toVia(data)
			default:
				*odd = true
			}
		}
		hops = append(hops, h)
		b = b[min((n+3)&^3, len(b)):]
	}
	return hops
}

// kernelError is an errno with the kernel's own words (NETLINK_EXT_ACK), if it gave any.
type kernelError struct {
	errno syscall.Errno
	text  string
}

func (e *kernelError) Error() string {
	if e.text == "" {
		return e.errno.Error()
	}
	return fmt.Sprintf("%s (%s)", e.text, e.errno.Error())
}

func (e *kernelError) Unwrap() error { return e.errno }

// parseError reads the body of an NLMSG_ERROR message; nil means an acknowledgement.
func parseError(flags uint16, b []byte) error {
	if len(b) < 4 {
		return errors.New("netlink: short error message")
	}
	code := int32(ne.Uint32(b))
	if code == 0 {
		return nil
	}
	e := &kernelError{errno: syscall.Errno(-code)}
	if skip := 4 + nlmsg.HeaderLen; flags&unix.NLM_F_ACK_TLVS != 0 && len(b) >= skip {
		if flags&unix.NLM_F_CAPPED == 0 { // the request stands before the attributes
			skip = min(4+(int(ne.Uint32(b[4:]))+3)&^3, len(b))
		}
		for typ, data := range nlmsg.Attributes(b[skip:]) {
			if typ == unix.NLMSGERR_ATTR_MSG {
				e.text = unix.ByteSliceToString(data)
			}
		}
	}
	return e
}
