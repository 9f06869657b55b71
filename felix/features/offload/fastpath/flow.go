package fastpath

import (
	"encoding/binary"
	"net/netip"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
)

// The directions of a connection.
const (
	original = iota
	reply
)

func newFlow(protocol uint8, from, to netip.AddrPort) bpfFlow {
	f := bpfFlow{Protocol: uint16(protocol)}
	putAddress(&f.Source.Words, from.Addr())
	putAddress(&f.Destination.Words, to.Addr())
	var ports [4]byte
	binary.BigEndian.PutUint16(ports[:], from.Port())
	binary.BigEndian.PutUint16(ports[2:], to.Port())
	f.Ports = binary.NativeEndian.Uint32(ports[:])
	if from.Addr().Is6() {
		f.IsIpv6 = 1
	}
	return f
}

func putAddress(words *[4]uint32, a netip.Addr) {
	b := a.AsSlice()
	for i := range len(b) / 4 {
		words[i] = binary.NativeEndian.Uint32(b[4*i:])
	}
}

// ends returns the source and the destination.
func (f *bpfFlow) ends() (from, to netip.AddrPort) {
	ports := binary.NativeEndian.AppendUint32(nil, f.Ports)
	from = netip.AddrPortFrom(f.address(f.Source.Words), binary.BigEndian.Uint16(ports))
	to = netip.AddrPortFrom(f.address(f.Destination.Words), binary.BigEndian.Uint16(ports[2:]))
	return from, to
}

func (f *bpfFlow) address(words [4]uint32) netip.Addr {
	var b [16]byte
	for i, word := range words {
		binary.NativeEndian.PutUint32(b[4*i:], word)
	}
	if f.IsIpv6 == 0 {
		return netip.AddrFrom4([4]byte(b[:4]))
	}
	return netip.AddrFrom16(b)
}

// arriving returns the flows of both directions before NAT.
func arriving(t conntrack.Tuples) [2]bpfFlow {
	return [2]bpfFlow{newFlow(t.Protocol, t.Source, t.First), newFlow(t.Protocol, t.Destination, t.ReplyTo)}
}

// leaving returns the flows of both directions after NAT.
func leaving(t conntrack.Tuples) [2]bpfFlow {
	return [2]bpfFlow{newFlow(t.Protocol, t.ReplyTo, t.Destination), newFlow(t.Protocol, t.First, t.Source)}
}
