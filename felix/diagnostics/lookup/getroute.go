package lookup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Flow is the part of a packet that routing rules can match. Only To is required.
type Flow struct {
	From, To       netip.Addr
	In             string // empty if the host sends the packet
	Protocol       uint8
	FromPort, Port uint16
	Mark           uint32
	UID            uint32 // of the sending socket; 0 for forwarded packets
	TOS            uint8
}

// reply is the kernel's answer to RTM_GETROUTE.
type reply struct {
	kind            uint8 // unix.RTN_*
	table           int
	prefix          netip.Prefix
	link, nextHops  int
	gateway, source netip.Addr
}

// queryProtocols are the protocols that RTM_GETROUTE accepts (rtm_getroute_parse_ip_proto in net/ipv4/netlink.c).
func queryProtocols(to netip.Addr) []uint8 {
	if to.Is6() {
		return []uint8{unix.IPPROTO_TCP, unix.IPPROTO_UDP, unix.IPPROTO_ICMPV6}
	}
	return []uint8{unix.IPPROTO_TCP, unix.IPPROTO_UDP, unix.IPPROTO_ICMP}
}

// getRoute sends RTM_GETROUTE, for which the netlink package has no protocol and no ports. With fibMatch the reply
// describes the table's route instead of the selected next hop. A rejection is a unix.Errno.
func (k *Kernel) getRoute(f Flow, fibMatch bool) (r reply, err error) {
	msg := &nl.RtMsg{RtMsg: unix.RtMsg{
		Family: uint8(family(f.To)), Dst_len: uint8(f.To.BitLen()), Src_len: uint8(f.From.BitLen()), Tos: f.TOS, Flags: unix.RTM_F_LOOKUP_TABLE,
	}}
	if fibMatch {
		msg.Flags |= unix.RTM_F_FIB_MATCH
	}
	var e nlmsg.Encoder
	e.Bytes(unix.RTA_DST, f.To.AsSlice()...)
	e.Uint32(unix.RTA_MARK, f.Mark)
	e.Uint32(unix.RTA_UID, f.UID)
	if f.From.IsValid() {
		e.Bytes(unix.RTA_SRC, f.From.AsSlice()...)
	}
	if f.In != "" {
		in, err := k.nl.LinkByName(f.In)
		if err != nil {
			return r, fmt.Errorf("interface %s: %s", f.In, err.Error()) // not wrapped: an Errno would be a rejection
		}
		e.Uint32(unix.RTA_IIF, uint32(in.Attrs().Index))
	}
	if f.Protocol != 0 {
		e.Bytes(unix.RTA_IP_PROTO, f.Protocol)
		e.Big16(unix.RTA_SPORT, f.FromPort)
		e.Big16(unix.RTA_DPORT, f.Port)
	}
	req := nl.NewNetlinkRequest(unix.RTM_GETROUTE, 0)
	req.AddData(msg)
	req.AddRawData(e.Buf)
	messages, err := req.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWROUTE)
	if err != nil {
		return r, err
	}
	if len(messages) == 0 || len(messages[0]) < unix.SizeofRtMsg {
		return r, errors.New("empty response from the kernel")
	}
	return parseReply(messages[0], f.To), nil
}

func parseReply(message []byte, to netip.Addr) reply {
	head := nl.DeserializeRtMsg(message)
	r := reply{kind: head.Type, table: int(head.Table), prefix: netip.PrefixFrom(to, int(head.Dst_len)).Masked()}
	for kind, value := range nlmsg.Attributes(message[unix.SizeofRtMsg:]) {
		switch kind {
		case unix.RTA_TABLE:
			r.table = int(hostOrder(value))
		case unix.RTA_OIF:
			r.link = int(hostOrder(value))
		case unix.RTA_GATEWAY:
			r.gateway = addr(value)
		case unix.RTA_VIA: // struct rtvia: the family, then the address
			r.gateway = addr(value[min(2, len(value)):])
		case unix.RTA_PREFSRC:
			r.source = addr(value)
		case unix.RTA_MULTIPATH: // a list of struct rtnexthop, which begins with its length
			for ; len(value) >= unix.SizeofRtNexthop; r.nextHops++ {
				value = value[min(max(int(binary.NativeEndian.Uint16(value)), unix.SizeofRtNexthop), len(value)):]
			}
		}
	}
	r.nextHops = max(1, r.nextHops)
	return r
}

func hostOrder(b []byte) uint32 {
	if len(b) < 4 {
		return 0
	}
	return binary.NativeEndian.Uint32(b)
}
