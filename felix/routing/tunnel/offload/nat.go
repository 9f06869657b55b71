package offload

import (
	"bytes"
	"encoding/binary"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// From include/uapi/linux/netfilter/nfnetlink_conntrack.h, nf_conntrack_common.h and net/netfilter/nf_internals.h.
const (
	ctaFilter          = 25 // since Linux 5.8
	ctaStatusMask      = 26 // since Linux 5.15
	ctaFilterOrigFlags = 1
	filterProtocol     = 1 << 3
	filterDstPort      = 1 << 5
	ipsSrcNAT          = 1 << 4
)

// sourceNAT reports whether conntrack has outer packets of the tunnel whose source address or port is translated.
//
// With offload, NAT corrupts their UDP checksum, also after Linux 5.7. The packet is CHECKSUM_PARTIAL because of the inner
// checksum, so inet_proto_csum_replace4 (net/core/utils.c) treats the finished outer checksum as unfinished. The usual
// cause is a MASQUERADE rule that matches a mark, because the outer packet inherits the inner packet's mark.
func sourceNAT(t Tunnel) (bool, error) {
	family, source := uint8(unix.AF_INET), uint16(nl.CTA_IP_V4_SRC)
	if t.Local.Is6() {
		family, source = unix.AF_INET6, nl.CTA_IP_V6_SRC
	}
	udp, port := []byte{unix.IPPROTO_UDP}, binary.BigEndian.AppendUint16(nil, uint16(t.Port))
	tuple := nl.NewRtAttr(nl.CTA_TUPLE_ORIG|unix.NLA_F_NESTED, nil)
	proto := tuple.AddRtAttr(nl.CTA_TUPLE_PROTO|unix.NLA_F_NESTED, nil)
	proto.AddRtAttr(nl.CTA_PROTO_NUM, udp)
	proto.AddRtAttr(nl.CTA_PROTO_DST_PORT, port)
	filter := nl.NewRtAttr(ctaFilter|unix.NLA_F_NESTED, nil)
	filter.AddRtAttr(ctaFilterOrigFlags, nl.Uint32Attr(filterProtocol|filterDstPort))
	translated := binary.BigEndian.AppendUint32(nil, ipsSrcNAT)

	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)
	request.AddData(&nl.Nfgenmsg{NfgenFamily: family, Version: nl.NFNETLINK_V0})
	for _, a := range []*nl.RtAttr{tuple, filter, nl.NewRtAttr(nl.CTA_STATUS, translated), nl.NewRtAttr(ctaStatusMask, translated)} {
		request.AddData(a)
	}
	found := false
	err := request.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(message []byte) bool {
		// Older kernels ignore the filters.
		entry := message[min(len(message), nl.SizeofNfgenmsg):]
		found = nlmsg.Big(attribute(entry, nl.CTA_STATUS))&ipsSrcNAT != 0 &&
			bytes.Equal(attribute(entry, nl.CTA_TUPLE_ORIG, nl.CTA_TUPLE_IP, source), t.Local.AsSlice()) &&
			bytes.Equal(attribute(entry, nl.CTA_TUPLE_ORIG, nl.CTA_TUPLE_PROTO, nl.CTA_PROTO_NUM), udp) &&
			bytes.Equal(attribute(entry, nl.CTA_TUPLE_ORIG, nl.CTA_TUPLE_PROTO, nl.CTA_PROTO_DST_PORT), port)
		return !found
	})
	return found, err
}

// attribute returns the value at a path of nested attributes, or nil.
func attribute(b []byte, path ...uint16) []byte {
	if len(path) == 0 {
		return b
	}
	for typ, value := range nlmsg.Attributes(b) {
		if typ == path[0] {
			return attribute(value, path[1:]...)
		}
	}
	return nil
}
