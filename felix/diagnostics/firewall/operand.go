package firewall

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
)

// operand is the content of an nftables register. The zero value is unknown.
type operand struct {
	left   any // the packet's property, as the left side of a match
	size   int // of the property, in bytes
	format func(value []byte) any
	field  string // name of the property in the key of a named set; see setKey
	// ordered: values are addresses or numbers in network byte order, so ranges have a meaning.
	ordered bool
	name    bool              // the property is an interface name
	boolean bool              // only zero or not zero matters
	family  bool              // the property is the IP family
	flags   map[uint32]string // the property is a set of these bits
	mask    []byte            // was applied to the property

	mark     markOperand   // instead of a property: a function of a mark
	tcpFlags bool          // instead of a property: the flags of TCP
	constant []byte        // instead of a property: an immediate value
	choices  []nft.Element // instead of a property: a value of this map
}

// protocolNumber is a meta key of our own: l4proto as a number. iptables-save prints names.
const protocolNumber = "l4proto-number"

func meta(key string) object { return object{"meta": object{"key": key}} }

var protocolOperand = operand{left: meta(protocolNumber), size: 1, format: number, ordered: true, field: "l4proto"}

var metaOperands = map[uint32]operand{
	unix.NFT_META_IIFNAME: {left: meta("iifname"), size: unix.IFNAMSIZ, format: interfaceName, name: true},
	unix.NFT_META_OIFNAME: {left: meta("oifname"), size: unix.IFNAMSIZ, format: interfaceName, name: true},
	unix.NFT_META_IIF:     {left: meta("iifname"), size: 4, format: interfaceOfIndex},
	unix.NFT_META_OIF:     {left: meta("oifname"), size: 4, format: interfaceOfIndex},
	unix.NFT_META_L4PROTO: protocolOperand,
	unix.NFT_META_MARK:    loadedMark(packetMark),
	unix.NFT_META_NFPROTO: {left: meta("nfproto"), size: 1, family: true, format: func(b []byte) any {
		return map[byte]string{unix.NFPROTO_IPV4: "ipv4", unix.NFPROTO_IPV6: "ipv6"}[b[0]]
	}},
}

// ctOperands has the conntrack bits that walk.value supports (linux/netfilter/nf_conntrack_common.h).
var ctOperands = map[uint32]operand{
	unix.NFT_CT_STATE:  flagsOperand("state", map[uint32]string{1: "invalid", 2: "established", 8: "new", 0x40: "untracked"}),
	unix.NFT_CT_MARK:   loadedMark(connMark),
	unix.NFT_CT_STATUS: flagsOperand("status", map[uint32]string{0x20: "dnat"}),
}

func flagsOperand(key string, flags map[uint32]string) operand {
	return operand{left: object{"ct": object{"key": key}}, size: 4, flags: flags, format: func(b []byte) any { return flags[binary.NativeEndian.Uint32(b)] }}
}

// payloadOperand returns the header field that a payload expression loads. nft loads only the first bytes of an address
// for a prefix.
func payloadOperand(family nft.Family, a nft.Attrs) operand {
	field := func(protocol, name string, size int, format func([]byte) any) operand {
		return operand{left: object{"payload": object{"protocol": protocol, "field": name}}, size: size, format: format, ordered: true, field: name}
	}
	var o operand
	switch base, offset := a.U32(unix.NFTA_PAYLOAD_BASE), a.U32(unix.NFTA_PAYLOAD_OFFSET); {
	case base == unix.NFT_PAYLOAD_TRANSPORT_HEADER && offset == 0:
		o = field("th", "sport", 2, number)
	case base == unix.NFT_PAYLOAD_TRANSPORT_HEADER && offset == 2:
		o = field("th", "dport", 2, number)
	case base == unix.NFT_PAYLOAD_TRANSPORT_HEADER && offset == 13:
		o = operand{size: 1, tcpFlags: true}
	case base != unix.NFT_PAYLOAD_NETWORK_HEADER:
	case family == nft.IP && offset == 9, family == nft.IP6 && offset == 6:
		o = protocolOperand
	case family == nft.IP && (offset == 12 || offset == 16):
		o = field("ip", map[uint32]string{12: "saddr", 16: "daddr"}[offset], 4, ipAddress)
	case family == nft.IP6 && (offset == 8 || offset == 24):
		o = field("ip6", map[uint32]string{8: "saddr", 24: "daddr"}[offset], 16, ipAddress)
	}
	if int(a.U32(unix.NFTA_PAYLOAD_LEN)) > o.size {
		return operand{}
	}
	return o
}

func fibOperand(a nft.Attrs) operand {
	flags := a.U32(unix.NFTA_FIB_FLAGS)
	switch result := a.U32(unix.NFTA_FIB_RESULT); {
	case result == unix.NFT_FIB_RESULT_ADDRTYPE && (flags&unix.NFTA_FIB_F_DADDR != 0 || flags == unix.NFTA_FIB_F_SADDR):
		of := map[bool]string{true: "saddr", false: "daddr"}[flags == unix.NFTA_FIB_F_SADDR]
		return operand{left: object{"fib": object{"result": "type", "flags": of}}, size: 4, format: func(b []byte) any {
			return map[uint32]string{unix.RTN_LOCAL: "local", unix.RTN_UNICAST: "unicast"}[binary.NativeEndian.Uint32(b)]
		}}
	case result == unix.NFT_FIB_RESULT_OIF && flags&unix.NFTA_FIB_F_IIF != 0: // 0, or the incoming interface
		return operand{left: object{"fib": object{"result": "oif", "flags": "iif"}}, size: 4, boolean: true, format: func(b []byte) any { return !zero(b) }}
	}
	return operand{}
}

func zero(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }

func bigEndian(b []byte) (n int) {
	for _, x := range b {
		n = n<<8 | int(x)
	}
	return n
}

func number(b []byte) any     { return fmt.Sprint(bigEndian(b)) }
func hostNumber(b []byte) any { return binary.NativeEndian.Uint32(b) }

func ipAddress(b []byte) any {
	a, _ := netip.AddrFromSlice(b)
	return a.String()
}

func interfaceName(b []byte) any { return unix.ByteSliceToString(b) }

func interfaceOfIndex(b []byte) any {
	link, err := net.InterfaceByIndex(int(binary.NativeEndian.Uint32(b)))
	if err != nil {
		return "/deleted" // equals no name
	}
	return link.Name
}

func predecessor(key []byte) []byte {
	key = slices.Clone(key)
	for i := len(key) - 1; i >= 0; i-- {
		if key[i]--; key[i] != 0xff {
			break
		}
	}
	return key
}

// between returns the right side of a match for a range of values, or nil if it is unknown.
func (o operand) between(first, last []byte) any {
	switch {
	case o.left == nil || o.mask != nil || len(first) != o.size || len(last) != o.size:
		return nil
	case bytes.Equal(first, last):
		return o.format(first)
	case o.ordered:
		return object{"range": []any{o.format(first), o.format(last)}}
	case o.name && bytes.HasPrefix(last, bytes.TrimRight(first, "\x00")):
		return unix.ByteSliceToString(first) + "*"
	}
	return nil
}

// compared returns the right side of the match that a cmp expression makes, or nil if it is unknown.
func (o operand) compared(op uint32, value []byte) (right any, negated bool) {
	if o.left == nil || len(value) > o.size || o.mask != nil && len(o.mask) != len(value) {
		return nil, false
	}
	lowest, highest := make([]byte, o.size), bytes.Repeat([]byte{0xff}, o.size)
	switch op {
	case unix.NFT_CMP_GTE, unix.NFT_CMP_LT:
		return o.between(value, highest), op == unix.NFT_CMP_LT
	case unix.NFT_CMP_LTE, unix.NFT_CMP_GT:
		return o.between(lowest, value), op == unix.NFT_CMP_GT
	}
	negated = op == unix.NFT_CMP_NEQ
	if o.boolean && o.mask == nil {
		return o.format(value), negated
	}
	if o.flags != nil && len(o.mask) == o.size && zero(value) {
		names := []string{}
		for bit, name := range o.flags {
			if binary.NativeEndian.Uint32(o.mask)&bit != 0 {
				names = append(names, name)
			}
		}
		return names, !negated
	}
	// A short value, or a mask, leaves the last bits open.
	copy(lowest, value)
	copy(highest, value)
	open := false
	for i, m := range o.mask {
		if open && m != 0 || ^m&(^m+1) != 0 {
			return nil, false // the mask is no prefix
		}
		open = m != 0xff
		highest[i] |= ^m
	}
	o.mask = nil
	return o.between(lowest, highest), negated
}
