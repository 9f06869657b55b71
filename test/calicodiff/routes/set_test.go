package routes

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
)

// set is one input for both nodes. The types of its objects have the JSON names of Calico's API. They are not those of
// api/v3, so that a wrong name there cannot reach both sides.
type set struct {
	Mesh       bool              `json:"mesh,omitempty"`
	Reflector  bool              `json:"reflector,omitempty"` // the node has a RouteReflectorClusterID
	Excluded   bool              `json:"excluded,omitempty"`  // from external load balancers
	Pools      []pool            `json:"pools,omitempty"`
	Pods       []pod             `json:"pods,omitempty"`
	Config     config            `json:"config,omitzero"`
	NodeConfig config            `json:"nodeConfig,omitzero"`
	Filters    map[string]filter `json:"filters,omitempty"`
	Peers      map[string]peer   `json:"peers,omitempty"` // by the names in neighbours
	Services   []service         `json:"services,omitempty"`
	Routes     []route           `json:"routes,omitempty"`
}

type pool struct {
	CIDR             netip.Prefix `json:"cidr"`
	BlockSize        int          `json:"blockSize"`
	AssignmentMode   string       `json:"assignmentMode,omitempty"`
	Disabled         bool         `json:"disabled,omitempty"`
	DisableBGPExport bool         `json:"disableBGPExport,omitempty"`
	IPIPMode         string       `json:"ipipMode,omitempty"`
	VXLANMode        string       `json:"vxlanMode,omitempty"`
	AllowedUses      []string     `json:"allowedUses,omitempty"`
}

// pod runs on the node. Its block belongs to the node, unless the address is borrowed.
type pod struct {
	Addr     netip.Addr `json:"addr"`
	Borrowed bool       `json:"borrowed,omitempty"`
}

type config struct {
	Mesh                 *bool            `json:"nodeToNodeMeshEnabled,omitempty"`
	ClusterIPs           []serviceRange   `json:"serviceClusterIPs,omitempty"`
	ExternalIPs          []serviceRange   `json:"serviceExternalIPs,omitempty"`
	LoadBalancerIPs      []serviceRange   `json:"serviceLoadBalancerIPs,omitempty"`
	Aggregation          string           `json:"serviceLoadBalancerAggregation,omitempty"`
	Communities          []namedCommunity `json:"communities,omitempty"`
	PrefixAdvertisements []advertisement  `json:"prefixAdvertisements,omitempty"`
	Priority4            int              `json:"ipv4NormalRoutePriority,omitempty"`
	Priority6            int              `json:"ipv6NormalRoutePriority,omitempty"`
}

type serviceRange struct {
	CIDR netip.Prefix `json:"cidr"`
}

type namedCommunity struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

type advertisement struct {
	CIDR        netip.Prefix `json:"cidr"`
	Communities []string     `json:"communities"`
}

// filter has the rules of importV4, importV6, exportV4 and exportV6.
type filter map[string][]rule

type rule struct {
	Action        string         `json:"action"`
	CIDR          netip.Prefix   `json:"cidr,omitzero"`
	MatchOperator string         `json:"matchOperator,omitempty"`
	PrefixLength  map[string]int `json:"prefixLength,omitempty"`
	Source        string         `json:"source,omitempty"`
	Interface     string         `json:"interface,omitempty"`
	PeerType      string         `json:"peerType,omitempty"`
	Communities   struct {
		Values []string `json:"values"`
	} `json:"communities,omitzero"`
	ASPathPrefix []uint32 `json:"asPathPrefix,omitempty"`
	Priority     int      `json:"priority,omitempty"`
	Operations   []object `json:"operations,omitempty"`
}

// object is a JSON object.
type object = map[string]any

// peer is a neighbour's BGPPeer.
type peer struct {
	// ByAddress selects a node by peerIP instead of peerSelector. Reverse gives the BGPPeer to the other node.
	ByAddress bool `json:"byAddress,omitempty"`
	Reverse   bool `json:"reverse,omitempty"`
	// SameCluster makes a node a route reflector with this node's cluster ID.
	SameCluster bool `json:"sameCluster,omitempty"`
	// AllNodes gives every node a session with a router.
	AllNodes bool `json:"allNodes,omitempty"`
	options
}

// options are fields of a BGPPeer's spec.
type options struct {
	Filters     []string `json:"filters,omitempty"`
	KeepNextHop bool     `json:"keepOriginalNextHop,omitempty"`
	NextHopMode string   `json:"nextHopMode,omitempty"`
	AllowOwnAS  int      `json:"numAllowedLocalASNumbers,omitempty"`
	LocalAS     uint32   `json:"localASNumber,omitempty"`
}

// service is a Service of type LoadBalancer with one ready endpoint.
type service struct {
	ClusterIP    netip.Addr `json:"clusterIP"`
	ExternalIP   netip.Addr `json:"externalIP"`
	LoadBalancer netip.Addr `json:"loadBalancerIP"`
	Local        bool       `json:"local,omitempty"`        // externalTrafficPolicy
	EndpointHere bool       `json:"endpointHere,omitempty"` // otherwise it is on another node
}

// route is advertised to the node.
type route struct {
	From        string       `json:"from"`
	Prefix      netip.Prefix `json:"prefix"`
	Path        []uint32     `json:"path,omitempty"` // an eBGP neighbour prepends its AS
	Communities []string     `json:"communities,omitempty"`
	LocalPref   uint32       `json:"localPref,omitempty"`
	ViaToR      bool         `json:"viaToR,omitempty"` // the next hop is the ToR of the neighbour's link
}

const (
	nodeAS    = 64512
	clusterID = "10.255.0.1"
	// maxPriority converts between a priority and its LOCAL_PREF.
	maxPriority = 1<<31 - 1
)

// neighbour is a router or another node. It has a session of each family.
type neighbour struct {
	link, host byte // its IPv4 address is 10.0.link.host
	as         uint32
	node       bool
}

// nodeHost is the last byte of the node's addresses. Its address on link 1 is that of its Node.
const nodeHost = 11

var neighbours = map[string]neighbour{
	"tor1": {1, 1, 65001, false}, "ibgp1": {1, 2, nodeAS, false},
	"tor2": {2, 1, 65002, false}, "ibgp2": {2, 2, nodeAS, false},
	"node2": {1, 12, nodeAS, true}, "node3": {1, 13, 65003, true},
}

var families = []bool{false, true} // true is IPv6

// mapped returns an IPv4 prefix, or its counterpart in fd00::/96.
func mapped(v6 bool, text string) netip.Prefix {
	p := netip.MustParsePrefix(text)
	switch {
	case !v6:
		return p
	case p.Bits() == 0:
		return netip.MustParsePrefix("::/0")
	}
	return netip.PrefixFrom(netip.MustParseAddr("fd00::"+p.Addr().String()), 96+p.Bits())
}

// onLink returns an address with the length of its subnet.
func onLink(v6 bool, link, host byte) netip.Prefix {
	return mapped(v6, netip.AddrFrom4([4]byte{10, 0, link, host}).String()+"/24")
}

func (n neighbour) addr(v6 bool) netip.Addr { return onLink(v6, n.link, n.host).Addr() }

func hostRoute(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

func within(p, cidr netip.Prefix) bool { return cidr.Bits() <= p.Bits() && cidr.Contains(p.Addr()) }

func (s *set) peerNames() []string { return slices.Sorted(maps.Keys(s.Peers)) }

// inMesh reports whether the session comes from the node mesh, and so has no BGPPeer.
func (s *set) inMesh(name string) bool { return s.Mesh && !s.Reflector && neighbours[name].node }

// options returns the fields that apply to a neighbour's sessions.
func (s *set) options(name string) options {
	if s.inMesh(name) {
		return options{}
	}
	return s.Peers[name].options
}

func (s *set) external(name string) bool {
	return neighbours[name].as != cmp.Or(s.options(name).LocalAS, nodeAS)
}

func (s *set) sameCluster(name string) bool { return s.Reflector && s.Peers[name].SameCluster }

// poolOf returns the pool that contains p, or the zero value.
func (s *set) poolOf(p netip.Prefix) pool {
	for _, pool := range s.Pools {
		if within(p, pool.CIDR) {
			return pool
		}
	}
	return pool{}
}

// blocks returns the pods that have a pool, with their blocks.
func (s *set) blocks() map[pod]netip.Prefix {
	out := map[pod]netip.Prefix{}
	for _, p := range s.Pods {
		if pool := s.poolOf(hostRoute(p.Addr)); pool.CIDR.IsValid() {
			out[p] = netip.PrefixFrom(p.Addr, pool.BlockSize).Masked()
		}
	}
	return out
}

func (s *set) priority(v6 bool) int {
	if v6 {
		return cmp.Or(s.Config.Priority6, 1024)
	}
	return cmp.Or(s.Config.Priority4, 1024)
}

// layout returns the set without the parts that change while an agent and its sessions run.
func (s *set) layout() *set {
	out := &set{Mesh: s.Mesh, Reflector: s.Reflector, Pods: s.Pods, Peers: map[string]peer{}}
	for _, p := range s.Pools {
		out.Pools = append(out.Pools, pool{CIDR: p.CIDR, BlockSize: p.BlockSize})
	}
	for name, p := range s.Peers {
		p.Filters, p.AllNodes = nil, false
		out.Peers[name] = p
	}
	return out
}

func toJSON(v any) string {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // all types of this package can be encoded
	}
	return string(data)
}

// convert returns v as another type with the same JSON.
func convert[T any](v any) (out T) {
	if err := json.Unmarshal([]byte(toJSON(v)), &out); err != nil {
		panic(err)
	}
	return out
}
