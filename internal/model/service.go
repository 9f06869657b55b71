package model

import (
	"cmp"
	"net/netip"
	"slices"
)

// ServiceRanges are the CIDRs of a BGPConfiguration within which Service addresses are advertised.
type ServiceRanges struct {
	ClusterIPs      []netip.Prefix `json:"ClusterIPs"`
	ExternalIPs     []netip.Prefix `json:"ExternalIPs"`
	LoadBalancerIPs []netip.Prefix `json:"LoadBalancerIPs"`
	// Single advertises each load balancer IP as a host route instead of the LoadBalancerIPs ranges
	// (serviceLoadBalancerAggregation Disabled).
	Single bool `json:"Single"`
	// ProxyNames are the values of the label service.kubernetes.io/service-proxy-name whose Services are advertised.
	ProxyNames []string `json:"ProxyNames,omitempty"`
}

// All returns all ranges, sorted and without duplicates.
func (r *ServiceRanges) All() []netip.Prefix {
	out := slices.Concat(r.ClusterIPs, r.ExternalIPs, r.LoadBalancerIPs)
	slices.SortFunc(out, func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
	})
	return slices.Compact(out)
}

// Aggregates returns the ranges that are advertised as one route each, sorted and without duplicates.
func (r *ServiceRanges) Aggregates() []netip.Prefix {
	wide := func(in []netip.Prefix) []netip.Prefix {
		return slices.DeleteFunc(slices.Clone(in), netip.Prefix.IsSingleIP)
	}
	out := ServiceRanges{ClusterIPs: r.ClusterIPs, ExternalIPs: wide(r.ExternalIPs)}
	if !r.Single {
		out.LoadBalancerIPs = wide(r.LoadBalancerIPs)
	}
	return out.All()
}

// HasPods reports whether pods or tunnels may have addresses of the pool within a Service range. A disabled pool that
// covers the range only exempts it from NAT, unless a block overlaps the range.
func (s *Snapshot) HasPods(pool *Pool, services netip.Prefix) bool {
	if !pool.CIDR.Overlaps(services) || pool.Allows(UseLoadBalancer) {
		return false
	}
	return !pool.Disabled || pool.CIDR.Bits() > services.Bits() ||
		slices.ContainsFunc(s.Blocks, func(b Block) bool { return b.Node != "" && b.CIDR.Overlaps(services) })
}

// Empty reports whether no range is configured, so that no Service is advertised.
func (r *ServiceRanges) Empty() bool {
	return len(r.ClusterIPs)+len(r.ExternalIPs)+len(r.LoadBalancerIPs) == 0
}

// RouteAttributes are the BGP path attributes that annotations attach to advertised routes.
type RouteAttributes struct {
	Communities []string `json:"Communities"` // "aa:nn" (RFC 1997) or "aa:bb:cc" (RFC 8092); sorted, unique
	LocalPref   uint32   `json:"LocalPref"`   // sent to iBGP peers; 0 means the default, 100
}

// Merge returns the union of the communities of a and o, and the higher LocalPref.
func (a RouteAttributes) Merge(o RouteAttributes) RouteAttributes {
	if len(o.Communities) > 0 {
		all := slices.Concat(a.Communities, o.Communities)
		slices.Sort(all)
		a.Communities = slices.Compact(all)
	}
	a.LocalPref = max(a.LocalPref, o.LocalPref)
	return a
}

// LinkBandwidth is an encoding of the link bandwidth extended community, which carries the weight of a route.
type LinkBandwidth string

// The values of the annotation link-bandwidth.
const (
	BandwidthNone          LinkBandwidth = "none"
	BandwidthTransitive    LinkBandwidth = "transitive"
	BandwidthNonTransitive LinkBandwidth = "non-transitive"
)

// InvalidSelector replaces an AdvertiseFrom that cannot be parsed. It selects no node.
const InvalidSelector = "<invalid>"

// Steering holds the annotations of a Service or an IPPool that distribute a Service's traffic among nodes.
type Steering struct {
	// AdvertiseFrom is a selector for the nodes that may advertise the addresses. Empty selects all nodes.
	AdvertiseFrom string `json:"AdvertiseFrom,omitempty"`
	// LinkBandwidth is empty if the annotation is not set.
	LinkBandwidth LinkBandwidth `json:"LinkBandwidth,omitempty"`
}

// Service holds the fields of a Kubernetes Service and of its EndpointSlices that determine which nodes advertise its
// addresses.
type Service struct {
	ID                                       ServiceID
	ClusterIPs, ExternalIPs, LoadBalancerIPs []netip.Addr
	// ProxiedIPs are the LoadBalancer addresses with ipMode Proxy, which are never advertised. It is nil without one.
	// The pointer keeps each Service in a smaller size class.
	ProxiedIPs *[]netip.Addr
	// Local is externalTrafficPolicy Local. Only nodes with an endpoint accept external traffic.
	Local bool
	// InternalLocal is internalTrafficPolicy Local. Only nodes with an endpoint accept packets for the cluster IPs.
	InternalLocal bool
	// HealthPort is healthCheckNodePort, on which the service proxy reports whether this node has endpoints, or 0.
	HealthPort uint16
	// ProxyName is the label service.kubernetes.io/service-proxy-name, or nil. kube-proxy ignores a Service that has it.
	ProxyName *string
	RouteAttributes
	Steering
	// Problems are those of the annotations of Steering. A snapshot from Kubernetes has no problems of Services.
	Problems []Problem
	// Ready lists the nodes with a ready endpoint, sorted and indexed by FamilyIndex. If no endpoint is ready, it lists
	// the nodes with a terminating endpoint that is still serving. An endpoint without a node name is listed as "".
	Ready [2][]string
	// Endpoints has the number of those endpoints for each node of Ready, at the same index.
	Endpoints [2][]uint32
	// Forwarding is nil for a Service without LoadBalancer addresses and external IPs.
	Forwarding *Forwarding
}

// EndpointsOn returns the number of endpoints of the family for which Ready lists the node.
func (s *Service) EndpointsOn(node string, v6 bool) uint32 {
	family := FamilyIndex(v6)
	i, ok := slices.BinarySearch(s.Ready[family], node)
	if !ok {
		return 0
	}
	return s.Endpoints[family][i]
}

// ReadyOn reports whether the node has a ready endpoint of the family.
func (s *Service) ReadyOn(node string, v6 bool) bool {
	_, ok := slices.BinarySearch(s.Ready[FamilyIndex(v6)], node)
	return ok
}

// FamilyIndex returns the index of an address family in per-family arrays: 0 for IPv4, 1 for IPv6.
func FamilyIndex(v6 bool) int {
	if v6 {
		return 1
	}
	return 0
}

// ServiceRoute groups the nodes that advertise one Service address, or do not advertise it, for the same reason.
type ServiceRoute struct {
	Address   netip.Addr `json:"address"` // invalid if no address is known
	Announced bool       `json:"announced"`
	Nodes     []string   `json:"nodes"` // sorted
	Why       string     `json:"why"`
	// Range is the advertised range that covers an address without a host route. Announced is then false.
	Range netip.Prefix `json:"range,omitzero"`
	// Peers are the BGP peers to which the route was sent. They are known only for the reporting node.
	Peers []netip.Addr `json:"peers,omitempty"`
	// Weight is the number of endpoints in the route's link bandwidth, or 0.
	Weight uint32 `json:"weight,omitempty"`
	// Balancing describes how the reporting node balances the address. It is empty outside the balanced ranges.
	Balancing string `json:"balancing,omitempty"`
	// Expected marks a result for other nodes. It follows from the datastore and was not observed.
	Expected bool `json:"expected,omitempty"`
}
