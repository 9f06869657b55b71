package model

import "net/netip"

// The default and the largest value of LinkProbes.MaxLeft.
const (
	DefaultMaxLeftUplinks = 3
	MaxLeftUplinks        = 8
)

// LinkProbes is the configuration of the probes that find lossy links. With its zero value they run only on demand.
type LinkProbes struct {
	Continuous bool `json:"Continuous"`
	// MaxLeft is the number of lossy uplinks that the cluster's nodes may leave at once. With 0 they only report.
	MaxLeft int `json:"MaxLeft"`
}

// Router is a BGP peer that is neither a node nor a pod, and has an established session.
type Router struct {
	Addr netip.Addr // a link-local address has the name of its link as the zone
	ID   netip.Addr // the BGP identifier
}
