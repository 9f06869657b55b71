package drift

import (
	"encoding/binary"
	"strings"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/kernel/sockfilter"
	"github.com/causeway-net/causeway/internal/model"
)

// Kind is a type of kernel object, or a set of them.
type Kind uint16

// The kinds. Each covers both IP families.
const (
	Link Kind = 1 << iota
	Address
	Sysctl
	Route
	Rule
	Neighbour
	Qdisc // and its filters
	Nexthop
	// Lost means that the socket has overflowed, so that anything may have changed. It needs no subscription.
	Lost
)

func (k Kind) groups() (out []uint) {
	for kind, groups := range map[Kind][]uint{
		Link:      {unix.RTNLGRP_LINK},
		Address:   {unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR},
		Sysctl:    {unix.RTNLGRP_IPV4_NETCONF, unix.RTNLGRP_IPV6_NETCONF},
		Route:     {unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE},
		Rule:      {unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE},
		Neighbour: {unix.RTNLGRP_NEIGH},
		Qdisc:     {unix.RTNLGRP_TC},
		Nexthop:   {unix.RTNLGRP_NEXTHOP},
	} {
		if k&kind != 0 {
			out = append(out, groups...)
		}
	}
	return out
}

// Change is a notification.
type Change struct {
	Kind    Kind
	Deleted bool
	// Link is the name of the object's link, or a rule's input link. A sysctl can have "all" or "default". It is empty for
	// a route, and for an object whose link no longer exists.
	Link string
	// Table and Protocol are those of a route or rule.
	Table    int
	Protocol uint8
	// Port is the netlink port that has changed a route.
	Port uint32
	// ForwardingOff and ReversePathOn are set if the notification of a sysctl has forwarding=0, or an rp_filter other than 0.
	ForwardingOff, ReversePathOn bool

	index int // of the link
}

// OfPod reports whether Link is the host's end of a pod's link.
func (c Change) OfPod() bool { return strings.HasPrefix(c.Link, model.WorkloadPrefix) }

// The attributes of linux/netconf.h, and the indexes that are not those of a link.
const (
	attrNetconfIndex      = 1
	attrNetconfForwarding = 2
	attrNetconfRPFilter   = 3

	indexAll     = -1
	indexDefault = -2
)

// messageTypes has the kind of each message, and the length of its fixed header.
var messageTypes = map[uint16]struct {
	kind    Kind
	deleted bool
	header  int
}{
	unix.RTM_NEWLINK: {Link, false, unix.SizeofIfInfomsg}, unix.RTM_DELLINK: {Link, true, unix.SizeofIfInfomsg},
	unix.RTM_NEWADDR: {Address, false, unix.SizeofIfAddrmsg}, unix.RTM_DELADDR: {Address, true, unix.SizeofIfAddrmsg},
	unix.RTM_NEWNETCONF: {Sysctl, false, 4}, unix.RTM_DELNETCONF: {Sysctl, true, 4},
	unix.RTM_NEWROUTE: {Route, false, unix.SizeofRtMsg}, unix.RTM_DELROUTE: {Route, true, unix.SizeofRtMsg},
	unix.RTM_NEWRULE: {Rule, false, unix.SizeofRtMsg}, unix.RTM_DELRULE: {Rule, true, unix.SizeofRtMsg},
	unix.RTM_NEWNEIGH: {Neighbour, false, unix.SizeofNdMsg}, unix.RTM_DELNEIGH: {Neighbour, true, unix.SizeofNdMsg},
	unix.RTM_NEWQDISC: {Qdisc, false, sizeofTcMsg}, unix.RTM_DELQDISC: {Qdisc, true, sizeofTcMsg},
	unix.RTM_NEWTFILTER: {Qdisc, false, sizeofTcMsg}, unix.RTM_DELTFILTER: {Qdisc, true, sizeofTcMsg},
	unix.RTM_NEWNEXTHOP: {Nexthop, false, sizeofNhmsg}, unix.RTM_DELNEXTHOP: {Nexthop, true, sizeofNhmsg},
}

const (
	sizeofTcMsg = 20
	sizeofNhmsg = 8
)

// The offsets in struct rtmsg, and that of the link's index in the other headers.
const (
	offsetDstLen   = 1
	offsetTable    = 4
	offsetProtocol = 5
	offsetIndex    = 4
)

func number(b []byte) int {
	if len(b) < 4 {
		return 0
	}
	return int(int32(binary.NativeEndian.Uint32(b)))
}

func parse(m nlmsg.Message) (c Change, ok bool) {
	t, ok := messageTypes[m.Type]
	if !ok || len(m.Body) < t.header {
		return c, false
	}
	c = Change{Kind: t.kind, Deleted: t.deleted}
	switch c.Kind {
	case Route:
		c.Protocol, c.Port = m.Body[offsetProtocol], m.Port
	case Link, Address, Neighbour, Qdisc:
		c.index = number(m.Body[offsetIndex:])
	}
	for typ, v := range nlmsg.Attributes(m.Body[t.header:]) {
		c.setAttribute(typ, v)
	}
	switch c.index {
	case indexAll:
		c.Link = "all"
	case indexDefault:
		c.Link = "default"
	}
	return c, true
}

func (c *Change) setAttribute(typ uint16, v []byte) {
	is := func(kind Kind, attribute uint16) bool { return c.Kind == kind && typ == attribute }
	switch {
	case is(Link, unix.IFLA_IFNAME), is(Rule, unix.FRA_IIFNAME):
		c.Link = unix.ByteSliceToString(v)
	case is(Route, unix.RTA_TABLE), is(Rule, unix.FRA_TABLE):
		c.Table = number(v)
	case is(Rule, unix.FRA_PROTOCOL) && len(v) > 0:
		c.Protocol = v[0]
	case is(Sysctl, attrNetconfIndex):
		c.index = number(v)
	case is(Sysctl, attrNetconfForwarding):
		c.ForwardingOff = number(v) == 0
	case is(Sysctl, attrNetconfRPFilter):
		c.ReversePathOn = number(v) != 0
	}
}

// mainTableFilter returns a socket filter that drops the routes of the main table, except those whose struct rtmsg has
// the value at the offset.
func mainTableFilter(offset uint32, value uint8) []bpf.Instruction {
	const offsetType = 4                // in struct nlmsghdr
	loaded := func(typ uint16) uint32 { // BPF loads in network byte order
		return uint32(binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, typ)))
	}
	return []bpf.Instruction{
		bpf.LoadAbsolute{Off: offsetType, Size: 2},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: loaded(unix.RTM_NEWROUTE), SkipTrue: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: loaded(unix.RTM_DELROUTE), SkipTrue: 5},
		bpf.LoadAbsolute{Off: nlmsg.HeaderLen + offsetTable, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.RT_TABLE_MAIN, SkipTrue: 3},
		bpf.LoadAbsolute{Off: nlmsg.HeaderLen + offset, Size: 1},
		bpf.JumpIf{Cond: bpf.JumpEqual, Val: uint32(value), SkipTrue: 1},
		sockfilter.Drop,
		sockfilter.Accept,
	}
}
