package bgpwire

import (
	"math/rand/v2"
	"net/netip"
	"slices"
)

// Generator makes random, well-formed UPDATEs of IPv4 and IPv6 unicast for one session.
type Generator struct {
	Rand      *rand.Rand
	ASN       uint32 // of the sender; at most 65535
	Internal  bool
	FourOctet bool
	AddPath   bool
}

// Path identifies a route (RFC 7911).
type Path struct {
	Prefix netip.Prefix
	ID     uint32
}

// Generated is an UPDATE and its meaning.
type Generated struct {
	Message              []byte
	Announced, Withdrawn []Path
	ASPath               []uint32    // all numbers in order, with those of AS4_PATH
	Transitive           []Attribute // the optional transitive attributes that must reach an iBGP peer unchanged
}

// Open returns the sender's OPEN.
func (g *Generator) Open(id netip.Addr) []byte {
	caps := [][]byte{IPv4Unicast, IPv6Unicast, Capability(2)}
	if g.FourOctet {
		caps = append(caps, FourOctetAS(g.ASN))
	}
	if g.AddPath {
		caps = append(caps, AddPath)
	}
	return Open(int(g.ASN), 900, id, caps...)
}

func (g *Generator) oneIn(n int) bool { return g.Rand.IntN(n) == 0 }

// count is mostly below 4, and sometimes up to limit.
func (g *Generator) count(limit int) int {
	if g.oneIn(64) {
		return g.Rand.IntN(limit + 1)
	}
	return g.Rand.IntN(min(limit+1, 4))
}

// bytes returns random bytes. Half of them are small, as the types and lengths of TLVs are.
func (g *Generator) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		r := g.Rand.Uint32()
		if b[i] = byte(r); r&0x100 != 0 {
			b[i] &= 7
		}
	}
	return b
}

// prefixes encodes at least one prefix. There are few different ones, so that UPDATEs replace each other's routes.
func (g *Generator) prefixes(afi int, paths *[]Path) (out []byte) {
	for range 1 + g.count(40) {
		var b [16]byte
		b[0], b[g.Rand.IntN(4)] = 0x20, byte(g.Rand.IntN(4)*85)
		a := netip.AddrFrom4([4]byte(b[:]))
		if afi == 2 {
			if g.oneIn(16) {
				b = a.As16() // IPv4-mapped
			}
			a = netip.AddrFrom16(b)
		}
		p := netip.PrefixFrom(a, g.Rand.IntN(a.BitLen()+1))
		path := Path{Prefix: p.Masked()}
		if g.AddPath {
			path.ID = g.Rand.Uint32N(3)
			out = append(out, U32(path.ID)...)
		}
		out, *paths = append(out, Prefix(p)...), append(*paths, path) // trailing bits are irrelevant (RFC 4271, section 4.3)
	}
	return out
}

// asPath returns AS_PATH, and AS4_PATH if the session needs it (RFC 6793, section 4.2.2).
func (g *Generator) asPath(u *Generated) []Attribute {
	var four, two []byte
	large := false
	for i := range g.count(5) + 1 {
		if g.Internal && g.oneIn(4) {
			continue
		}
		kind, numbers := byte(2), make([]uint32, 1+g.count(254))
		if i > 0 && g.oneIn(4) {
			kind = 1
		}
		two = append(two, kind, byte(len(numbers)))
		for j := range numbers {
			switch numbers[j] = 1 + g.Rand.Uint32N(60000); {
			case i+j == 0 && !g.Internal:
				numbers[j] = g.ASN
			case g.oneIn(4):
				numbers[j], large = numbers[j]+4200000000, true
			}
			if numbers[j] > 65535 {
				two = append(two, U16(23456)...)
			} else {
				two = append(two, U16(int(numbers[j]))...)
			}
		}
		four, u.ASPath = append(four, Segment(kind, numbers...)...), append(u.ASPath, numbers...)
	}
	switch {
	case g.FourOctet:
		return []Attribute{{WellKnown, 2, four}}
	case large:
		return []Attribute{{WellKnown, 2, two}, {Transitive, 17, four}}
	}
	return []Attribute{{WellKnown, 2, two}}
}

// tlvs returns nested TLVs with one octet for the type and two for the length.
func (g *Generator) tlvs(depth int) (out []byte) {
	for range g.count(6) {
		value := g.bytes(g.count(30))
		switch {
		case g.oneIn(4):
			out = append(out, sidInformation...)
		case depth > 0:
			value = append([]byte{0}, g.tlvs(depth-1)...)
		}
		out = append(out, tlv(g.bytes(1)[0], value)...)
	}
	return out
}

// transitive returns an optional transitive attribute.
func (g *Generator) transitive() Attribute {
	a := Attribute{Flags: Transitive}
	switch g.Rand.IntN(10) {
	case 0:
		a.Type, a.Value = 8, g.bytes(4+4*g.count(1000))
	case 1, 2:
		a.Type, a.Value = 16, g.bytes(8+8*g.count(500))
	case 3:
		a.Type, a.Value = 25, g.bytes(20+20*g.count(100))
	case 4:
		a.Type = 32
		for i := range uint32(1 + g.count(330)) { // without duplicates (RFC 8092, section 3)
			a.Value = append(a.Value, U32(g.Rand.Uint32(), 0, i)...)
		}
	case 5:
		a.Type, a.Value = 40, g.tlvs(2)
	case 6:
		sub := g.bytes(g.count(200))
		a.Type, a.Value = 23, slices.Concat(U16(g.Rand.IntN(20), len(sub)+2), []byte{byte(g.Rand.IntN(128)), byte(len(sub))}, sub)
	case 7:
		a.Type, a.Value = 22, g.bytes(5+g.count(20))
	case 8:
		a.Type, a.Value = []byte{0, 11, 20, 21, 27, 28, 34, 35, 128, 255}[g.Rand.IntN(10)], g.bytes(g.count(300))
	default:
		a.Type, a.Value = byte(41+g.Rand.IntN(60)), g.bytes(g.count(4060))
	}
	return a
}

func (g *Generator) attributes(u *Generated) []Attribute {
	list := append(g.asPath(u), Attr(WellKnown, 1, []byte{byte(g.Rand.IntN(3))}))
	aggregator := U32(1+g.Rand.Uint32N(60000), g.Rand.Uint32())
	if !g.FourOctet {
		aggregator = aggregator[2:]
	}
	for _, a := range []Attribute{
		{Optional, 4, g.bytes(4)}, {WellKnown, 5, g.bytes(4)}, {WellKnown, 6, nil}, {Transitive, 7, aggregator},
		{Optional, 9, g.bytes(4)}, {Optional, 10, g.bytes(4 + 4*g.count(100))},
		{Optional, 26, tlv(1, g.bytes(8))}, {Optional, 29, g.tlvs(1)}, {Optional, 150, g.bytes(g.count(100))},
	} {
		if g.oneIn(6) {
			list = append(list, a)
		}
	}
	for range g.count(8) {
		if a := g.transitive(); !slices.ContainsFunc(list, func(b Attribute) bool { return a.Type == b.Type }) {
			if g.oneIn(4) {
				a.Flags |= Partial
			}
			list, u.Transitive = append(list, a), append(u.Transitive, a)
		}
	}
	return list
}

// Next returns an UPDATE with at least one prefix.
func (g *Generator) Next() Generated {
	for {
		var u Generated
		var withdrawn, announced []byte
		var list []Attribute
		if g.oneIn(4) {
			withdrawn = g.prefixes(1, &u.Withdrawn)
		}
		if afi := 1 + g.Rand.IntN(2); g.oneIn(4) {
			list = append(list, Unreach(afi, g.prefixes(afi, &u.Withdrawn)))
		}
		if g.oneIn(2) {
			announced = g.prefixes(1, &u.Announced)
			list = append(list, Attr(WellKnown, 3, []byte{10}, g.bytes(3)))
		}
		if afi := 1 + g.Rand.IntN(2); g.oneIn(2) {
			hop := g.bytes([]int{16, 32, 4}[g.Rand.IntN(4-afi)])
			list = append(list, Reach(afi, hop, g.prefixes(afi, &u.Announced)))
		}
		if len(u.Announced) > 0 {
			list = append(list, g.attributes(&u)...)
		}
		g.Rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		for i := range list {
			if g.oneIn(16) {
				list[i].Flags |= Extended | byte(g.Rand.IntN(16))
			}
		}
		if u.Message = Update(withdrawn, Encode(list...), announced); len(u.Message) <= 4096 && len(u.Announced)+len(u.Withdrawn) > 0 {
			return u
		}
	}
}

// Damage returns a copy of a message with up to four random changes in its body. The header stays valid.
func (g *Generator) Damage(msg []byte) []byte {
	body := slices.Clone(msg[HeaderLength:])
	for range 1 + g.Rand.IntN(4) {
		if len(body) <= 10 {
			break
		}
		switch i := g.Rand.IntN(len(body)); g.Rand.IntN(8) {
		case 0:
			body = slices.Delete(body, i, i+1)
		case 1, 2:
			body[i] ^= 1 << g.Rand.IntN(8)
		case 3:
			body[i] = 255
		default:
			body[i] = g.bytes(1)[0]
		}
	}
	return Message(Kind(msg), body)
}
