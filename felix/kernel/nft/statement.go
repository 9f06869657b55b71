package nft

import (
	"bytes"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Constants of nf_tables.h that package unix lacks.
const (
	attrConnlimitCount = 1 // NFTA_CONNLIMIT_COUNT
	attrConnlimitFlags = 2
	connlimitInverted  = 1 // NFT_CONNLIMIT_F_INV
)

// statement compiles the next statement.
func (r *rule) statement() {
	none := func(*nlmsg.Encoder) {}
	_, verdict := verdicts[r.peek()]
	switch {
	case verdict:
		r.immediate(unix.NFT_REG_VERDICT, Data{Verdict: r.verdict()})
	case r.accept("counter"):
		r.expr("counter", none)
	case r.accept("notrack"):
		r.expr("notrack", none)
	case r.accept("limit rate"):
		r.expr("limit", r.limit)
	case r.accept("log"):
		r.expr("log", r.log)
	case r.accept("update"):
		r.update(unix.NFT_DYNSET_OP_UPDATE)
	case r.accept("add"):
		r.update(unix.NFT_DYNSET_OP_ADD)
	case r.accept("jhash"):
		r.matchHash()
	case r.accept("dnat to"):
		r.dnat()
	case r.accept("queue"):
		r.expr("queue", r.queue)
	case r.accept("xt target NFQUEUE"):
		r.expr("target", r.compatQueue)
	case r.accept("flow add"):
		r.expr("flow_offload", r.flowAdd)
	case r.accept("masquerade"):
		r.masquerade()
	case r.accept("snat"):
		r.snat()
	case r.accept("dup to"):
		r.dup()
	case r.accept("tcp option maxseg size set"):
		r.clampMSS()
	case r.accept("ip dscp set"):
		r.setDSCP(IP)
	case r.accept("ip6 dscp set"):
		r.setDSCP(IP6)
	case r.accept("ct count over"):
		r.expr("connlimit", func(e *nlmsg.Encoder) {
			e.Big32(attrConnlimitCount, r.u32())
			e.Big32(attrConnlimitFlags, connlimitInverted)
		})
	case r.accept("reject with tcp reset"):
		if r.protocol != unix.IPPROTO_TCP {
			r.equal(fieldProtocol, []byte{unix.IPPROTO_TCP})
		}
		r.expr("reject", func(e *nlmsg.Encoder) {
			e.Big32(unix.NFTA_REJECT_TYPE, unix.NFT_REJECT_TCP_RST)
			e.Bytes(unix.NFTA_REJECT_ICMP_CODE, 0)
		})
	case r.accept("reject with icmpx type port-unreachable"):
		r.expr("reject", func(e *nlmsg.Encoder) {
			e.Big32(unix.NFTA_REJECT_TYPE, unix.NFT_REJECT_ICMPX_UNREACH)
			e.Bytes(unix.NFTA_REJECT_ICMP_CODE, unix.NFT_REJECT_ICMPX_PORT_UNREACH)
		})
	default:
		r.match()
	}
}

func (r *rule) immediate(to uint32, d Data) {
	r.expr("immediate", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_IMMEDIATE_DREG, to)
		putData(e, unix.NFTA_IMMEDIATE_DATA, d)
	})
}

// ipv4ChecksumOffset is the position of the header checksum (RFC 791).
const ipv4ChecksumOffset = 10

// assign compiles the rest of "FIELD set".
func (r *rule) assign(f *field) {
	switch {
	case f.typ == typeMark || f.typ == typeZone || f.typ == typePacket:
		switch {
		case f.typ == typeMark && r.accept(f.expr+" mark"):
			r.changeBits(f)
		case f.typ == typeMark && r.accept("jhash"):
			r.jhash()
		default:
			r.immediate(register, Data{Value: r.value(f.typ, r.next())})
		}
		r.expr(f.expr, func(e *nlmsg.Encoder) {
			source := map[string]uint16{"meta": unix.NFTA_META_SREG, "ct": unix.NFTA_CT_SREG}[f.expr]
			e.Big32(unix.NFTA_META_KEY, f.key) // equals NFTA_CT_KEY
			e.Big32(source, register)
		})
	case f.expr == "payload" && (f.typ == typeIPv4 || f.typ == typeIPv6):
		r.immediate(register, Data{Value: r.value(f.typ, r.next())})
		r.expr("payload", func(e *nlmsg.Encoder) {
			e.Big32(unix.NFTA_PAYLOAD_SREG, register)
			e.Big32(unix.NFTA_PAYLOAD_BASE, f.key)
			e.Big32(unix.NFTA_PAYLOAD_OFFSET, f.offset)
			e.Big32(unix.NFTA_PAYLOAD_LEN, uint32(f.typ.size))
			if f.typ == typeIPv4 {
				e.Big32(unix.NFTA_PAYLOAD_CSUM_TYPE, unix.NFT_PAYLOAD_CSUM_INET)
				e.Big32(unix.NFTA_PAYLOAD_CSUM_OFFSET, ipv4ChecksumOffset)
			}
			e.Big32(unix.NFTA_PAYLOAD_CSUM_FLAGS, unix.NFT_PAYLOAD_L4CSUM_PSEUDOHDR)
		})
	case f.typ == typeTTL && f.family == IP: // the checksum is updated in units of 16 bits, so the protocol is rewritten too
		r.load(f, register, 2)
		r.bitwise([]byte{0, 0xff}, append(r.value(f.typ, r.next()), 0))
		r.storeHeader(IP, f.offset, 2)
	case f.typ == typeTTL || f.typ == typeFragment:
		r.immediate(register, Data{Value: r.value(f.typ, r.next())})
		r.storeHeader(f.family, f.offset, uint32(f.typ.size))
	default:
		r.fail("only marks, the zone, the packet type, the TTL, frag-off and IP addresses can be set")
	}
}

// setDSCP compiles the rest of "ip dscp set" or "ip6 dscp set". It rewrites the first 16 bits of the header, because the
// checksum is updated in units of that size. The ECN bits stay.
func (r *rule) setDSCP(family Family) {
	const size, bits = 2, 6
	shift := 2
	if family == IP6 {
		shift = 6
	}
	mask, value := ^(uint16(1<<bits-1) << shift), r.number(r.next(), bits)<<shift
	if r.family != family {
		r.equal(fieldFamily, []byte{byte(family)})
	}
	r.load(networkField(&datatype{id: typeInteger, size: size}, 0, family), register, size)
	r.bitwise([]byte{byte(mask >> 8), byte(mask)}, []byte{byte(value >> 8), byte(value)})
	r.storeHeader(family, 0, size)
}

// storeHeader appends the expression that writes the register to the IP header.
func (r *rule) storeHeader(family Family, offset, size uint32) {
	r.expr("payload", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_PAYLOAD_SREG, register)
		e.Big32(unix.NFTA_PAYLOAD_BASE, unix.NFT_PAYLOAD_NETWORK_HEADER)
		e.Big32(unix.NFTA_PAYLOAD_OFFSET, offset)
		e.Big32(unix.NFTA_PAYLOAD_LEN, size)
		if family == IP {
			e.Big32(unix.NFTA_PAYLOAD_CSUM_TYPE, unix.NFT_PAYLOAD_CSUM_INET)
			e.Big32(unix.NFTA_PAYLOAD_CSUM_OFFSET, ipv4ChecksumOffset)
		}
	})
}

// changeBits compiles "and MASK", "or BITS" or both, and leaves the field's new value in the register.
func (r *rule) changeBits(f *field) {
	mask, xor := bytes.Repeat([]byte{0xff}, f.typ.size), make([]byte, f.typ.size)
	if r.peek() != "or" {
		r.expect("and")
		mask = r.value(f.typ, r.next())
	}
	if r.accept("or") {
		xor = r.value(f.typ, r.next())
	}
	for i, bits := range xor {
		mask[i] &^= bits
	}
	r.load(f, register, f.typ.size)
	r.bitwise(mask, xor)
}

// The kind of TCP's MSS option, and the position of its value (RFC 9293).
const (
	optionMSS = 2
	offsetMSS = 2
)

// clampMSS compiles the rest of "tcp option maxseg size set". The kernel never raises the value.
func (r *rule) clampMSS() {
	r.immediate(register, Data{Value: r.value(typePort, r.next())})
	r.expr("exthdr", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_EXTHDR_SREG, register)
		e.Bytes(unix.NFTA_EXTHDR_TYPE, optionMSS)
		e.Big32(unix.NFTA_EXTHDR_OFFSET, offsetMSS)
		e.Big32(unix.NFTA_EXTHDR_LEN, uint32(typePort.size))
		e.Big32(unix.NFTA_EXTHDR_OP, unix.NFT_EXTHDR_OP_TCPOPT)
	})
}

var secondsPer = map[string]uint64{"second": 1, "minute": 60, "hour": 3600, "day": 86400}

// limit compiles the rest of "limit rate". The kernel replaces a burst of 0 by 5.
func (r *rule) limit(e *nlmsg.Encoder) {
	if r.accept("over") {
		e.Big32(unix.NFTA_LIMIT_FLAGS, unix.NFT_LIMIT_F_INV)
	}
	rate, unit, _ := strings.Cut(r.next(), "/")
	put64(e, unix.NFTA_LIMIT_RATE, r.number(rate, 64))
	put64(e, unix.NFTA_LIMIT_UNIT, choose(&r.scanner, secondsPer, unit))
	e.Big32(unix.NFTA_LIMIT_TYPE, unix.NFT_LIMIT_PKTS)
	r.expect("burst")
	e.Big32(unix.NFTA_LIMIT_BURST, r.u32())
	r.expect("packets")
}

// levelNotice is NFT_LOGLEVEL_NOTICE.
const levelNotice = 5

func (r *rule) log(e *nlmsg.Encoder) {
	if r.accept("prefix") {
		e.Text(unix.NFTA_LOG_PREFIX, r.text())
	}
	if r.accept("level notice") {
		e.Big32(unix.NFTA_LOG_LEVEL, levelNotice)
	}
	if r.accept("group") {
		e.Big16(unix.NFTA_LOG_GROUP, uint16(r.number(r.next(), 16)))
	}
}

// update compiles the rest of "update @set { KEY [timeout …] [limit rate …] }", and of "add". For a map, ": ADDRESS"
// follows the timeout.
func (r *rule) update(op uint32) {
	const dataRegister = unix.NFT_REG_4 // the last one, which follows a key of up to 48 bytes
	name := r.setReference()
	r.expect("{")
	r.loadKey(r.key())
	var timeout time.Duration
	if r.accept("timeout") {
		timeout = r.duration()
	}
	isMap := r.accept(":")
	if isMap {
		r.immediate(dataRegister, Data{Value: r.value(r.addressType(), r.next())})
	}
	r.expr("dynset", func(e *nlmsg.Encoder) {
		e.Text(unix.NFTA_DYNSET_SET_NAME, name)
		e.Big32(unix.NFTA_DYNSET_OP, op)
		e.Big32(unix.NFTA_DYNSET_SREG_KEY, register)
		if isMap {
			e.Big32(unix.NFTA_DYNSET_SREG_DATA, dataRegister)
		}
		if timeout > 0 {
			put64(e, unix.NFTA_DYNSET_TIMEOUT, uint64(timeout.Milliseconds()))
		}
		if r.accept("limit rate") {
			nest(e, unix.NFTA_DYNSET_EXPR, func() { putExpr(e, "limit", r.limit) })
		}
	})
	r.expect("}")
}

// natOptions loads an optional port range and parses the flags that follow it. The result appends their attributes.
func (r *rule) natOptions(ports string, attrMin, attrMax, attrFlags uint16) func(*nlmsg.Encoder) {
	var flags uint32
	var v span
	if ports != "" {
		v, flags = r.span(typePort, ports), unix.NF_NAT_RANGE_PROTO_SPECIFIED
		r.immediate(unix.NFT_REG_2, Data{Value: v.first})
		if !v.single() {
			r.immediate(unix.NFT_REG_3, Data{Value: v.last})
		}
	}
	if r.accept("fully-random") {
		flags |= unix.NF_NAT_RANGE_PROTO_RANDOM_FULLY
	}
	return func(e *nlmsg.Encoder) {
		if ports != "" {
			e.Big32(attrMin, unix.NFT_REG_2)
		}
		if !v.single() {
			e.Big32(attrMax, unix.NFT_REG_3)
		}
		e.Big32(attrFlags, flags)
	}
}

func (r *rule) masquerade() {
	ports := ""
	if r.accept("to") {
		ports = strings.TrimPrefix(r.next(), ":")
	}
	r.expr("masq", r.natOptions(ports, unix.NFTA_MASQ_REG_PROTO_MIN, unix.NFTA_MASQ_REG_PROTO_MAX, unix.NFTA_MASQ_FLAGS))
}

func (r *rule) snat() {
	family, t := IP, typeIPv4
	if r.accept("ip6") {
		family, t = IP6, typeIPv6
	} else {
		r.expect("ip")
	}
	r.expect("to")
	separator := ":"
	if family == IP6 {
		separator = "]:"
	}
	var addr, ports string
	if source := family.String() + " saddr"; r.accept(source) {
		r.load(fields[source], register, t.size)
	} else {
		addr, ports, _ = strings.Cut(r.next(), separator)
		r.immediate(register, Data{Value: r.value(t, strings.Trim(addr, "[]"))})
	}
	options := r.natOptions(ports, unix.NFTA_NAT_REG_PROTO_MIN, unix.NFTA_NAT_REG_PROTO_MAX, unix.NFTA_NAT_FLAGS)
	if ports == "" && r.accept(":") { // the port is a field of the packet
		f := r.field()
		if f.expr != "payload" || f.typ.size != typePort.size {
			r.fail("the port must be a header field of 16 bits")
		}
		r.load(f, unix.NFT_REG_2, typePort.size)
		options = func(e *nlmsg.Encoder) {
			e.Big32(unix.NFTA_NAT_REG_PROTO_MIN, unix.NFT_REG_2)
			e.Big32(unix.NFTA_NAT_FLAGS, unix.NF_NAT_RANGE_PROTO_SPECIFIED)
		}
	}
	r.expr("nat", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_NAT_TYPE, unix.NFT_NAT_SNAT)
		e.Big32(unix.NFTA_NAT_FAMILY, uint32(family))
		e.Big32(unix.NFTA_NAT_REG_ADDR_MIN, register)
		options(e)
	})
}
