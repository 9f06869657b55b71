package nft

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// addressType returns the type of addresses in a table of the family ip or ip6.
func (r *rule) addressType() *datatype {
	if r.table.Family == IP6 {
		return typeIPv6
	}
	return typeIPv4
}

// jhash compiles the rest of "jhash KEY mod N seed S", and leaves the result in the register.
func (r *rule) jhash() {
	length := 0
	for _, t := range r.loadKey(r.key()) {
		length += padded(t.size)
	}
	r.expr("hash", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_HASH_TYPE, unix.NFT_HASH_JENKINS)
		e.Big32(unix.NFTA_HASH_SREG, register)
		e.Big32(unix.NFTA_HASH_DREG, register)
		e.Big32(unix.NFTA_HASH_LEN, uint32(length))
		r.expect("mod")
		e.Big32(unix.NFTA_HASH_MODULUS, r.u32())
		r.expect("seed")
		e.Big32(unix.NFTA_HASH_SEED, r.u32())
	})
}

// matchHash compiles the rest of "jhash … < LIMIT".
func (r *rule) matchHash() {
	const size = 4
	r.jhash()
	r.expr("byteorder", func(e *nlmsg.Encoder) { // cmp compares byte by byte
		e.Big32(unix.NFTA_BYTEORDER_SREG, register)
		e.Big32(unix.NFTA_BYTEORDER_DREG, register)
		e.Big32(unix.NFTA_BYTEORDER_OP, unix.NFT_BYTEORDER_HTON)
		e.Big32(unix.NFTA_BYTEORDER_LEN, size)
		e.Big32(unix.NFTA_BYTEORDER_SIZE, size)
	})
	r.expect("<")
	r.compare(unix.NFT_CMP_LT, binary.BigEndian.AppendUint32(nil, r.u32()))
}

// dup compiles the rest of "dup to ADDRESS [device INDEX]", which only the families ip and ip6 have. "KEY map @NAME" can
// replace the address.
func (r *rule) dup() {
	if _, err := netip.ParseAddr(r.peek()); err == nil {
		r.immediate(register, Data{Value: r.value(r.addressType(), r.next())})
	} else {
		r.loadKey(r.key())
		r.expect("map")
		r.expr("lookup", func(e *nlmsg.Encoder) {
			e.Big32(unix.NFTA_LOOKUP_SREG, register)
			e.Big32(unix.NFTA_LOOKUP_DREG, register)
			e.Text(unix.NFTA_LOOKUP_SET, r.setReference())
		})
	}
	device := r.accept("device")
	if device {
		r.immediate(unix.NFT_REG_2, Data{Value: r.value(typeIndex, r.next())})
	}
	r.expr("dup", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_DUP_SREG_ADDR, register)
		if device {
			e.Big32(unix.NFTA_DUP_SREG_DEV, unix.NFT_REG_2)
		}
	})
}

// dnat compiles the rest of "dnat to ADDRESS:PORT" in the families ip and ip6.
func (r *rule) dnat() {
	to, err := netip.ParseAddrPort(r.next())
	if err != nil {
		r.fail("dnat: %w", err)
	}
	r.immediate(register, Data{Value: r.value(r.addressType(), to.Addr().String())})
	r.immediate(unix.NFT_REG_2, Data{Value: binary.BigEndian.AppendUint16(nil, to.Port())})
	r.expr("nat", func(e *nlmsg.Encoder) {
		e.Big32(unix.NFTA_NAT_TYPE, unix.NFT_NAT_DNAT)
		e.Big32(unix.NFTA_NAT_FAMILY, uint32(r.table.Family))
		e.Big32(unix.NFTA_NAT_REG_ADDR_MIN, register)
		e.Big32(unix.NFTA_NAT_REG_PROTO_MIN, unix.NFT_REG_2)
		e.Big32(unix.NFTA_NAT_FLAGS, unix.NF_NAT_RANGE_PROTO_SPECIFIED)
	})
}
