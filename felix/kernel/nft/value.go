package nft

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// datatype is a type of nft(8). The kernel stores id with a set, and nft prints the elements accordingly.
type datatype struct {
	id        uint32 // enum datatypes in nftables' include/datatype.h
	size      int    // in bytes
	hostOrder bool
	names     map[string]uint64 // symbolic values
	flags     bool              // values are bits; a match succeeds if any of them is set
}

var (
	typeFamily     = &datatype{id: 2, size: 1, hostOrder: true, names: map[string]uint64{"ipv4": unix.NFPROTO_IPV4, "ipv6": unix.NFPROTO_IPV6}}
	typeIPv4       = &datatype{id: 7, size: 4}
	typeIPv6       = &datatype{id: 8, size: 16}
	typeMAC        = &datatype{id: 9, size: 6}
	typeLink       = &datatype{id: 22, size: 2, hostOrder: true, names: map[string]uint64{"ether": unix.ARPHRD_ETHER}}
	typeTTL        = &datatype{id: typeInteger, size: 1}
	typeFragment   = &datatype{id: typeInteger, size: 2}
	typeZone       = &datatype{id: typeInteger, size: 2, hostOrder: true}
	typePacket     = &datatype{id: 31, size: 1, names: map[string]uint64{"host": unix.PACKET_HOST}}
	typeProtocol   = &datatype{id: 12, size: 1, hostOrder: true, names: map[string]uint64{"tcp": unix.IPPROTO_TCP}}
	typePort       = &datatype{id: 13, size: 2}
	typeICMPType   = &datatype{id: 14, size: 1}
	typeTCPFlags   = &datatype{id: 15, size: 1, flags: true}
	typeMark       = &datatype{id: 19, size: 4, hostOrder: true}
	typeState      = &datatype{id: 26, size: 4, hostOrder: true, flags: true, names: map[string]uint64{"invalid": 1, "established": 2, "related": 4, "new": 8, "untracked": 64}}
	typeDirection  = &datatype{id: 27, size: 1, names: map[string]uint64{"original": 0, "reply": 1}}
	typeStatus     = &datatype{id: 28, size: 4, hostOrder: true, flags: true, names: map[string]uint64{"assured": 0x4, "confirmed": 0x8, "snat": 0x10, "dnat": 0x20}}
	typeICMPv6Type = &datatype{id: 29, size: 1}
	typeICMPCode   = &datatype{id: 32, size: 1}
	typeICMPv6Code = &datatype{id: 33, size: 1}
	typeRoute      = &datatype{id: 38, size: 4, hostOrder: true, names: map[string]uint64{"local": unix.RTN_LOCAL}}
	typeIndex      = &datatype{id: 20, size: 4, hostOrder: true} // of an interface
	typeInterface  = &datatype{id: 41, size: unix.IFNAMSIZ, hostOrder: true}
)

// typeInteger is the id of raw payload.
const typeInteger = 4

// setTypes are the types that the key of a named set can have.
var setTypes = map[string]*datatype{
	"ipv4_addr": typeIPv4, "ipv6_addr": typeIPv6, "inet_proto": typeProtocol, "inet_service": typePort, "mark": typeMark, "ifname": typeInterface, "iface_index": typeIndex,
}

// span is a range of values, both ends included.
type span struct{ first, last []byte }

func (v span) single() bool { return slices.Equal(v.first, v.last) }

// value parses one value. The result has the size of the type, even after an error.
func (s *scanner) value(t *datatype, token string) []byte {
	out := make([]byte, t.size)
	switch t {
	case typeInterface:
		name := strings.Trim(token, `"`)
		if name == "" || len(name) >= t.size || strings.Contains(name, "*") {
			s.fail("%s is not a valid interface name", token)
		}
		copy(out, name)
	case typeIPv4, typeIPv6:
		a, err := netip.ParseAddr(token)
		if err != nil || a.BitLen() != 8*t.size {
			s.fail("%q is not a %d-bit address", token, 8*t.size)
		}
		copy(out, a.AsSlice())
	case typeMAC:
		mac, err := net.ParseMAC(token)
		if err != nil || len(mac) != t.size {
			s.fail("%q is not a MAC address", token)
		}
		copy(out, mac)
	default:
		n, named := t.names[token]
		if !named {
			n = s.number(token, 8*t.size)
		}
		if t.hostOrder && t.size == 4 {
			return binary.NativeEndian.AppendUint32(nil, uint32(n))
		}
		if t.hostOrder && t.size == 2 {
			return binary.NativeEndian.AppendUint16(nil, uint16(n))
		}
		copy(out, binary.BigEndian.AppendUint64(nil, n)[8-t.size:])
	}
	return out
}

// span parses a value, a range or a prefix.
func (s *scanner) span(t *datatype, token string) span {
	if t != typeInterface {
		if first, last, ok := strings.Cut(token, "-"); ok {
			v := span{s.value(t, first), s.value(t, last)}
			if slices.Compare(v.first, v.last) > 0 {
				s.fail("range %s is empty", token)
			}
			return v
		}
		if strings.Contains(token, "/") {
			first, mask := s.prefix(t, token)
			last := slices.Clone(first)
			for i := range last {
				last[i] |= ^mask[i]
			}
			return span{first, last}
		}
	}
	v := s.value(t, token)
	return span{v, v}
}

// prefix parses a prefix into its first address and its mask.
func (s *scanner) prefix(t *datatype, token string) (first, mask []byte) {
	addr, length, _ := strings.Cut(token, "/")
	first, mask = s.value(t, addr), make([]byte, t.size)
	bits := int(s.number(length, 8))
	if bits > 8*t.size {
		s.fail("prefix %s is too long", token)
	}
	for i := range mask {
		mask[i] = ^byte(0xff >> min(max(bits-8*i, 0), 8))
		first[i] &= mask[i]
	}
	return first, mask
}

var verdicts = map[string]int32{"accept": Accept, "drop": Drop, "return": unix.NFT_RETURN, "jump": unix.NFT_JUMP, "goto": unix.NFT_GOTO}

func (s *scanner) verdict() *Verdict {
	v := &Verdict{Code: choose(s, verdicts, s.next())}
	if v.Code == unix.NFT_JUMP || v.Code == unix.NFT_GOTO {
		v.Chain = s.next()
	}
	return v
}

// putData appends an attribute of type nft_data.
func putData(e *nlmsg.Encoder, typ uint16, d Data) {
	nest(e, typ, func() {
		if d.Verdict == nil {
			e.Bytes(unix.NFTA_DATA_VALUE, d.Value...)
			return
		}
		nest(e, unix.NFTA_DATA_VERDICT, func() {
			e.Big32(unix.NFTA_VERDICT_CODE, uint32(d.Verdict.Code))
			if d.Verdict.Chain != "" {
				e.Text(unix.NFTA_VERDICT_CHAIN, d.Verdict.Chain)
			}
		})
	})
}

func put64(e *nlmsg.Encoder, typ uint16, v uint64) {
	e.Bytes(typ, binary.BigEndian.AppendUint64(nil, v)...)
}
