package model

import "net/netip"

// RouteQuery selects the routes to explain. The zero value selects all routes.
type RouteQuery struct {
	// Prefix selects itself and all more specific prefixes. With Covering, it selects itself and all less specific
	// ones.
	Prefix   netip.Prefix
	Covering bool
	// Peer selects the routes received from or advertised to this BGP peer.
	Peer netip.Addr
}

// Selects reports whether p matches the query's Prefix.
func (q RouteQuery) Selects(p netip.Prefix) bool {
	in, out := p, q.Prefix
	if q.Covering {
		in, out = out, in
	}
	return !q.Prefix.IsValid() || out.Bits() <= in.Bits() && out.Contains(in.Addr())
}

// RouteReasons explains how this node receives, advertises and installs one prefix.
type RouteReasons struct {
	Prefix netip.Prefix `json:"prefix"`
	// Origin is the reason why this node originates the prefix, or empty if it does not.
	Origin     string            `json:"origin,omitempty"`
	Received   []ReceivedRoute   `json:"received,omitempty"`
	Advertised []AdvertisedRoute `json:"advertised,omitempty"`
	Kernel     *KernelRoute      `json:"kernel,omitempty"` // nil if there is neither a kernel route nor a candidate
	// Weight is the number of endpoints in the link bandwidth of the route that this node originates, or 0.
	Weight uint32 `json:"weight,omitempty"`
	// Unselected is set for a queried Service address whose annotations advertise-from leave no node that serves it.
	Unselected string `json:"unselected,omitempty"`
}

// ReceivedRoute is a route received from a BGP peer.
type ReceivedRoute struct {
	Peer        netip.Addr `json:"peer"`
	NextHop     netip.Addr `json:"nextHop,omitzero"`
	ASPath      []uint32   `json:"asPath,omitempty"`
	Communities []string   `json:"communities,omitempty"`
	Accepted    bool       `json:"accepted"`
	Best        bool       `json:"best"` // a best path; with ECMP there are several
	Why         string     `json:"why"`  // the reason for accepting or rejecting it
	// NotInstalled marks a best path whose next hop the kernel's route does not use.
	NotInstalled bool `json:"notInstalled,omitempty"`
}

// AdvertisedRoute groups the BGP peers to which a route is advertised, or not advertised, for the same reason.
type AdvertisedRoute struct {
	Peers      []netip.Addr `json:"peers"` // sorted
	Advertised bool         `json:"told"`
	Why        string       `json:"why"`
}

// KernelRoute describes the state of a prefix in the kernel's main table.
type KernelRoute struct {
	Installed bool     `json:"installed"`
	Owner     string   `json:"owner,omitempty"`  // the winning Owner, such as "bgp"; empty for a foreign route
	Route     string   `json:"route,omitempty"`  // in the format of ip-route(8)
	Others    []string `json:"others,omitempty"` // owners of candidates with a higher distance
	Why       string   `json:"why,omitempty"`    // why the kernel differs from the desired route
}

// TableRoute is the entry for one prefix in the kernel's main table.
type TableRoute struct {
	Prefix    netip.Prefix
	Type      string    // "unicast" or "blackhole"; empty if the desired route is not installed
	Owner     Owner     // 0 for a foreign route
	Connected bool      // the kernel created the route for an interface address
	NextHops  []NextHop // empty for a blackhole
}
