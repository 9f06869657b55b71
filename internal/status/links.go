package status

import (
	"net/netip"
	"time"
)

// Links is the result of one node's link probes over the last 32 seconds.
type Links struct {
	// Continuous is false if only `causewayctl test --links` has started the probes.
	Continuous bool      `json:"continuous"`
	Started    time.Time `json:"started"`
	// Error is the reason why the node has no results. In continuous mode it is also a warning of the node.
	Error string `json:"error,omitempty"`
	// Investigating is set while the node probes at the higher rate: after a loss nearby, and during a test.
	Investigating bool `json:"investigating,omitempty"`
	// Peers are the nodes that exchange probes with this node. Silent are the selected nodes that do not.
	Peers  []string `json:"peers,omitempty"`
	Silent []string `json:"silent,omitempty"`
	// OlderPeers is set if a peer runs release 0.6.0, and so does not count the probes that are lost in outages.
	OlderPeers bool     `json:"olderPeers,omitempty"`
	Uplinks    []Uplink `json:"uplinks,omitempty"`
	// SinglePaths is set if the traced flows between two addresses all take one path, whatever their ports.
	SinglePaths bool `json:"singlePaths,omitempty"`
	// Faults concern this node, its routers, or the fabric behind them. Several nodes can report one Place.
	Faults []LinkFault `json:"faults,omitempty"`
	// DeadPaths describes routed flows that deliver no probe, although other flows reach the same node. In continuous
	// mode the entries are also warnings of the node.
	DeadPaths []string `json:"deadPaths,omitempty"`
	// Sent counts all packets since Started. Discarded counts the probes that were not evaluated, because their sender
	// or this node was overloaded.
	Sent      uint64 `json:"sent"`
	Discarded uint64 `json:"discarded"`
}

// Uplink has the probes that passed one interface. Their loss and latency include the rest of their paths.
type Uplink struct {
	Interface string `json:"interface"`
	// Routers are BGP identifiers, or the addresses of gateways without a session.
	Routers []netip.Addr `json:"routers,omitempty"`
	// Sessions are the addresses of the BGP peers on the interface, as in Peer.Address.
	Sessions []netip.Addr `json:"sessions,omitempty"`
	Out      ProbeCount   `json:"out"`
	In       ProbeCount   `json:"in"`
	// RoundTrip is the median round-trip time to the other nodes, or 0.
	RoundTrip time.Duration `json:"roundTrip,omitempty"`
	// QueueDelay is the added delay of the incoming probes next to lost ones. It indicates a full queue.
	QueueDelay time.Duration `json:"queueDelay,omitempty"`
	// Left is the time at which the node moved its traffic to other uplinks.
	Left time.Time `json:"left,omitzero"`
}

// ProbeCount is a number of probes, and the lost ones among them.
type ProbeCount struct {
	Probes int `json:"probes"`
	Lost   int `json:"lost"`
}

// Add adds probes, and the lost ones among them.
func (c *ProbeCount) Add(probes, lost int) {
	c.Probes += probes
	c.Lost += lost
}

// The values of LinkCause.Kind.
const (
	CauseUplink = "uplink"
	CauseNode   = "node"
	CauseRouter = "router"
	CausePath   = "path"
)

// The values of LinkCause.Direction. They are relative to the node, or for a path to its Router.
const (
	DirectionOut  = "out"
	DirectionIn   = "in"
	DirectionBoth = "both"
)

// LinkCause is a part of the network that can explain a loss.
type LinkCause struct {
	Kind string `json:"kind"`
	// Place identifies the cause within its Kind, and is equal on all nodes that report it: "n1/eth1" for an uplink, "n1"
	// for a node, "10.0.1.1" for a ToR or the paths that share it, "10.0.1.1>10.0.2.1" for the paths between two ToRs,
	// and "fabric" for a router or path beyond the ToRs.
	Place     string `json:"place"`
	Direction string `json:"direction"`
	Node      string `json:"node,omitempty"`
	Interface string `json:"interface,omitempty"`
	// Router is the uplink's router, the lossy ToR, or the ToR that the lossy paths share. FarRouter is set if they also
	// share the ToR at their end. Both are named as in Uplink.Routers.
	Router    netip.Addr `json:"router,omitzero"`
	FarRouter netip.Addr `json:"farRouter,omitzero"`
	// Hops are the addresses that traceroute shows for the hop that the lossy flows share. One router has several.
	Hops []netip.Addr `json:"hops,omitempty"`
	// FromRacks and ToRacks are the racks at the ends of a path's lossy flows.
	FromRacks []string `json:"fromRacks,omitempty"`
	ToRacks   []string `json:"toRacks,omitempty"`
}

// LinkFault is a diagnosed packet loss.
type LinkFault struct {
	LinkCause
	// Alternatives are further causes that fit the probes equally well.
	Alternatives []LinkCause `json:"alternatives,omitempty"`
	// Loss is the lost share of the probes, from 0 to 1. With LargeOnly it is that of the full-size probes.
	Loss float64 `json:"loss"`
	// MinSize is the smallest lost IP packet, in bytes. LargeOnly is set if smaller probes pass.
	MinSize   int  `json:"minSize"`
	LargeOnly bool `json:"largeOnly,omitempty"`
	// Family is "IPv4" or "IPv6" if the probes of the other family pass.
	Family string    `json:"family,omitempty"`
	Since  time.Time `json:"since"`
	// Counters has the recent increase of the interface's error counters in the lossy direction, such as rx_crc_errors.
	Counters map[string]uint64 `json:"counters,omitempty"`
	// Left is set while the node avoids the uplink. NotLeft is the reason why it does not, if leaving is enabled.
	Left    bool   `json:"left,omitempty"`
	NotLeft string `json:"notLeft,omitempty"`
}
