// Package external has the parts of a VXLAN device in external mode that egress addresses and the balancer share. Each
// route of such a device has its outer header, so the device needs no entry for each node.
package external

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// The attributes of a route's outer header, which the netlink library lacks. Both families have the same numbers
// (LWTUNNEL_IP_* and LWTUNNEL_IP6_* in linux/lwtunnel.h).
const (
	attrOuterID    = 1
	attrOuterDst   = 2
	attrOuterSrc   = 3
	attrOuterTTL   = 4
	attrOuterFlags = 6

	outerChecksum = 0x01 // TUNNEL_CSUM; IPv6 requires it, and GRO needs it
	outerTTL      = 64
)

// Outer is the outer header of a route's packets.
type Outer struct {
	Local, Remote netip.Addr
	VNI           int
}

// ParseOuter parses the attribute RTA_ENCAP.
func ParseOuter(attrs []byte) (out Outer) {
	for typ, v := range nlmsg.Attributes(attrs) {
		switch addr, _ := netip.AddrFromSlice(v); {
		case typ == attrOuterID && len(v) == 8:
			out.VNI = int(binary.BigEndian.Uint64(v))
		case typ == attrOuterDst:
			out.Remote = addr
		case typ == attrOuterSrc:
			out.Local = addr
		}
	}
	return out
}

// Encode appends the attributes RTA_ENCAP_TYPE and RTA_ENCAP.
func (o Outer) Encode(e *nlmsg.Encoder) {
	typ := uint16(unix.LWTUNNEL_ENCAP_IP)
	if o.Remote.Is6() {
		typ = unix.LWTUNNEL_ENCAP_IP6
	}
	e.Bytes(unix.RTA_ENCAP_TYPE, binary.NativeEndian.AppendUint16(nil, typ)...)
	outer := e.BeginAttr(unix.RTA_ENCAP | nlmsg.Nested)
	e.Bytes(attrOuterID, binary.BigEndian.AppendUint64(nil, uint64(o.VNI))...)
	e.Bytes(attrOuterDst, o.Remote.AsSlice()...)
	e.Bytes(attrOuterSrc, o.Local.AsSlice()...)
	e.Bytes(attrOuterTTL, outerTTL)
	e.Big16(attrOuterFlags, outerChecksum)
	e.EndAttr(outer)
}

// Between returns the outer addresses of the packets from one node to another, and whether they are the addresses of
// WireGuard devices. Those belong to the nodes' blocks, so the packets are encrypted whenever the pods' traffic is. It
// returns the zero Outer if no tunnel is possible, or if required encryption forbids it.
func Between(wg *model.WireGuard, from, to *model.Node, v6 bool) (out Outer, encrypted bool) {
	family := model.FamilyIndex(v6)
	inside := Outer{Local: from.WireGuard[family].Addr, Remote: to.WireGuard[family].Addr}
	plain := Outer{Local: from.Address(v6), Remote: to.Address(v6)}
	switch {
	case wg.Devices[family].Enabled && inside.IsValid():
		return inside, true
	case !wg.Required && plain.IsValid():
		return plain, false
	}
	return Outer{}, false
}

// IsValid reports whether both addresses are set.
func (o Outer) IsValid() bool { return o.Local.IsValid() && o.Remote.IsValid() }

// MTU returns the size of the largest inner packet that fits an uplink, in bytes.
func MTU(wg *model.WireGuard, uplink int, v6 bool) int {
	family := model.FamilyIndex(v6)
	if wg.Devices[family].Enabled {
		uplink = wg.MTU(family, uplink)
	}
	return uplink - [2]model.Tunnel{model.TunnelVXLAN4, model.TunnelVXLAN6}[family].Overhead()
}
