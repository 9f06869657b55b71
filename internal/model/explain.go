package model

import "net/netip"

// RouteQuery selects routes that are to be explained. Its zero value selects all.
type RouteQuery struct {
	// Prefix selects itself and all within it; with Covering, all that it lies in.
	Prefix   netip.Prefix
	Covering bool
	// Peer selects what this BGP peer told, and what it is told.
	Peer netip.Addr
}

// Selects reports whether the prefix is asked for.
func (q RouteQuery) Selects(p netip.Prefix) bool {
	in, out := p, q.Prefix
	if q.Covering {
		in, out = out, in
	}
	return !q.Prefix.IsValid() || out.Bits() <= in.Bits() && out.Contains(in.Addr())
}

// RouteReasons says what this node does with one prefix, and what decided.
type RouteReasons struct {
	Prefix netip.Prefix `json:"prefix"`
	// Origin says why the node announces the prefix itself; empty: it does not.
	Origin     string          `json:"origin,omitempty"`
	Received   []ReceivedRoute `json:"received,omitempty"`
	Advertised []ToldRoute     `json:"advertised,omitempty"`
	Kernel     *KernelRoute    `json:"kernel,omitempty"` // nil: there is none, and nobody wants one
}

// ReceivedRoute is what a BGP peer told.
type ReceivedRoute struct {
	Peer        netip.Addr `json:"peer"`
	NextHop     netip.Addr `json:"nextHop,omitzero"`
	ASPath      []uint32   `json:"asPath,omitempty"`
	Communities []string   `json:"communities,omitempty"`
	Accepted    bool       `json:"accepted"`
	Best        bool       `json:"best"` // BGP selected it, perhaps beside others
	Why         string     `json:"why"`  // it was accepted or refused
	// NotInstalled marks a best path whose next hop the kernel's route does not use.
	NotInstalled bool `json:"notInstalled,omitempty"`
}

// ToldRoute says which BGP peers are told the route, or are not, for one reason.
type ToldRoute struct {
	Peers []netip.Addr `json:"peers"` // sorted
	Told  bool         `json:"told"`
	Why   string       `json:"why"`
}

// KernelRoute is what stands in the kernel's main table, or does not.
type KernelRoute struct {
	Installed bool     `json:"installed"`
	Owner     string   `json:"owner,omitempty"`  // who decided: workload, block, tunnel or bgp; empty: nobody of Causeway
	Route     string   `json:"route,omitempty"`  // as ip(8) shows it
	Others    []string `json:"others,omitempty"` // owners that want one, too, and come later
	Why       string   `json:"why,omitempty"`    // it is not as it should be
}

// TableRoute is what the kernel's main table has of one prefix.
type TableRoute struct {
	Prefix    netip.Prefix
	Type      string    // as ip(8) has it, "unicast" or "blackhole"; empty: there is no route, though an owner wants one
	Owner     Owner     // 0: it is not Causeway's
	Connected bool      // the kernel made it, of an address of the link
	NextHops  []NextHop // none of a blackhole
}
