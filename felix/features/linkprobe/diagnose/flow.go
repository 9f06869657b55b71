// Package diagnose finds the links and routers that explain the loss of probe flows. It is pure.
//
// Each possible cause covers some flows. The search selects the fewest causes under which the observed losses are most
// likely. Causes with nearly the same likelihood are reported as alternatives.
package diagnose

import (
	"math/bits"
	"net/netip"
)

const (
	// Window is the period of Counts, and Recent its newest part, in seconds.
	Window = 32
	Recent = 8
	// TrainLength is the number of probes in a train: a small one, one of random size, and two of full size.
	TrainLength = 4
	// SmallSize is the size of the small probe's IP packet, in bytes.
	SmallSize = 200
	// MaxHops is the number of routers between two ToRs that are traced. It covers a fabric of three tiers.
	MaxHops = 3
)

// NodeID is a hash of a node's name.
type NodeID uint64

// End is the uplink at one end of a flow.
type End struct {
	Node   NodeID
	Link   string     // empty if no probe of the flow has arrived
	Bond   bool       // the link has several members, of which one can be lossy
	Router netip.Addr // zero if the nodes share a subnet, or if the router is unknown
}

// Flow is the probes with one pair of addresses and ports, as their receiver has counted them.
type Flow struct {
	From, To End
	Port     uint16
	V6       bool
	Routers  int                 // the number of routers on the path
	Hops     [MaxHops]netip.Addr // the routers after the first one; zero until traced
	Counts
}

// middleHops returns the number of traceable routers between the two ToRs.
func (f *Flow) middleHops() int { return min(max(f.Routers-2, 0), MaxHops) }

// Counts covers the probes of one window.
type Counts struct {
	Probes, Lost             int
	RecentProbes, RecentLost int
	LostSmall, LostFull      int
	MinLost                  int    // the smallest lost size above SmallSize, or 0
	Seconds                  uint32 // bit n is set if a probe was lost n seconds ago
	// Dead is set if a flow has delivered nothing for several seconds. Add ignores it.
	Dead bool
}

// Add adds other counts.
func (c *Counts) Add(o Counts) {
	c.Probes += o.Probes
	c.Lost += o.Lost
	c.RecentProbes += o.RecentProbes
	c.RecentLost += o.RecentLost
	c.LostSmall += o.LostSmall
	c.LostFull += o.LostFull
	c.Seconds |= o.Seconds
	if c.MinLost == 0 || o.MinLost != 0 && o.MinLost < c.MinLost {
		c.MinLost = o.MinLost
	}
}

// Age returns the seconds since the first loss in the window.
func (c *Counts) Age() int { return bits.Len32(c.Seconds) }

func ratio(part, whole int) float64 { return float64(part) / float64(max(whole, 1)) }
