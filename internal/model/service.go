package model

import (
	"cmp"
	"net/netip"
	"slices"
)

// ServiceRanges are the ranges of a BGPConfiguration within which addresses of Services are announced.
type ServiceRanges struct {
	ClusterIPs, ExternalIPs, LoadBalancerIPs []netip.Prefix
	// Single: LoadBalancerIPs are not announced as ranges, but each address that a Service has
	// (serviceLoadBalancerAggregation Disabled).
	Single bool
	// ProxyNames are the values of the label service.kubernetes.io/service-proxy-name whose Services are advertised.
	ProxyNames []string `json:",omitempty"`
}

// All lists the ranges, sorted, each once.
func (r *ServiceRanges) All() []netip.Prefix {
	out := slices.Concat(r.ClusterIPs, r.ExternalIPs, r.LoadBalancerIPs)
	slices.SortFunc(out, func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), cmp.Compare(a.Bits(), b.Bits()))
	})
	return slices.Compact(out)
}

// Aggregates lists the ranges that are advertised as a whole, sorted, each once.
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

// Empty reports whether nothing of Services is announced.
func (r *ServiceRanges) Empty() bool {
	return len(r.ClusterIPs)+len(r.ExternalIPs)+len(r.LoadBalancerIPs) == 0
}

// RouteAttributes are what an operator attaches to announced routes by annotations.
type RouteAttributes struct {
	Communities []string // "aa:nn" (RFC 1997) or "aa:bb:cc" (RFC 8092); sorted, unique
	LocalPref   uint32   // towards internal peers; 0: BGP's default, 100
}

// Merge adds what o says: all communities of both, and the higher preference.
func (a RouteAttributes) Merge(o RouteAttributes) RouteAttributes {
	if len(o.Communities) > 0 {
		all := slices.Concat(a.Communities, o.Communities)
		slices.Sort(all)
		a.Communities = slices.Compact(all)
	}
	a.LocalPref = max(a.LocalPref, o.LocalPref)
	return a
}

// Service is what its addresses are announced by: a Service that a service proxy gives addresses, with what its
// EndpointSlices say.
type Service struct {
	ID                                       ServiceID
	ClusterIPs, ExternalIPs, LoadBalancerIPs []netip.Addr
	// Local: externalTrafficPolicy Local. Only nodes with an endpoint of their own take what comes from outside.
	Local bool
	// InternalLocal is internalTrafficPolicy Local. Only nodes with an endpoint accept packets for the cluster IPs.
	InternalLocal bool
	// ProxyName is the label service.kubernetes.io/service-proxy-name, or nil. kube-proxy ignores a Service that has it.
	ProxyName *string
	// HealthPort is where the service proxy says whether this node has endpoints (healthCheckNodePort); 0: nowhere.
	HealthPort uint16
	RouteAttributes
	// Ready are the nodes with a ready endpoint, by family (IPv4, IPv6), sorted; while there is none, those with one that
	// ends and still serves. An endpoint without a node is that of "".
	Ready [2][]string
}

// ReadyOn reports whether the node has a ready endpoint of the family.
func (s *Service) ReadyOn(node string, v6 bool) bool {
	_, ok := slices.BinarySearch(s.Ready[FamilyIndex(v6)], node)
	return ok
}

// FamilyIndex is the place of a family in arrays of both: 0 is IPv4, 1 is IPv6.
func FamilyIndex(v6 bool) int {
	if v6 {
		return 1
	}
	return 0
}

// ServiceRoute says of one address of a Service which nodes announce it, or do not, for one reason.
type ServiceRoute struct {
	Address   netip.Addr `json:"address"` // not valid: none is known
	Announced bool       `json:"announced"`
	Nodes     []string   `json:"nodes"` // sorted
	Why       string     `json:"why"`
	// Peers are the BGP peers to which the route was sent. They are known only for the reporting node.
	Peers []netip.Addr `json:"peers,omitempty"`
	// Expected marks a result for other nodes. It follows from the datastore and was not observed.
	Expected bool `json:"expected,omitempty"`
}
