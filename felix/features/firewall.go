package features

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// Probe is a sample packet that the host's firewall must pass. It has real addresses and links, because firewalld's
// zones depend on them.
type Probe struct {
	trace.Packet
	// Traffic completes the sentence "the firewall drops", and may add a remedy.
	Traffic    string
	ReturnLink string // of the route to the source; empty if unknown
	Exempt     bool   // it has numbers.ExemptMark
	NoTrack    string // names the rules that exempt it from conntrack
	Stray      *Stray // nil for the first packet of a connection
}

// Stray describes a later TCP packet of a connection, on a node that has no conntrack entry for it.
type Stray struct {
	FIN     bool // the flag ACK is always set
	Invalid bool
	// The chains of prerouting with these priorities see the packet in this state.
	First, Last int
}

// SamplePort is the TCP port of the probes that stand for any connection.
const SamplePort = 443

// View is the input of the probes of one IP family.
type View struct {
	*model.Snapshot
	Self, Uplink string
	Family       int // 0 for IPv4, 1 for IPv6
}

// Has reports whether an address is of the view's family.
func (v View) Has(a netip.Addr) bool { return model.FamilyIndex(a.Is6()) == v.Family }

// Anywhere returns the address that stands for any address outside the cluster.
func (v View) Anywhere() netip.Addr {
	return [2]netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}[v.Family]
}

// PodAddress returns an address in a block of this node or of another one, or the zero Addr.
func (v View) PodAddress(local bool) netip.Addr {
	for _, b := range v.Blocks {
		if v.Has(b.CIDR.Addr()) && b.Node != "" && (b.Node == v.Self) == local && !b.CIDR.IsSingleIP() {
			return b.CIDR.Addr()
		}
	}
	return netip.Addr{}
}

// FromNode completes the probe of a tunnel's packet from another node. It returns nothing if there is no such node.
func (v View) FromNode(protocol uint8, port int, p Probe) []Probe {
	self, v6 := v.Node(v.Self), v.Family == 1
	other := slices.IndexFunc(v.Nodes, func(n model.Node) bool { return n.Name != v.Self && n.Address(v6).IsValid() })
	if self == nil || !self.Address(v6).IsValid() || other < 0 {
		return nil
	}
	p.Packet = trace.Packet{Src: v.Nodes[other].Address(v6), Dst: self.Address(v6), In: v.Uplink, Protocol: protocol, DstPort: uint16(port)}
	p.Traffic += " of other nodes"
	p.ReturnLink = v.Uplink
	return []Probe{p}
}
