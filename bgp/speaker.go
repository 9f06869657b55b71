// Package bgp decides, without any I/O, what the BGP speaker of one node should do: which
// sessions it keeps and what it advertises over them. It owns the meaning of Calico's
// BGPConfiguration, BGPPeer and of the route reflector annotations; how the speaker is
// brought there is the matter of bgp/gobgp.
package bgp

import (
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// Defaults of a session.
const (
	DefaultPort        = numbers.BGPPort
	DefaultHoldTime    = 90 * time.Second
	DefaultRestartTime = 120 * time.Second
	// DefaultMaxPrefixes is ten times what fabrics have, and a fifth of the Internet's table.
	// docs/reference/benchmarks.md has the memory that routes need.
	DefaultMaxPrefixes = 200_000
	// DefaultWorkloadPrefixes are those of a pod, which speaks for what runs in it.
	DefaultWorkloadPrefixes = 1_000
)

// MaxPasswordLen is the longest TCP MD5 key that Linux takes, in bytes
// (include/uapi/linux/tcp.h, TCP_MD5SIG_MAXKEYLEN).
const MaxPasswordLen = 80

// Speaker is the whole desired state of this node's BGP speaker. Equal inputs give equal
// Speakers: every slice is sorted.
type Speaker struct {
	ASN        uint32
	RouterID   netip.Addr // always IPv4 in form (RFC 6286)
	ListenPort uint16
	// ListenAddrs are the addresses to listen on, one of each family that the node has:
	// the unspecified address, or the node's own with bindMode NodeIP.
	ListenAddrs []netip.Addr
	Peers       []Peer   // by Addr, which is unique
	Awaited     []string // links and default routes on which a router is to be a peer, and none was found yet; sorted
	Adverts     []Advert // by Prefix, which is unique
	// Egress are the prefixes of the Adverts that are egress addresses, sorted. The kernel gets their learned routes.
	Egress []netip.Prefix
	// Unadvertised has the cause for each held egress address that no router receives.
	Unadvertised map[netip.Addr]model.Problem
	// Own are this node's addresses: a route to one of them is taken from nobody.
	Own []netip.Addr
	// Near are the addresses of other nodes on the subnets that this node's addresses
	// stand in. A route to one of them that an eBGP peer tells is passed on to nobody: who
	// is on the subnet needs none, and would be led away from it.
	Near []netip.Addr
	// Exchange says which routes nodes tell each other beside their own; nil: all.
	Exchange *Exchange
	// PrefixCommunities are added to re-advertised routes that no BGPFilter has accepted. Adverts have them already.
	PrefixCommunities []model.PrefixCommunities
	// Direct says which nodes tell an external peer of this node their routes themselves, so that this node does not
	// pass them on to it. By Peer, which is unique.
	Direct []Direct
	// Subnets are those of this node's addresses. A peer on one of them that this node passes a route on to gets the
	// address of the node that it leads to, if that is on it, too (RFC 4271, section 5.1.3).
	Subnets []netip.Prefix
	// GracefulShutdown asks the peers to prefer other ways to all that this node announces, since
	// it is about to leave (RFC 8326).
	GracefulShutdown bool
	// Left are the routers whose sessions carry traffic only if no other session has the route, sorted.
	Left []netip.Addr
	// Detoured are the routers of Left that should also prefer a longer path to this node.
	Detoured []netip.Addr
	// Filters are those that the peers name, as far as they are there, by name.
	Filters []model.BGPFilter
	// Links are this node's, by name; they are known where a filter asks for them.
	Links []Link
	// Priority4 and Priority6 are those that filters see of what this node originates.
	Priority4, Priority6 int
	// ElevatedPriorities are those of migrated virtual machines. They are set only if an export rule has a priority.
	ElevatedPriorities []int
	// ExpectedLocalPrefs are values that Adverts may soon have. A new value needs a new policy, which delays its route.
	ExpectedLocalPrefs []uint32
}

// Direct are the nodes, by their addresses, that have a session of their own with an external peer.
type Direct struct {
	Peer  netip.Addr
	Nodes []netip.Addr // sorted
}

// Link is one of the node's links.
type Link struct {
	Name string
	// Nets are the subnets on it, and 0.0.0.0/0 or ::/0 where a default route leads over it.
	Nets []netip.Prefix
}

// Exchange limits what goes from node to node. What lies within Inside does. What leads to
// nodes (Toward) does, too, so that a node without a session with a router of its own reaches
// the others; but only by way of one of Routers, so that a host which got itself a session as a
// node cannot attract it. Other routes that eBGP peers tell stay with the node that has the
// session. Peers that are not nodes receive learned routes only within Inside. All are sorted.
type Exchange struct {
	Inside  []netip.Prefix
	Toward  []Range
	Routers []netip.Addr // those that BGPPeers name
	// Unexported are the pools with disableBGPExport. Learned routes inside them are accepted, but not re-advertised.
	Unexported []netip.Prefix
}

// Range is all prefixes within Prefix that are no longer than Max.
type Range struct {
	Prefix netip.Prefix
	Max    int
}

// Peer is one session. An IPv4 session carries IPv4 unicast and an IPv6 one IPv6 unicast; one
// with a link-local address carries both, as far as the peer wants them (RFC 8950).
type Peer struct {
	Addr     netip.Addr
	Port     uint16 // never 0
	ASN      uint32 // 0: any but LocalASN; the peer tells it
	LocalASN uint32 // never 0: the AS number that this node shows on the session
	Password string // TCP MD5 (RFC 2385); secret, never logged; empty means none
	// LocalAddr is the address the session must start from; the zero Addr leaves the
	// choice to the kernel.
	LocalAddr netip.Addr
	// TTLSecurity is the number of hops to the peer with GTSM (RFC 5082); 0 means off.
	TTLSecurity uint8
	// Multihop lets an eBGP session cross routers.
	Multihop bool
	// RRClient makes the peer a client of this route reflector of cluster ClusterID
	// (RFC 4456).
	RRClient  bool
	ClusterID netip.Addr
	// SameCluster is set where both ends reflect routes for one cluster: the peer would drop
	// what this node reflects to it (RFC 4456, section 8), and has it from the clients.
	SameCluster bool
	// AddPath offers the peer all paths of a prefix (RFC 7911). A route reflector sets it for routers that receive
	// the original next hops. Nodes get the best path only: every node advertises the Service ranges, so the number
	// of paths would grow with the square of the cluster's size.
	AddPath bool
	// RestartTime is how long the peer shall keep our routes while we restart (RFC 4724,
	// section 3), whole seconds.
	RestartTime time.Duration
	Keepalive   time.Duration
	HoldTime    time.Duration
	AllowOwnAS  int // how often our AS number may stand in the AS_PATH of what it sends
	NextHopMode model.NextHopMode
	Detection   model.Detection
	// Filters names BGPFilters, in order, with commas between them. One that the Speaker does
	// not have lets nothing pass.
	Filters string
	// MaxPrefixes is how many routes of a family the peer may tell before its session ends; 0:
	// any number.
	MaxPrefixes uint32
	Mesh        bool   // from the node-to-node mesh
	Resource    string // name of the BGPPeer; empty for Mesh
	Node        string // the node at the other end, where it is one of ours
	// Workload is the pod at the other end ("namespace/name"), where it is one of this node, and Link the
	// host's end of its link, on which LocalAddr stands.
	Workload, Link string
}

// IBGP reports whether the session is internal.
func (p *Peer) IBGP() bool { return p.ASN == p.LocalASN }

// MinTTL is the lowest TTL accepted from the peer with GTSM (RFC 5082, section 3), as BIRD
// and Calico count hops: a neighbour on the link is one hop away and must send 255.
func (p *Peer) MinTTL() uint8 { return 255 - p.TTLSecurity + 1 }

// SameSession reports whether p and o are set up alike; where they come from does not count, nor who
// watches the path.
func (p Peer) SameSession(o Peer) bool {
	p.Mesh, p.Resource, p.Node, p.Detection = o.Mesh, o.Resource, o.Node, o.Detection
	p.Workload, p.Link = o.Workload, o.Link
	return p == o
}

// LogValue keeps the password out of logs.
func (p Peer) LogValue() slog.Value {
	return slog.GroupValue(slog.String("address", p.Addr.String()), slog.Uint64("asn", uint64(p.ASN)))
}

// Equal reports whether both say the same.
func (s *Speaker) Equal(o *Speaker) bool {
	if s == nil || o == nil {
		return s == o
	}
	x, y := *s, *o // adverts may be thousands, which reflection takes long for
	x.Adverts, y.Adverts = nil, nil
	return slices.EqualFunc(s.Adverts, o.Adverts, Advert.Equal) && reflect.DeepEqual(x, y)
}

// SameGlobal reports whether both can be served by one running BGP instance: what it cannot
// change while it runs is equal.
func (s *Speaker) SameGlobal(o *Speaker) bool {
	return s.ASN == o.ASN && s.RouterID == o.RouterID && s.ListenPort == o.ListenPort &&
		slices.Equal(s.ListenAddrs, o.ListenAddrs)
}

// Ports returns the TCP ports of the peers. The usual one is always among them.
func (s *Speaker) Ports() []uint16 {
	out := []uint16{DefaultPort}
	for i := range s.Peers {
		out = append(out, s.Peers[i].Port)
	}
	slices.Sort(out)
	return slices.Compact(out)
}
