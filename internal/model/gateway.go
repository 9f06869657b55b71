package model

import "net/netip"

// GatewayFamilies selects the default routes whose gateways are BGP peers. The empty value selects none.
type GatewayFamilies string

// The values of a BGPPeer's .spec.peerDefaultGateway.
const (
	GatewayIPv4      GatewayFamilies = "IPv4"
	GatewayIPv6      GatewayFamilies = "IPv6"
	GatewayDualStack GatewayFamilies = "DualStack"
)

// Selects reports whether a node peers with the gateways of its IPv4 or IPv6 default route. GatewayDualStack omits a
// family in which the node has no address.
func (f GatewayFamilies) Selects(n *Node, v6 bool) bool {
	switch f {
	case GatewayIPv4:
		return !v6
	case GatewayIPv6:
		return v6
	case GatewayDualStack:
		return n.Address(v6).IsValid()
	}
	return false
}

// AnyGateway returns the RouterSession.Router that stands for a node's default gateways. Only that node knows their
// addresses.
func AnyGateway(v6 bool) netip.Addr {
	if v6 {
		return netip.IPv6Unspecified()
	}
	return netip.IPv4Unspecified()
}
