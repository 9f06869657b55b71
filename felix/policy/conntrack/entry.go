package conntrack

import (
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/numbers"
)

// Constants of nfnetlink_conntrack.h, nf_conntrack_common.h and nf_conntrack_tcp.h.
const (
	attrSourceNAT      = 6
	attrDestinationNAT = 13
	attrNATAddr4       = 1
	attrNATProto       = 3
	attrNATAddr6       = 4
	attrNATMinPort     = 1
	attrNATMaxPort     = 2

	attrTupleZone = 3
	attrICMPID    = 4
	attrICMPv6ID  = 7

	attrTCPScaleOrig  = 2
	attrTCPScaleReply = 3
	attrProtoInfoSCTP = 3
	attrSCTPState     = 1
	attrSCTPTagOrig   = 2
	attrSCTPTagReply  = 3

	statusConfirmed = 1 << 3

	tcpSynSent     = 1
	tcpSynReceived = 2

	tcpWindowScale = 0x01 // IP_CT_TCP_FLAG_WINDOW_SCALE
	tcpMaxAckSet   = 0x20 // IP_CT_TCP_FLAG_MAXACK_SET
)

// oneWayZone is the zone of the reply tuple of a one-way entry. No packet is in that zone.
const oneWayZone = numbers.OneWayZone

// echoes has the attributes and the message types of ICMP and ICMPv6 echoes.
var echoes = map[uint8]struct {
	id, typ, code  uint16
	request, reply uint8
}{
	unix.IPPROTO_ICMP:   {attrICMPID, attrICMPType, attrICMPCode, 8, 0},
	unix.IPPROTO_ICMPV6: {attrICMPv6ID, attrICMPv6Type, attrICMPv6Code, 128, 129},
}

// Tuples identifies a connection and its NAT. The fields are those of Flow. An ICMP echo has its ID as the ports.
type Tuples struct {
	Protocol    uint8          `json:"protocol"`
	Source      netip.AddrPort `json:"source"`
	First       netip.AddrPort `json:"first"`
	Destination netip.AddrPort `json:"destination"`
	ReplyTo     netip.AddrPort `json:"replyTo"`
}

// DNAT reports whether the destination is translated.
func (t Tuples) DNAT() bool { return t.First != t.Destination }

// SNAT reports whether the source is translated.
func (t Tuples) SNAT() bool { return t.Source != t.ReplyTo }

// Flow returns the connection as policy evaluates it.
func (t Tuples) Flow() *Flow {
	f := &Flow{Protocol: t.Protocol, Source: t.Source, First: t.First, Destination: t.Destination, ReplyTo: t.ReplyTo}
	if echo, ok := echoes[t.Protocol]; ok {
		f.ICMPType = echo.request
		setPorts(0, &f.Source, &f.First, &f.Destination, &f.ReplyTo)
	}
	return f
}

func setPorts(port uint16, ends ...*netip.AddrPort) {
	for _, end := range ends {
		*end = netip.AddrPortFrom(end.Addr(), port)
	}
}

// Entry is the state from which a conntrack entry can be created. Agents of different versions exchange its JSON form.
type Entry struct {
	Tuples
	Timeout uint32    `json:"timeout"` // seconds
	Replied bool      `json:"replied,omitempty"`
	Assured bool      `json:"assured,omitempty"`
	State   uint8     `json:"state,omitempty"` // enum tcp_conntrack or sctp_conntrack
	Scales  [2]uint8  `json:"scales,omitzero"` // TCP window scales, original direction first
	Tags    [2]uint32 `json:"tags,omitzero"`   // SCTP verification tags

	Mark uint32 `json:"-"`
	// OneWay entries match only the original direction, so another entry may have the same reply tuple.
	OneWay bool `json:"-"`
	// Strict is set if the kernel checks the TCP window. Entries that an Editor has written are never strict.
	Strict bool `json:"-"`
}

// Established reports whether the entry is a TCP connection in the state ESTABLISHED.
func (e *Entry) Established() bool {
	return e.Protocol == unix.IPPROTO_TCP && e.State == tcpEstablished
}

// Opening reports whether the entry is a TCP connection in the state SYN_SENT.
func (e *Entry) Opening() bool { return e.Protocol == unix.IPPROTO_TCP && e.State == tcpSynSent }

// Answered returns an opening entry as it would be after the SYN-ACK.
func (e *Entry) Answered() Entry {
	next := *e
	next.State = tcpSynReceived
	next.Replied = true
	return next
}

// Entry returns the flow's state. ok is false for other zones, for ICMP other than echoes, and for an event that lacks
// the protocol's state. It is not available in a clone.
func (f *Flow) Entry() (e Entry, ok bool) {
	status := nlmsg.Big(nested(f.attributes, attrStatus))
	replyZone := nlmsg.Big(nested(f.reply, attrTupleZone))
	e = Entry{
		Tuples:  Tuples{f.Protocol, f.Source, f.First, f.Destination, f.ReplyTo},
		Timeout: f.timeout,
		Replied: status&statusSeenReply != 0,
		Assured: status&statusAssured != 0,
		Mark:    f.Mark,
		OneWay:  f.oneWay(),
	}
	if f.Zone != 0 || nested(f.orig, attrTupleZone) != nil || replyZone != 0 && !e.OneWay {
		return e, false
	}
	switch f.Protocol {
	case unix.IPPROTO_TCP:
		info := nested(f.protoInfo, attrProtoInfoTCP)
		if info == nil { // the kernel omits the state of offloaded connections
			e.State = tcpEstablished
			return e, f.Offloaded
		}
		state, orig, reply := tcpInfo(f.protoInfo)
		e.State = state
		e.Strict = orig&reply&tcpLiberal == 0
		e.Scales = [2]uint8{uint8(nlmsg.Big(nested(info, attrTCPScaleOrig))), uint8(nlmsg.Big(nested(info, attrTCPScaleReply)))}
	case unix.IPPROTO_SCTP:
		info := nested(f.protoInfo, attrProtoInfoSCTP)
		e.State = uint8(nlmsg.Big(nested(info, attrSCTPState)))
		e.Tags = [2]uint32{nlmsg.Big(nested(info, attrSCTPTagOrig)), nlmsg.Big(nested(info, attrSCTPTagReply))}
		return e, info != nil
	case unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6:
		echo := echoes[f.Protocol]
		setPorts(uint16(nlmsg.Big(nested(nested(f.orig, attrProto), echo.id))), &e.Source, &e.First)
		setPorts(uint16(nlmsg.Big(nested(nested(f.reply, attrProto), echo.id))), &e.Destination, &e.ReplyTo)
		return e, f.ICMPType == echo.request
	}
	return e, true
}

func (f *Flow) oneWay() bool { return nlmsg.Big(nested(f.reply, attrTupleZone)) == oneWayZone }

// tuple appends attrOrig or attrReply.
func (e *encoder) tuple(direction uint16, x *Entry, from, to netip.AddrPort) {
	source, destination := uint16(attrSrc4), uint16(attrDst4)
	if from.Addr().Is6() {
		source, destination = attrSrc6, attrDst6
	}
	tuple := e.BeginAttr(direction | nlmsg.Nested)
	at := e.BeginAttr(attrIP | nlmsg.Nested)
	e.Bytes(source, from.Addr().AsSlice()...)
	e.Bytes(destination, to.Addr().AsSlice()...)
	e.EndAttr(at)
	at = e.BeginAttr(attrProto | nlmsg.Nested)
	e.Bytes(attrProtoNum, x.Protocol)
	if echo, ok := echoes[x.Protocol]; ok {
		typ := echo.request
		if direction == attrReply {
			typ = echo.reply
		}
		e.Big16(echo.id, from.Port())
		e.Bytes(echo.typ, typ)
		e.Bytes(echo.code, 0)
	} else {
		e.Big16(attrSrcPort, from.Port())
		e.Big16(attrDstPort, to.Port())
	}
	e.EndAttr(at)
	if x.OneWay && direction == attrReply {
		e.Big16(attrTupleZone, oneWayZone)
	}
	e.EndAttr(tuple)
}

// nat appends attrSourceNAT or attrDestinationNAT.
func (e *encoder) nat(kind uint16, to netip.AddrPort) {
	addr := uint16(attrNATAddr4)
	if to.Addr().Is6() {
		addr = attrNATAddr6
	}
	nat := e.BeginAttr(kind | nlmsg.Nested)
	e.Bytes(addr, to.Addr().AsSlice()...)
	ports := e.BeginAttr(attrNATProto | nlmsg.Nested)
	e.Big16(attrNATMinPort, to.Port())
	e.Big16(attrNATMaxPort, to.Port())
	e.EndAttr(ports)
	e.EndAttr(nat)
}

// state appends the attributes that can change in an existing entry.
func (e *encoder) state(x *Entry) {
	status := uint32(statusConfirmed)
	if x.Replied {
		status |= statusSeenReply
	}
	if x.Assured {
		status |= statusAssured
	}
	e.Big32(attrStatus, status)
	e.Big32(attrTimeout, x.Timeout)
	e.Big32(attrMark, x.Mark)
	switch x.Protocol {
	case unix.IPPROTO_TCP:
		e.protoInfo(attrProtoInfoTCP, func() {
			e.Bytes(attrTCPState, x.State)
			e.Bytes(attrTCPScaleOrig, x.Scales[0])
			e.Bytes(attrTCPScaleReply, x.Scales[1])
			e.tcpFlags(tcpLiberal | tcpWindowScale)
		})
	case unix.IPPROTO_SCTP:
		e.protoInfo(attrProtoInfoSCTP, func() {
			e.Bytes(attrSCTPState, x.State)
			e.Big32(attrSCTPTagOrig, x.Tags[0])
			e.Big32(attrSCTPTagReply, x.Tags[1])
		})
	}
}

func (e *encoder) protoInfo(protocol uint16, content func()) {
	outer := e.BeginAttr(attrProtoInfo | nlmsg.Nested)
	inner := e.BeginAttr(protocol | nlmsg.Nested)
	content()
	e.EndAttr(inner)
	e.EndAttr(outer)
}

// tcpFlags sets flags in both directions, and clears those that depend on having seen every packet.
func (e *encoder) tcpFlags(set byte) {
	mask := set | tcpUnacknowledged | tcpMaxAckSet
	e.Bytes(attrTCPFlagsOrig, set, mask)
	e.Bytes(attrTCPFlagsReply, set, mask)
}
