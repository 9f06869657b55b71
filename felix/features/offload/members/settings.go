package members

import (
	"cmp"
	"net/netip"
	"reflect"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Settings are the parts of the configuration that select links and connections.
type Settings struct {
	Enabled   bool
	Pattern   string // of the uplinks
	Detect    bool   // the uplinks are members without a pattern
	Encrypted bool   // WireGuard is enabled

	VXLANPort uint16
	DNSPorts  []uint16 // sorted
	Balanced  []netip.Prefix
}

// Equal reports whether two settings select the same links and connections.
func (s Settings) Equal(other Settings) bool { return reflect.DeepEqual(s, other) }

// Next returns the settings after a snapshot. always enables the offload regardless of the FelixConfiguration.
//
// A configuration that may lack the operator's pattern detects no uplinks, because their connections would bypass the
// host's firewall.
func (s Settings) Next(snap *model.Snapshot, always bool) Settings {
	f := &snap.Felix
	if !f.FlowOffload && !always {
		return Settings{}
	}
	incomplete := snap.FelixUnknown && !snap.Saved
	next := Settings{
		Enabled:   true,
		Pattern:   f.FlowOffloadLinks,
		Detect:    always && !incomplete && f.FlowOffloadLinks == "",
		Encrypted: f.WireGuard.Enabled(),
		VXLANPort: uint16(cmp.Or(f.VXLANPort, model.DefaultVXLANPort)),
		DNSPorts:  []uint16{53}, // always, so that the first policy with names usually ends no offload
		Balanced:  snap.BGP.Balancer.Ranges,
	}
	if snap.DNSServers.Pending {
		next.DNSPorts = append(next.DNSPorts, s.DNSPorts...)
	}
	for _, server := range slices.Concat(snap.DNSServers.Trusted, snap.DNSServers.NodeLocal) {
		next.DNSPorts = append(next.DNSPorts, server.Port())
	}
	slices.Sort(next.DNSPorts)
	next.DNSPorts = slices.Compact(next.DNSPorts)
	return next
}

// Exclusion returns why a connection must use the normal path, or "". first is its destination before DNAT, and port
// its destination port after DNAT.
func (s Settings) Exclusion(protocol uint8, first netip.AddrPort, port uint16) string {
	switch {
	case protocol != model.ProtocolTCP && protocol != model.ProtocolUDP:
		return "only TCP and UDP are offloaded"
	case protocol == model.ProtocolUDP && port == s.VXLANPort:
		return "VXLAN uses this port, and its guard must see each packet"
	case slices.ContainsFunc(s.Balanced, func(n netip.Prefix) bool { return n.Contains(first.Addr()) }):
		return "the address is in a balanced range, and the balancer must see each packet"
	case slices.Contains(s.DNSPorts, first.Port()):
		return "DNS uses this port, and policy by name must see its answers"
	}
	return ""
}
