package ipset

import (
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// The byte layout of include/uapi/linux/netfilter/ipset/ip_set.h: netlink header, struct
// nfgenmsg, attributes.
const (
	nfHeader  = 4 // struct nfgenmsg: family, version, res_id
	protocol  = 6 // IPSET_PROTOCOL_MIN: every kernel since 2.6.39 takes it
	subsystem = 6 // NFNL_SUBSYS_IPSET

	cmdCreate  = 2
	cmdDestroy = 3
	cmdSwap    = 6
	cmdList    = 7
	cmdAdd     = 9
	cmdDel     = 10
	cmdType    = 13

	// At the level of the command.
	attrProtocol    = 1
	attrSetName     = 2
	attrTypeName    = 3 // and the other set of a swap
	attrRevision    = 4
	attrFamily      = 5
	attrFlags       = 6
	attrData        = 7
	attrADT         = 8
	attrLineNo      = 9
	attrRevisionMin = 10

	// In data, of sets and members.
	attrIP        = 1
	attrCIDR      = 3
	attrPort      = 4
	attrTimeout   = 6
	attrProto     = 7
	attrCADTFlags = 8
	attrBitmask   = 12

	attrIface = 23

	// In data, of sets only.
	attrHashSize   = 18
	attrMaxElem    = 19
	attrNetmask    = 20
	attrElements   = 24
	attrReferences = 25

	attrIPv4 = 1
	attrIPv6 = 2

	listHeader = 1 << 2 // IPSET_FLAG_LIST_HEADER

	errPrivate      = 4096
	errFindType     = errPrivate + 2
	errMaxSets      = errPrivate + 3
	errBusy         = errPrivate + 4
	errExistSet2    = errPrivate + 5
	errTypeMismatch = errPrivate + 6
	errHashFull     = 4352
	errHashElem     = errHashFull + 1
	errProtoInvalid = errHashFull + 2
	errProtoMissing = errHashFull + 3
)

// encoder appends netlink messages.
type encoder struct{ nlmsg.Encoder }

func (e *encoder) begin(cmd uint8, flags uint16, seq uint32) int {
	at := e.Begin(subsystem<<8|uint16(cmd), flags, seq)
	e.Buf = append(e.Buf, unix.AF_INET, 0, 0, 0)
	e.Bytes(attrProtocol, protocol)
	return at
}

// member writes one member; line is what the kernel's complaint will name.
func (e *encoder) member(t Type, m Member, line int) {
	data := e.BeginAttr(attrData | nlmsg.Nested)
	ip := e.BeginAttr(attrIP | nlmsg.Nested)
	if a := m.Prefix.Addr(); a.Is4() {
		b := a.As4()
		e.Bytes(attrIPv4|nlmsg.NetOrder, b[:]...)
	} else {
		b := a.As16()
		e.Bytes(attrIPv6|nlmsg.NetOrder, b[:]...)
	}
	e.EndAttr(ip)
	if t.nets() {
		e.Bytes(attrCIDR, uint8(m.Prefix.Bits()))
	}
	if t.ports() {
		e.Bytes(attrProto, m.Protocol)
		e.Big16(attrPort|nlmsg.NetOrder, m.Port)
	}
	if t.ifaces() {
		e.Text(attrIface, m.Interface)
	}
	e.Uint32(attrLineNo, uint32(line))
	e.EndAttr(data)
}

// create writes the creation of a set.
func (e *encoder) create(c *Command, revision uint8) {
	e.Text(attrSetName, c.Name)
	e.Text(attrTypeName, string(c.Type))
	e.Bytes(attrRevision, revision)
	e.Bytes(attrFamily, af(c.Family))
	data := e.BeginAttr(attrData | nlmsg.Nested)
	e.Big32(attrHashSize|nlmsg.NetOrder, uint32(hashSize(c.Size)))
	e.Big32(attrMaxElem|nlmsg.NetOrder, uint32(c.MaxElem))
	e.EndAttr(data)
}

func af(f Family) uint8 {
	if f == IPv6 {
		return unix.AF_INET6
	}
	return unix.AF_INET
}

// listing reads the messages of a list.
type listing struct {
	name   string // of the set that the last message was of
	header func(Header)
	member func(Listed) // nil: members are not of interest
}

// message takes the attributes of one message. A set of many members comes in several, of
// which the first has the header.
func (l *listing) message(body []byte) error {
	if len(body) < nfHeader {
		return errors.New("netlink: short ipset message")
	}
	var h Header
	var typed bool
	var adt, data []byte
	for typ, v := range nlmsg.Attributes(body[nfHeader:]) {
		switch typ {
		case attrSetName:
			h.Name = unix.ByteSliceToString(v)
		case attrTypeName:
			h.Type, typed = Type(unix.ByteSliceToString(v)), true
		case attrFamily:
			switch nlmsg.Big(v) {
			case unix.AF_INET:
				h.Family = IPv4
			case unix.AF_INET6:
				h.Family = IPv6
			}
		case attrData:
			data = v
		case attrADT:
			adt = v
		}
	}
	if typed {
		for typ, v := range nlmsg.Attributes(data) {
			switch typ {
			case attrMaxElem:
				h.MaxElem = int(nlmsg.Big(v))
			case attrElements:
				h.Elements = int(nlmsg.Big(v))
			case attrReferences:
				h.References = int(nlmsg.Big(v))
			case attrTimeout, attrNetmask, attrBitmask:
				h.Odd = true
			case attrCADTFlags:
				h.Odd = h.Odd || nlmsg.Big(v) != 0
			}
		}
		l.header(h)
	}
	if l.member != nil {
		for _, v := range nlmsg.Attributes(adt) {
			l.member(parseMember(v))
		}
	}
	return nil
}

func parseMember(b []byte) Listed {
	var (
		out  Listed
		addr netip.Addr
		bits = -1
	)
	for typ, v := range nlmsg.Attributes(b) {
		switch typ {
		case attrIP:
			for _, ip := range nlmsg.Attributes(v) {
				addr, _ = netip.AddrFromSlice(ip)
			}
		case attrCIDR:
			bits = int(nlmsg.Big(v))
		case attrProto:
			out.Protocol = uint8(nlmsg.Big(v))
		case attrPort:
			out.Port = uint16(nlmsg.Big(v))
		case attrIface:
			out.Interface = unix.ByteSliceToString(v)
		case attrCADTFlags:
			out.Odd = nlmsg.Big(v) != 0
		}
	}
	if bits < 0 {
		bits = addr.BitLen()
	}
	out.Prefix = netip.PrefixFrom(addr, bits)
	return out
}

// reason is the kernel's refusal of a command as an error of this package.
func reason(code int) error {
	switch code {
	case 0:
		return nil
	case int(unix.ENOENT):
		return ErrNotExist
	case int(unix.EEXIST):
		return ErrExist
	case errBusy:
		return ErrBusy
	case errTypeMismatch:
		return ErrMismatch
	case errHashFull:
		return ErrFull
	case errFindType:
		return errors.New("the kernel does not support this set type (modules ip_set_hash_ip, ip_set_hash_net, ip_set_hash_ipport, ip_set_hash_netport, ip_set_hash_netiface)")
	case errMaxSets:
		return errors.New("the kernel's maximum number of sets is reached")
	case errExistSet2:
		return ErrNotExist
	case errHashElem:
		return errors.New("the kernel rejected the member as invalid")
	case errProtoInvalid, errProtoMissing:
		return errors.New("the kernel rejected the member's protocol")
	}
	if code >= errPrivate {
		return fmt.Errorf("kernel ipset error %d", code)
	}
	return unix.Errno(code)
}
