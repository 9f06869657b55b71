package differential

import (
	"fmt"
	"net/netip"
)

const (
	nodeAS       = 64512
	nodeRouterID = "10.0.0.11"
)

// topology describes a fabric: one node with a link to each peer. The peers run BIRD. Exported fields and
// methods in this package are for the templates in testdata.
type topology struct {
	Name  string
	Peers []peer
	// FRR selects FRR as the reference instead of BIRD. Its template supports numbered eBGP peers.
	FRR bool
	// Transit gives the node an export filter that accepts all routes, so that the peers see its best paths.
	Transit bool
	// Reflector makes the node a route reflector for its iBGP peers.
	Reflector bool
}

// peer is a ToR or a route reflector.
type peer struct {
	N          int // from 1; the node's link to it is ethN
	AS         uint32
	ASOverride bool
	Unnumbered bool
	Password   string
	// Reflector makes the node a client of this peer, which advertises two paths per prefix (ADD-PATH).
	Reflector bool
	// ShortHold sets the hold time to 3 s, so that the peer can have silence events. The others have 90 s,
	// so that the hold timer cannot hide a missing reaction to the loss of carrier.
	ShortHold bool
}

var topologies = []topology{
	{Name: "one-tor", Peers: []peer{
		{N: 1, AS: 65001, Password: "lab-only", ShortHold: true},
	}},
	{Name: "tor-pair", FRR: true, Peers: []peer{
		{N: 1, AS: 65001, ASOverride: true},
		{N: 2, AS: 65001, ASOverride: true, ShortHold: true},
	}},
	{Name: "two-as", Transit: true, Peers: []peer{
		{N: 1, AS: 65001},
		{N: 2, AS: 65002, ShortHold: true},
	}},
	{Name: "unnumbered", Peers: []peer{
		{N: 1, AS: 65001, Unnumbered: true, Password: "lab-only"},
		{N: 2, AS: 65002, Unnumbered: true, ShortHold: true},
	}},
	{Name: "reflector", Peers: []peer{
		{N: 1, AS: nodeAS, Reflector: true, ShortHold: true},
		{N: 2, AS: 65001},
	}},
	{Name: "node-reflects", Reflector: true, Peers: []peer{
		{N: 1, AS: nodeAS, ShortHold: true},
		{N: 2, AS: nodeAS},
		{N: 3, AS: 65001},
	}},
}

func (p peer) Name() string { return fmt.Sprintf("peer%d", p.N) }

func (p peer) Link() string { return fmt.Sprintf("eth%d", p.N) }

func (p peer) IBGP() bool { return p.AS == nodeAS }

// paths is the number of paths that the peer can advertise for one prefix.
func (p peer) paths() int {
	if p.Reflector {
		return 2
	}
	return 1
}

// session is a BGP session between a peer and the node.
type session struct {
	Name               string
	PeerAddr, NodeAddr string
	Families           []family
}

func (p peer) Sessions() []session {
	if p.Unnumbered { // the addresses follow from the MAC addresses in the topology file
		return []session{{p.Name(), fmt.Sprintf("fe80::ff:fe00:%d01", p.N), fmt.Sprintf("fe80::ff:fe00:%d11", p.N), families}}
	}
	var out []session
	for _, f := range families {
		out = append(out, session{p.Name() + f.Name, f.onLink(p.N, 1), f.onLink(p.N, 11), []family{f}})
	}
	return out
}

// family holds the addresses of one address family. There are few prefixes, so that events often hit the same one.
type family struct {
	Name               string // as in BIRD and FRR
	Pool, ServiceRange netip.Prefix
	// external are outside the cluster's ranges. block is in the pool, and belongs to another node.
	external []netip.Prefix
	block    netip.Prefix
	// Formats of addresses.
	link, service, serviceMarker, peerMarker string
}

var families = []family{
	{
		Name: "ipv4", Pool: netip.MustParsePrefix("10.244.0.0/16"), ServiceRange: netip.MustParsePrefix("198.51.100.0/24"),
		external: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("192.0.2.0/24")}, block: netip.MustParsePrefix("10.244.7.0/26"),
		link: "10.%d.0.%d", service: "198.51.100.%d/32", serviceMarker: "198.51.100.1%02d/32", peerMarker: "100.64.%d.%d/32",
	},
	{
		Name: "ipv6", Pool: netip.MustParsePrefix("fd00:244::/64"), ServiceRange: netip.MustParsePrefix("2001:db8:5::/112"),
		external: []netip.Prefix{netip.MustParsePrefix("2001:db8:e::/48")}, block: netip.MustParsePrefix("fd00:244::700/122"),
		link: "fd00:%d::%d", service: "2001:db8:5::%d/128", serviceMarker: "2001:db8:5::1%02d/128", peerMarker: "2001:db8:f:%d::%d/128",
	},
}

func (f family) Has(p netip.Prefix) bool { return p.Addr().Is4() == f.Pool.Addr().Is4() }

func (f family) onLink(peer, host int) string { return fmt.Sprintf(f.link, peer, host) }

func prefixf(format string, args ...any) netip.Prefix {
	return netip.MustParsePrefix(fmt.Sprintf(format, args...))
}

// serviceAddresses returns the Service addresses that the random test advertises and withdraws on the node.
func serviceAddresses() (out []netip.Prefix) {
	for _, f := range families {
		out = append(out, prefixf(f.service, 7))
	}
	return append(out, prefixf(families[0].service, 8))
}

// peerPrefixes are the prefixes that peers advertise. They include the Service addresses, which other nodes serve too.
func peerPrefixes() (out []netip.Prefix) {
	for _, f := range families {
		out = append(append(out, f.external...), f.block)
	}
	return append(out, serviceAddresses()...)
}
