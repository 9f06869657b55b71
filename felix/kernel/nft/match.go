package nft

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// rule compiles the statements of one rule to expressions.
type rule struct {
	*batch
	exprs nlmsg.Encoder
	// The family and the transport protocol that earlier matches require; 0 for any.
	family   Family
	protocol uint8
}

// field is a property of a packet that can be loaded into a register.
type field struct {
	typ  *datatype
	expr string // meta, ct, fib or payload
	// key is the key of meta and ct, the flags of fib, and the header of payload. offset is the direction of a ct address.
	key, offset uint32
	// The field exists only in packets of this family and protocol; 0 for any.
	family   Family
	protocol uint8
}

func networkField(t *datatype, offset uint32, family Family) *field {
	return &field{typ: t, expr: "payload", key: unix.NFT_PAYLOAD_NETWORK_HEADER, offset: offset, family: family}
}

func transportField(t *datatype, offset uint32, family Family, protocol uint8) *field {
	return &field{t, "payload", unix.NFT_PAYLOAD_TRANSPORT_HEADER, offset, family, protocol}
}

var (
	fieldFamily   = &field{typ: typeFamily, expr: "meta", key: unix.NFT_META_NFPROTO}
	fieldProtocol = &field{typ: typeProtocol, expr: "meta", key: unix.NFT_META_L4PROTO}
	fieldLinkType = &field{typ: typeLink, expr: "meta", key: unix.NFT_META_IIFTYPE}
	fieldMark     = &field{typ: typeMark, expr: "meta", key: unix.NFT_META_MARK}
)

var fields = map[string]*field{
	"iifname":                    {typ: typeInterface, expr: "meta", key: unix.NFT_META_IIFNAME},
	"iif":                        {typ: typeIndex, expr: "meta", key: unix.NFT_META_IIF},
	"oifname":                    {typ: typeInterface, expr: "meta", key: unix.NFT_META_OIFNAME},
	"meta nfproto":               fieldFamily,
	"meta l4proto":               fieldProtocol,
	"meta mark":                  fieldMark,
	"meta pkttype":               {typ: typePacket, expr: "meta", key: unix.NFT_META_PKTTYPE},
	"ct zone":                    {typ: typeZone, expr: "ct", key: unix.NFT_CT_ZONE},
	"ct state":                   {typ: typeState, expr: "ct", key: unix.NFT_CT_STATE},
	"ct status":                  {typ: typeStatus, expr: "ct", key: unix.NFT_CT_STATUS},
	"ct direction":               {typ: typeDirection, expr: "ct", key: unix.NFT_CT_DIRECTION},
	"ct mark":                    {typ: typeMark, expr: "ct", key: unix.NFT_CT_MARK},
	"ct original ip daddr":       {typ: typeIPv4, expr: "ct", key: unix.NFT_CT_DST_IP},
	"ct original ip6 daddr":      {typ: typeIPv6, expr: "ct", key: unix.NFT_CT_DST_IP6},
	"ct original proto-dst":      {typ: typePort, expr: "ct", key: unix.NFT_CT_PROTO_DST},
	"ct reply ip daddr":          {typ: typeIPv4, expr: "ct", key: unix.NFT_CT_DST_IP, offset: 1},
	"ct reply ip6 daddr":         {typ: typeIPv6, expr: "ct", key: unix.NFT_CT_DST_IP6, offset: 1},
	"fib saddr type":             {typ: typeRoute, expr: "fib", key: unix.NFTA_FIB_F_SADDR},
	"fib daddr type":             {typ: typeRoute, expr: "fib", key: unix.NFTA_FIB_F_DADDR},
	"fib daddr oif":              {typ: typeIndex, expr: "fib", key: unix.NFTA_FIB_F_DADDR},
	"fib daddr oifname":          {typ: typeInterface, expr: "fib", key: unix.NFTA_FIB_F_DADDR},
	"fib saddr . iif type":       {typ: typeRoute, expr: "fib", key: unix.NFTA_FIB_F_SADDR | unix.NFTA_FIB_F_IIF},
	"fib saddr . iif oif":        {typ: typeIndex, expr: "fib", key: unix.NFTA_FIB_F_SADDR | unix.NFTA_FIB_F_IIF},
	"fib saddr . mark . iif oif": {typ: typeIndex, expr: "fib", key: unix.NFTA_FIB_F_SADDR | unix.NFTA_FIB_F_MARK | unix.NFTA_FIB_F_IIF},
	"fib saddr oif":              {typ: typeIndex, expr: "fib", key: unix.NFTA_FIB_F_SADDR},
	"ether daddr":                {typ: typeMAC, expr: "payload", key: unix.NFT_PAYLOAD_LL_HEADER},
	"ether saddr":                {typ: typeMAC, expr: "payload", key: unix.NFT_PAYLOAD_LL_HEADER, offset: 6},
	"ip frag-off":                networkField(typeFragment, 6, IP),
	"ip ttl":                     networkField(typeTTL, 8, IP),
	"ip6 hoplimit":               networkField(typeTTL, 7, IP6),
	"ip protocol":                networkField(typeProtocol, 9, IP),
	"ip saddr":                   networkField(typeIPv4, 12, IP),
	"ip daddr":                   networkField(typeIPv4, 16, IP),
	"ip6 nexthdr":                networkField(typeProtocol, 6, IP6),
	"ip6 saddr":                  networkField(typeIPv6, 8, IP6),
	"ip6 daddr":                  networkField(typeIPv6, 24, IP6),
	"th sport":                   transportField(typePort, 0, 0, 0),
	"th dport":                   transportField(typePort, 2, 0, 0),
	"tcp flags":                  transportField(typeTCPFlags, 13, 0, unix.IPPROTO_TCP),
	"icmp type":                  transportField(typeICMPType, 0, IP, unix.IPPROTO_ICMP),
	"icmp code":                  transportField(typeICMPCode, 1, IP, unix.IPPROTO_ICMP),
	"icmpv6 type":                transportField(typeICMPv6Type, 0, IP6, unix.IPPROTO_ICMPV6),
	"icmpv6 code":                transportField(typeICMPv6Code, 1, IP6, unix.IPPROTO_ICMPV6),
}

// maxFieldWords is the number of tokens in the longest name of fields.
const maxFieldWords = 7

// field parses the name of a field, and appends the matches that ensure that the packet has it.
func (r *rule) field() *field {
	if r.accept("@th") {
		r.expect(",")
		offset := r.u32()
		r.expect(",")
		bits := r.u32()
		if offset%8 != 0 || bits%8 != 0 || bits == 0 || bits > 64 {
			r.fail("raw payload must be 1 to 8 whole bytes")
			return fieldMark
		}
		return transportField(&datatype{id: typeInteger, size: int(bits / 8)}, offset/8, 0, 0)
	}
	first := r.next()
	name := first
	for n := 1; fields[name] == nil; n++ {
		if n == maxFieldWords || r.peek() == "" {
			r.fail("the expression that begins with %q is not supported", first)
			return fieldMark
		}
		name += " " + r.next()
	}
	f := fields[name]
	if f.typ == typeMAC {
		r.equal(fieldLinkType, r.value(typeLink, "ether"))
	}
	if f.protocol != 0 && f.protocol == r.protocol {
		return f
	}
	if f.family != 0 && f.family != r.family {
		r.equal(fieldFamily, []byte{byte(f.family)})
	}
	if f.protocol != 0 {
		r.equal(fieldProtocol, []byte{f.protocol})
	}
	return f
}

// expr appends an expression.
func (r *rule) expr(name string, attrs func(*nlmsg.Encoder)) {
	nest(&r.exprs, unix.NFTA_LIST_ELEM, func() { putExpr(&r.exprs, name, attrs) })
}

func putExpr(e *nlmsg.Encoder, name string, attrs func(*nlmsg.Encoder)) {
	e.Text(unix.NFTA_EXPR_NAME, name)
	nest(e, unix.NFTA_EXPR_DATA, func() { attrs(e) })
}

// register is the first data register. Each match overwrites it.
const register = unix.NFT_REG32_00

// load appends the expression that loads the first size bytes of a field.
func (r *rule) load(f *field, to uint32, size int) {
	r.expr(f.expr, func(e *nlmsg.Encoder) {
		switch f.expr {
		case "meta":
			e.Big32(unix.NFTA_META_DREG, to)
			e.Big32(unix.NFTA_META_KEY, f.key)
		case "ct":
			e.Big32(unix.NFTA_CT_DREG, to)
			e.Big32(unix.NFTA_CT_KEY, f.key)
			if f.typ == typeIPv4 || f.typ == typeIPv6 || f.typ == typePort {
				e.Bytes(unix.NFTA_CT_DIRECTION, byte(f.offset))
			}
		case "fib":
			e.Big32(unix.NFTA_FIB_DREG, to)
			result := uint32(unix.NFT_FIB_RESULT_ADDRTYPE)
			switch f.typ {
			case typeIndex:
				result = unix.NFT_FIB_RESULT_OIF
			case typeInterface:
				result = unix.NFT_FIB_RESULT_OIFNAME
			}
			e.Big32(unix.NFTA_FIB_RESULT, result)
			e.Big32(unix.NFTA_FIB_FLAGS, f.key)
		case "payload":
			e.Big32(unix.NFTA_PAYLOAD_DREG, to)
			e.Big32(unix.NFTA_PAYLOAD_BASE, f.key)
			e.Big32(unix.NFTA_PAYLOAD_OFFSET, f.offset)
			e.Big32(unix.NFTA_PAYLOAD_LEN, uint32(size))
		}
	})
}

// loadKey loads fields into consecutive registers, and returns their types.
func (r *rule) loadKey(key []*field) (types []*datatype) {
	to := uint32(register)
	for _, f := range key {
		r.load(f, to, f.typ.size)
		to, types = to+uint32(padded(f.typ.size)/4), append(types, f.typ)
	}
	return types
}

func (r *rule) compare(op uint32, value []byte) {
	r.expr("cmp", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_CMP_SREG, register)
		e.Big32(unix.NFTA_CMP_OP, op)
		putData(e, unix.NFTA_CMP_DATA, Data{Value: value})
	})
}

// bitwise appends: register = (register & mask) ^ xor.
func (r *rule) bitwise(mask, xor []byte) {
	r.expr("bitwise", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_BITWISE_SREG, register)
		e.Big32(unix.NFTA_BITWISE_DREG, register)
		e.Big32(unix.NFTA_BITWISE_LEN, uint32(len(mask)))
		putData(e, unix.NFTA_BITWISE_MASK, Data{Value: mask})
		putData(e, unix.NFTA_BITWISE_XOR, Data{Value: xor})
	})
}

func (r *rule) equal(f *field, value []byte) {
	r.load(f, register, len(value))
	r.compare(unix.NFT_CMP_EQ, value)
	switch f {
	case fieldFamily:
		r.family = Family(value[0])
	case fieldProtocol:
		r.protocol = value[0]
	}
}

// masked compares the bits of a field that mask selects.
func (r *rule) masked(f *field, mask []byte, op uint32, value []byte) {
	r.load(f, register, f.typ.size)
	r.bitwise(mask, make([]byte, len(mask)))
	r.compare(op, value)
}

// operator parses an optional "==" or "!=".
func (r *rule) operator() uint32 {
	if r.accept("!=") {
		return unix.NFT_CMP_NEQ
	}
	r.accept("==")
	return unix.NFT_CMP_EQ
}

// key parses a field, or a concatenation of fields.
func (r *rule) key() []*field {
	key := []*field{r.field()}
	for r.accept(".") {
		key = append(key, r.field())
	}
	return key
}

// match compiles a statement that begins with a field.
func (r *rule) match() {
	key := r.key()
	f, plain := key[0], len(key) == 1
	switch {
	case r.accept("vmap"):
		r.lookup(key, true, false)
	case plain && r.accept("set"):
		r.assign(f)
	case plain && (r.accept("and") || r.accept("&")):
		mask := r.value(f.typ, r.next())
		op := r.operator()
		r.masked(f, mask, op, r.value(f.typ, r.next()))
	default:
		op := r.operator()
		if token := r.peek(); !plain || token == "{" || strings.HasPrefix(token, "@") {
			r.lookup(key, false, op == unix.NFT_CMP_NEQ)
		} else {
			r.relation(f, op, r.next())
		}
	}
}

// relation compares a field with a list of flags, a wildcard, a prefix, a range or a value.
func (r *rule) relation(f *field, op uint32, token string) {
	t := f.typ
	switch {
	case t.flags && op == unix.NFT_CMP_EQ:
		mask := r.value(t, token)
		for r.accept(",") {
			for i, b := range r.value(t, r.next()) {
				mask[i] |= b
			}
		}
		r.masked(f, mask, unix.NFT_CMP_NEQ, make([]byte, t.size))
	case t == typeInterface && strings.HasSuffix(token, `*"`):
		name := strings.TrimSuffix(strings.Trim(token, `"`), "*")
		r.load(f, register, t.size)
		r.compare(op, r.value(t, name)[:min(len(name), t.size)])
	case t != typeInterface && strings.Contains(token, "/"):
		first, mask := r.prefix(t, token)
		if n := slices.Index(append(mask, 0), 0); n > 0 && mask[n-1] == 0xff { // whole bytes need no mask
			r.load(f, register, n)
			r.compare(op, first[:n])
		} else {
			r.masked(f, mask, op, first)
		}
	case t != typeInterface && strings.Contains(token, "-"):
		v := r.span(t, token)
		r.load(f, register, t.size)
		r.expr("range", func(e *nlmsg.Encoder) {
			e.Big32(unix.NFTA_RANGE_SREG, register)
			e.Big32(unix.NFTA_RANGE_OP, op) // NFT_RANGE_EQ and NEQ equal those of cmp
			putData(e, unix.NFTA_RANGE_FROM_DATA, Data{Value: v.first})
			putData(e, unix.NFTA_RANGE_TO_DATA, Data{Value: v.last})
		})
	case op == unix.NFT_CMP_EQ:
		r.equal(f, r.value(t, token))
	default:
		r.load(f, register, t.size)
		r.compare(op, r.value(t, token))
	}
}

// lookup compiles a lookup in a named or anonymous set or verdict map.
func (r *rule) lookup(key []*field, verdictMap, inverted bool) {
	types := r.loadKey(key)
	var x *set
	if r.peek() == "{" {
		x = r.anonymousSet(types, verdictMap)
	} else {
		x = &set{name: r.setReference()}
	}
	r.expr("lookup", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_LOOKUP_SREG, register)
		e.Text(unix.NFTA_LOOKUP_SET, x.name)
		if x.id != 0 {
			e.Big32(unix.NFTA_LOOKUP_SET_ID, x.id)
		}
		if verdictMap {
			e.Big32(unix.NFTA_LOOKUP_DREG, unix.NFT_REG_VERDICT)
		}
		if inverted {
			e.Big32(unix.NFTA_LOOKUP_FLAGS, unix.NFT_LOOKUP_F_INV)
		}
	})
}

func (r *rule) setReference() string {
	name, ok := strings.CutPrefix(r.next(), "@")
	if !ok {
		r.fail("found %q, expected a set", name)
	}
	return name
}
