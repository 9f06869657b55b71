// Package model is the vocabulary that every part of Causeway understands: what the
// cluster is (Snapshot), what runs on this node (Endpoint) and what should stand in the
// kernel (Route). It holds data and no behaviour beyond ordering and identity, and it
// imports the standard library only, so that pure packages can depend on it alone.
//
// Values reachable from a published Snapshot are immutable: whoever wants another state
// makes another value.
//
// Types with json tags are stored on disk or sent between processes, and other releases read them. Go names may
// change, but tags must not. A new field needs a tag, and a line in internal/datastore/watch/last/testdata/keys.txt.
package model

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/netip"
	"slices"
	"time"
)

// Object names one resource of the datastore, for logs, errors and conditions.
type Object struct {
	Kind      string `json:"kind"`                // "IPPool", "BGPPeer", "Node", ...
	Namespace string `json:"namespace,omitempty"` // empty for cluster-scoped kinds
	Name      string `json:"name"`
}

func (o Object) String() string {
	if o.Namespace != "" {
		return o.Kind + " " + o.Namespace + "/" + o.Name
	}
	return o.Kind + " " + o.Name
}

// Problem is something in the datastore that disables itself or is not acted on (I6).
// Problems are part of the Snapshot, so that every surface shows the same ones.
type Problem struct {
	Object  Object `json:"object"`
	Source  string `json:"source,omitempty"`  // where it was read: "pools.yaml document 2"; empty for the Kubernetes API
	Field   string `json:"field,omitempty"`   // JSON path, ".spec.blockSize"; empty when the whole object is meant
	Message string `json:"message"`           // what is wrong and what would be right
	Ignored bool   `json:"ignored,omitempty"` // true: the object is in force and only Field is not acted on; false: the object (or its newest version) is not in force

	// Code selects a more specific kind of package fault than Ignored does. Optional.
	Code string `json:"-"`
}

// KindFile is the Kind of a Problem's Object where a file is meant, and no object in it. Its Source names the file, too.
const KindFile = "File"

func (p Problem) String() string {
	s := p.Object.String()
	if p.Source != "" && p.Object.Kind == KindFile {
		s = p.Source
	} else if p.Source != "" {
		s = p.Source + ": " + s
	}
	if p.Field != "" {
		s += ": " + p.Field
	}
	return s + ": " + p.Message
}

// Selector is a compiled Calico selector; internal/match/selector makes them.
type Selector interface {
	Matches(labels map[string]string) bool
	String() string
}

// Snapshot is everything the agent knows about the cluster at one moment, already
// validated and defaulted. Slices are sorted by name or address.
type Snapshot struct {
	Revision uint64 `json:"Revision"` // increases with every snapshot that a source publishes
	Nodes    []Node `json:"Nodes"`
	Pools    []Pool `json:"Pools"`
	// Blocks are those this node needs: its own, those it borrows from, and all of them where
	// routes come from blocks (VXLAN, WireGuard).
	Blocks []Block `json:"Blocks"`
	// BlocksKnown: Blocks holds all that this node needs. While it does not, a block that is
	// missing may be there, and no route that a block made may be taken for stale (I4).
	BlocksKnown  bool           `json:"BlocksKnown"`
	Reservations []netip.Prefix `json:"Reservations"`
	// Saved is set if the snapshot comes from the previous agent's cache, which may be older than the kernel's state.
	Saved bool `json:"-"`
	// SharedKey is the key in a directory's Secret causeway-announce. It is never logged or saved.
	SharedKey []byte `json:"-"`
	// FelixUnknown is set if a FelixConfiguration of this node may exist without a valid version, or if Saved is set.
	FelixUnknown bool `json:"-"`
	// FelixDefault is set if the FelixConfiguration "default" has a valid version.
	FelixDefault bool `json:"FelixDefault,omitempty"`
	// Connected are subnets of this node's links that a pool touches (felix/routing/link); no datastore knows them.
	Connected []netip.Prefix `json:"-"`
	IPAM      IPAMConfig     `json:"IPAM"`
	BGP       BGPConfig      `json:"BGP"`   // cluster-wide configuration with this node's overrides merged in
	Felix     Felix          `json:"Felix"` // cluster-wide configuration with this node's overrides merged in
	Peers     []BGPPeer      `json:"Peers"`
	BFD       []BFDTimers    `json:"BFD"` // for this node; the first entry that matches an interface applies
	// Filters are those that Peers and BGP.MeshFilters name and of which a version is valid.
	Filters []BGPFilter `json:"Filters"`
	// Egress are the egress addresses, sorted. While Felix.Egress is enabled and EgressKnown is not set, some may be
	// missing (I4).
	Egress      []EgressAddress `json:"Egress,omitempty"`
	EgressKnown bool            `json:"EgressKnown,omitempty"`
	// APIService has the cluster IPs of the Service default/kubernetes while egress addresses are enabled.
	APIService []netip.Addr `json:"APIService,omitempty"`
	// DNSServers may be Pending while no policy or network set of the cluster has DNS names, unless Felix.DNS.AllPods is set.
	DNSServers DNSServers `json:"DNSServers,omitzero"`
	Problems   []Problem  `json:"Problems"`
}

// Node returns the node with that name, or nil.
func (s *Snapshot) Node(name string) *Node {
	i, ok := slices.BinarySearchFunc(s.Nodes, name, func(n Node, name string) int { return cmp.Compare(n.Name, name) })
	if !ok {
		return nil
	}
	return &s.Nodes[i]
}

// Subnets are those that hosts stand in, each once: of the nodes' addresses as far as the datastore tells, and
// Connected.
func (s *Snapshot) Subnets() []netip.Prefix {
	out := slices.Clone(s.Connected)
	seen := map[netip.Prefix]struct{}{}
	for _, p := range out {
		seen[p] = struct{}{}
	}
	var last [2]netip.Prefix // by family; most nodes are in the subnet of the previous one
	for i := range s.Nodes {
		for f, p := range [...]netip.Prefix{s.Nodes[i].IPv4, s.Nodes[i].IPv6} {
			if !p.IsValid() || p.IsSingleIP() || p.Bits() == last[f].Bits() && last[f].Contains(p.Addr()) {
				continue
			}
			p = p.Masked()
			last[f] = p
			if _, known := seen[p]; !known {
				seen[p] = struct{}{}
				out = append(out, p)
			}
		}
	}
	return out
}

// Inside reports whether a route to block would lead addresses of one of subnets away from
// their link. Gateways, resolvers and whoever else is on it may have any of them, so that only
// the pods' own addresses are routed there, and never the block.
func Inside(block netip.Prefix, subnets []netip.Prefix) bool {
	return slices.ContainsFunc(subnets, func(s netip.Prefix) bool { return s.Bits() < block.Bits() && s.Contains(block.Addr()) })
}

// Node is what other nodes and BGP need to know of a node.
type Node struct {
	Name   string            `json:"Name"`
	Labels map[string]string `json:"Labels"`
	// IPv4 and IPv6 are the addresses the node is reached at, with the length of the
	// subnet they stand in; the zero Prefix where the node has none. The length is that
	// of the address alone (32, 128) when the datastore does not tell.
	IPv4 netip.Prefix `json:"IPv4"`
	IPv6 netip.Prefix `json:"IPv6"`
	// InternalIPs are all that the Node's status lists as such, and OtherIPs what else is an address there. Where the
	// datastore is Kubernetes a Snapshot knows them of this node alone.
	InternalIPs []netip.Addr `json:"InternalIPs"`
	OtherIPs    []netip.Addr `json:"OtherIPs"`
	// ASN is the node's own AS number (annotation projectcalico.org/ASNumber); 0 means
	// the cluster's.
	ASN uint32 `json:"ASN"`
	// ListenPort is where the node's speaker takes sessions (listenPort of its own
	// BGPConfiguration or of the cluster's); 0 means 179.
	ListenPort uint16 `json:"ListenPort"`
	// RouteReflectorClusterID makes the node a route reflector (RFC 4456); the zero
	// Addr means it is none. Annotation projectcalico.org/RouteReflectorClusterID.
	RouteReflectorClusterID netip.Addr `json:"RouteReflectorClusterID"`
	// Drain asks the node to leave the fabric (annotation causeway-net.github.io/drain).
	Drain bool `json:"Drain"`
	// Tunnels are the node's ends of the encapsulations, by Tunnel.
	Tunnels [Tunnels]TunnelEnd `json:"Tunnels"`
	// WireGuard are the node's WireGuard devices of IPv4 and IPv6.
	WireGuard [2]WireGuardEnd `json:"WireGuard,omitzero"`
	// EgressPorts is the text of the node's ports.Claim. It is empty unless its agent supports and uses port ranges.
	EgressPorts string `json:"EgressPorts,omitzero"`
	// PodCIDRs are those of the Node's spec. With the Kubernetes datastore only this node has them.
	PodCIDRs []netip.Prefix `json:"PodCIDRs,omitempty"`
}

// Address is the address the node is reached at in one family; the zero Addr: it has none.
func (n *Node) Address(v6 bool) netip.Addr {
	if v6 {
		return n.IPv6.Addr()
	}
	return n.IPv4.Addr()
}

// Addresses are all that the node sends from: those it is reached at, every InternalIP, and the addresses of its
// tunnels. Calico's automatic HostEndpoints have the same as expectedIPs
// (kube-controllers/pkg/controllers/node/hostendpoints.go).
func (n *Node) Addresses() []netip.Addr {
	var out []netip.Addr
	add := func(addrs ...netip.Addr) {
		for _, a := range addrs {
			if a.IsValid() && !slices.Contains(out, a) {
				out = append(out, a)
			}
		}
	}
	add(n.IPv4.Addr(), n.IPv6.Addr())
	add(n.InternalIPs...)
	for _, t := range n.Tunnels {
		add(t.Addr)
	}
	add(n.WireGuard[0].Addr, n.WireGuard[1].Addr)
	return out
}

// EncapMode says when a pool's traffic is encapsulated.
type EncapMode string

// The modes of .spec.ipipMode and .spec.vxlanMode.
const (
	EncapNever       EncapMode = "Never"
	EncapAlways      EncapMode = "Always"
	EncapCrossSubnet EncapMode = "CrossSubnet"
)

// Use is one of a pool's .spec.allowedUses.
type Use string

// The uses of a pool.
const (
	UseWorkload     Use = "Workload"
	UseTunnel       Use = "Tunnel"
	UseLoadBalancer Use = "LoadBalancer"
)

// Pool is an IPPool in force.
type Pool struct {
	Name              string       `json:"Name"`
	CIDR              netip.Prefix `json:"CIDR"`
	BlockSize         int          `json:"BlockSize"` // prefix length of a block, 20-32 for IPv4 and 116-128 for IPv6
	NodeSelector      Selector     `json:"NodeSelector"`
	NamespaceSelector Selector     `json:"NamespaceSelector"` // nil selects all
	IPIPMode          EncapMode    `json:"IPIPMode"`
	VXLANMode         EncapMode    `json:"VXLANMode"`
	NATOutgoing       bool         `json:"NATOutgoing"`
	Disabled          bool         `json:"Disabled"` // no new allocations; existing ones are kept
	DisableBGPExport  bool         `json:"DisableBGPExport"`
	Manual            bool         `json:"Manual"`      // assignmentMode Manual: only on request by name or address
	AllowedUses       []Use        `json:"AllowedUses"` // empty only when a pool for tunnels alone is being deleted
	RouteAttributes                // for routes advertised within CIDR
	Steering                       // for Service addresses within CIDR
	// Gateway is the first EgressGateway that takes its addresses from the pool, as namespace/name. Pods get none then.
	Gateway string `json:"Gateway,omitempty"`
	// UsePodCIDR limits each node to the blocks inside its podCIDR. PodCIDR is that of this node. It is the zero Prefix
	// unless it is inside CIDR and has room for a block.
	UsePodCIDR bool         `json:"UsePodCIDR,omitzero"`
	PodCIDR    netip.Prefix `json:"PodCIDR,omitzero"`
	// MaxVacant and ExternalHostRoutes are AnnotationMaxVacant and AnnotationExternalHostRoutes.
	MaxVacant          *int `json:"MaxVacant,omitempty"`
	ExternalHostRoutes bool `json:"ExternalHostRoutes,omitzero"`
	// Deletion is set for a deleted pool that still has blocks. Such a pool is also Disabled.
	Deletion PoolDeletion `json:"Deletion,omitzero"`
}

// InPool reports whether the block is one that a pool in force has: within it, and of its
// block size.
func (s *Snapshot) InPool(block netip.Prefix) bool {
	return slices.ContainsFunc(s.Pools, func(p Pool) bool {
		return block.Bits() == p.BlockSize && p.CIDR.Bits() <= block.Bits() && p.CIDR.Contains(block.Addr())
	})
}

// HasVXLANMode reports whether the pool's vxlanMode encapsulates any traffic.
func (p *Pool) HasVXLANMode() bool {
	return p.VXLANMode == EncapAlways || p.VXLANMode == EncapCrossSubnet
}

// Allows reports whether the pool may be used so.
func (p *Pool) Allows(u Use) bool { return slices.Contains(p.AllowedUses, u) }

// Block is an IPAMBlock as the parts outside ipam see it.
type Block struct {
	CIDR netip.Prefix `json:"CIDR"`
	Node string       `json:"Node"` // the node that owns the block; empty when it has no affinity
	// Lent are its addresses that other nodes hold, sorted.
	Lent []Loan `json:"Lent"`
	// Waiting are the marks (NodeMark) of nodes that wait for an address of the block:
	// what others have put by in it would do. Known of blocks that are read in full.
	Waiting []string `json:"Waiting"`
	// Stranger is the generation of the block's object if no agent wrote it, else 0: another client of Calico's
	// IPAM may have taken or freed addresses. Known of blocks that are read in full.
	Stranger int64 `json:"Stranger"`
	// Shared are the addresses of migrating virtual machines, sorted. Only blocks that are read in full have them.
	Shared []SharedAddress `json:"Shared,omitempty"`
}

// NodeMark returns what stands for a node in labels: 16 hex digits, whatever the length of
// its name.
func NodeMark(node string) string {
	sum := sha256.Sum256([]byte(node))
	return hex.EncodeToString(sum[:8])
}

// Loan is an address of a block that another node than the owner holds.
type Loan struct {
	Addr netip.Addr `json:"Addr"`
	Node string     `json:"Node"`
}

// IPAMConfig is the IPAMConfiguration named "default", defaulted.
type IPAMConfig struct {
	StrictAffinity     bool          `json:"StrictAffinity"`
	AutoAllocateBlocks bool          `json:"AutoAllocateBlocks"`
	MaxBlocksPerHost   int           `json:"MaxBlocksPerHost"` // never 0: defaulted to 20
	Cooldown           time.Duration `json:"Cooldown"`         // how long a released address is not reused
	// NoVMPersistence is set by kubeVirtVMAddressPersistence: Disabled.
	NoVMPersistence bool `json:"NoVMPersistence,omitempty"`
}

// BGPConfig is the BGPConfiguration "default" merged with "node.<name>" for this node.
type BGPConfig struct {
	// Unknown: the configuration is there and no version of it was ever valid. What follows
	// are defaults without the mesh, and peers that are not known now may have told routes
	// that the kernel still holds.
	Unknown         bool          `json:"Unknown"`
	ASN             uint32        `json:"ASN"`          // never 0: defaulted to 64512
	Mesh            bool          `json:"Mesh"`         // nodeToNodeMeshEnabled, default true
	MeshPassword    string        `json:"MeshPassword"` // secret; never logged
	MeshRestartTime time.Duration `json:"MeshRestartTime"`
	MeshDetection   Detection     `json:"MeshDetection"`
	// MeshFilters names the BGPFilters of the mesh, in order (an annotation).
	MeshFilters []string `json:"MeshFilters"`
	ListenPort  uint16   `json:"ListenPort"` // never 0: defaulted to 179
	BindNodeIP  bool     `json:"BindNodeIP"` // bindMode NodeIP: listen on the node's addresses only
	// Communities attached to adverts inside a prefix (prefixAdvertisements, with named
	// communities resolved); each is "aa:nn" (RFC 1997) or "aa:bb:cc" (RFC 8092).
	PrefixCommunities []PrefixCommunities `json:"PrefixCommunities"`
	// RoutePriority4 and RoutePriority6 are the kernel metrics of learned routes
	// (ipv4NormalRoutePriority, ipv6NormalRoutePriority), defaulted to 1024.
	RoutePriority4 int `json:"RoutePriority4"`
	RoutePriority6 int `json:"RoutePriority6"`
	// PassOn are prefixes beside the pools within which nodes tell each other routes that
	// they learned: the ranges of Services, and what the operator adds (an annotation).
	PassOn []netip.Prefix `json:"PassOn"`
	// Routers are the peerIPs of BGPPeers that are left out of Peers, since their passwords
	// are no business of this node, and Elsewhere are the sessions that other nodes have with them.
	Routers   []netip.Addr    `json:"Routers"`
	Elsewhere []RouterSession `json:"Elsewhere"`
	// Locked names the BGPPeers of this node that stay down since their passwords are not there; sorted.
	Locked []string `json:"Locked"`
	// OwnLinks and OtherLinks choose by name the links whose addresses this node announces: those
	// that one of the former matches, and none of the latter (an annotation, ignoredInterfaces).
	OwnLinks   []string `json:"OwnLinks"`
	OtherLinks []string `json:"OtherLinks"`
	// WorkloadPeering4 and WorkloadPeering6 are the addresses at which pods that are BGP peers find
	// their node, whichever it is (localWorkloadPeeringIPV4 and IPV6); the zero Addr: none.
	WorkloadPeering4 netip.Addr `json:"WorkloadPeering4"`
	WorkloadPeering6 netip.Addr `json:"WorkloadPeering6"`
	// Services are the ranges whose Services are announced.
	Services ServiceRanges `json:"Services"`
	Balancer Balancer      `json:"Balancer,omitzero"`

	LinkProbes LinkProbes `json:"LinkProbes,omitzero"`
	// PriorityAsLocalPref derives the default LOCAL_PREF of own routes from RoutePriority4 and RoutePriority6. It is set
	// only beside Calico 3.32 or newer.
	PriorityAsLocalPref bool `json:"PriorityAsLocalPref,omitempty"`
}

// RouterSession is the session of a node with the peerIP of a BGPPeer, or with AnyGateway.
type RouterSession struct {
	Node   string     `json:"Node"`
	Router netip.Addr `json:"Router"`
}

// PrefixCommunities attaches communities to what is advertised within CIDR.
type PrefixCommunities struct {
	CIDR        netip.Prefix `json:"CIDR"`
	Communities []string     `json:"Communities"`
}

// BGPPeer is a BGPPeer resource in force. Which nodes it applies to and which addresses
// it stands for is decided in package bgp.
type BGPPeer struct {
	Name    string    `json:"Name"`
	Created time.Time `json:"Created"` // zero in a directory datastore
	// Scope: Node names one node, NodeSelector selects several; both empty mean all.
	Node         string   `json:"Node"`
	NodeSelector Selector `json:"NodeSelector"`
	// Remote end: either PeerIP (with PeerPort, 0 meaning 179 or the peer node's
	// listenPort) and ASN; or PeerInterface, the link to a router, and its ASN, where 0 is any
	// other than the node's; or PeerSelector, which selects nodes; or WorkloadSelector.
	PeerIP        netip.Addr `json:"PeerIP"`
	PeerPort      uint16     `json:"PeerPort"`
	PeerInterface string     `json:"PeerInterface"`
	ReachableBy   netip.Addr `json:"ReachableBy"` // the gateway to PeerIP; if zero, the kernel's routes are used
	PeerSelector  Selector   `json:"PeerSelector"`
	// DefaultGateway makes the node's default gateways the remote end. ASN is as with PeerInterface.
	DefaultGateway GatewayFamilies `json:"DefaultGateway,omitempty"`
	// WorkloadSelector selects pods of the node; ASN is theirs.
	WorkloadSelector Selector `json:"WorkloadSelector"`
	ASN              uint32   `json:"ASN"`
	LocalASN         uint32   `json:"LocalASN"` // 0: the node's
	Password         string   `json:"Password"` // secret; never logged
	// SourceNodeIP: the session starts from the node's address (sourceAddress
	// UseNodeIP, the default); otherwise from the address the kernel picks.
	SourceNodeIP  bool          `json:"SourceNodeIP"`
	TTLSecurity   uint8         `json:"TTLSecurity"`   // hops, RFC 5082; 0: off, eBGP is multihop
	KeepaliveTime time.Duration `json:"KeepaliveTime"` // 0: GoBGP's default, a third of the hold time
	RestartTime   time.Duration `json:"RestartTime"`   // advertised graceful restart time; 0 means 120 s
	AllowOwnAS    int           `json:"AllowOwnAS"`    // numAllowedLocalASNumbers
	NextHopMode   NextHopMode   `json:"NextHopMode"`
	// Filters names BGPFilters, in order. One that Snapshot.Filters lacks lets nothing pass.
	Filters []string `json:"Filters"`
	// MaxPrefixes is how many routes of a family the peer may tell (an annotation); 0: the default,
	// less: any number.
	MaxPrefixes int `json:"MaxPrefixes"`
	// ReversePeering makes the nodes that PeerSelector selects, or the node that has PeerIP, peer back.
	ReversePeering bool      `json:"ReversePeering"`
	Detection      Detection `json:"Detection"`
}

// AppliesTo reports whether the resource is in force on the node: whether it has this session.
func (p *BGPPeer) AppliesTo(n *Node) bool {
	switch {
	case p.Node != "":
		return p.Node == n.Name
	case p.NodeSelector != nil:
		return p.NodeSelector.Matches(n.Labels)
	}
	return true
}

// NextHopMode is .spec.nextHopMode of a BGPPeer.
type NextHopMode string

// The modes: Auto sends own routes with the session's address and leaves the next hop of
// others' as BGP has it; Self and Keep force one or the other.
const (
	NextHopAuto NextHopMode = "Auto"
	NextHopSelf NextHopMode = "Self"
	NextHopKeep NextHopMode = "Keep"
)
