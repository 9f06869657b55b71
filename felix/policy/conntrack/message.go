package conntrack

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// The byte layout of include/uapi/linux/netfilter/nfnetlink_conntrack.h: netlink header,
// struct nfgenmsg, attributes.
const (
	nfHeader  = 4 // struct nfgenmsg: family, version, res_id
	subsystem = 1 // NFNL_SUBSYS_CTNETLINK

	cmdNew    = 0 // without NLM_F_CREATE: changes what is there
	cmdGet    = 1
	cmdDelete = 2
	cmdStats  = 5

	// ctattr_type
	attrOrig     = 1
	attrReply    = 2
	attrMark     = 8
	attrID       = 12
	attrMaster   = 14
	attrZone     = 18
	attrMarkMask = 21
	attrFilter   = 25

	// ctattr_stats_global
	attrEntries = 1

	// ctattr_tuple
	attrIP    = 1
	attrProto = 2

	// ctattr_ip
	attrSrc4 = 1
	attrDst4 = 2
	attrSrc6 = 3
	attrDst6 = 4

	// ctattr_l4proto
	attrProtoNum   = 1
	attrSrcPort    = 2
	attrDstPort    = 3
	attrICMPType   = 5
	attrICMPCode   = 6
	attrICMPv6Type = 8
	attrICMPv6Code = 9

	// ctattr_filter, and its bits for addresses (CTA_FILTER_FLAG in
	// net/netfilter/nf_conntrack_netlink.c)
	attrFilterOrig    = 1
	attrFilterReply   = 2
	filterSource      = 1 << 0
	filterDestination = 1 << 1
)

// encoder appends netlink messages.
type encoder struct{ nlmsg.Encoder }

func (e *encoder) begin(cmd uint8, flags uint16, seq uint32, family uint8) int {
	at := e.Begin(subsystem<<8|uint16(cmd), flags, seq)
	e.Buf = append(e.Buf, family, 0, 0, 0)
	return at
}

func (e *encoder) zone(z uint16) {
	if z != 0 {
		e.Big16(attrZone, z)
	}
}

// place is where an address stands in a flow.
type place struct {
	tuple uint16 // attrOrig or attrReply
	ip    uint16 // attrSrc4 or attrDst4
	of    func(*Flow) netip.Addr
}

// The places. Policy sees the first two.
var places = []place{
	{attrOrig, attrSrc4, func(f *Flow) netip.Addr { return f.Source.Addr() }},
	{attrReply, attrSrc4, func(f *Flow) netip.Addr { return f.Destination.Addr() }},
	{attrOrig, attrDst4, func(f *Flow) netip.Addr { return f.First.Addr() }},
	{attrReply, attrDst4, func(f *Flow) netip.Addr { return f.ReplyTo.Addr() }},
}

// filter asks a dump for flows that have an address of IPv4 in that place. Kernels before
// 5.8 do not know it and show all.
func (e *encoder) filter(p place, addr netip.Addr) {
	flags, bit := uint16(attrFilterOrig), uint32(filterSource)
	if p.tuple == attrReply {
		flags = attrFilterReply
	}
	if p.ip == attrDst4 {
		bit = filterDestination
	}
	at := e.BeginAttr(p.tuple | nlmsg.Nested)
	ip := e.BeginAttr(attrIP | nlmsg.Nested)
	e.Bytes(p.ip, addr.AsSlice()...)
	e.EndAttr(ip)
	e.EndAttr(at)
	at = e.BeginAttr(attrFilter | nlmsg.Nested)
	e.Uint32(flags, bit)
	e.EndAttr(at)
}

// tuple is one direction of a flow.
type tuple struct {
	src, dst           netip.Addr
	protocol           uint8
	srcPort, dstPort   uint16
	icmpType, icmpCode uint8
}

// parse reads what the body of a message says of a flow; f refers to body afterwards.
func (f *Flow) parse(body []byte) error {
	if len(body) < nfHeader {
		return errors.New("netlink: short conntrack message")
	}
	return f.parseAttributes(body[nfHeader:])
}

func (f *Flow) parseAttributes(attributes []byte) error {
	*f = Flow{attributes: attributes}
	var orig, reply tuple
	for typ, v := range nlmsg.Attributes(attributes) {
		switch typ {
		case attrOrig:
			f.orig = v
			orig.parse(v)
		case attrReply:
			f.reply = v
			reply.parse(v)
		case attrMaster:
			f.master = v
		case attrMark:
			f.Mark = nlmsg.Big(v)
		case attrStatus:
			f.Offloaded = nlmsg.Big(v)&statusOffload != 0
		case attrTimeout:
			f.timeout = nlmsg.Big(v)
		case attrProtoInfo:
			f.protoInfo = v
			f.Midstream = pickedUp(v)
		case attrID:
			f.id = nlmsg.Big(v)
		case attrZone:
			f.Zone = uint16(nlmsg.Big(v))
		}
	}
	if !orig.src.IsValid() || !orig.dst.IsValid() || !reply.src.IsValid() || !reply.dst.IsValid() {
		return errors.New("netlink: conntrack entry has no addresses")
	}
	f.Protocol, f.ICMPType, f.ICMPCode = orig.protocol, orig.icmpType, orig.icmpCode
	f.Source, f.First = netip.AddrPortFrom(orig.src, orig.srcPort), netip.AddrPortFrom(orig.dst, orig.dstPort)
	f.Destination, f.ReplyTo = netip.AddrPortFrom(reply.src, reply.srcPort), netip.AddrPortFrom(reply.dst, reply.dstPort)
	return nil
}

func (t *tuple) parse(b []byte) {
	for typ, v := range nlmsg.Attributes(b) {
		switch typ {
		case attrIP:
			t.parseIP(v)
		case attrProto:
			t.parseProto(v)
		}
	}
}

func (t *tuple) parseIP(b []byte) {
	for typ, v := range nlmsg.Attributes(b) {
		switch typ {
		case attrSrc4, attrSrc6:
			t.src, _ = netip.AddrFromSlice(v)
		case attrDst4, attrDst6:
			t.dst, _ = netip.AddrFromSlice(v)
		}
	}
}

func (t *tuple) parseProto(b []byte) {
	for typ, v := range nlmsg.Attributes(b) {
		switch typ {
		case attrProtoNum:
			t.protocol = uint8(nlmsg.Big(v))
		case attrSrcPort:
			t.srcPort = uint16(nlmsg.Big(v))
		case attrDstPort:
			t.dstPort = uint16(nlmsg.Big(v))
		case attrICMPType, attrICMPv6Type:
			t.icmpType = uint8(nlmsg.Big(v))
		case attrICMPCode, attrICMPv6Code:
			t.icmpCode = uint8(nlmsg.Big(v))
		}
	}
	if t.protocol == unix.IPPROTO_GRE { // its key, which no rule matches
		t.srcPort, t.dstPort = 0, 0
	}
}
