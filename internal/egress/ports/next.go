package ports

import (
	"math/bits"
	"math/rand/v2"
	"slices"
)

const (
	// budget divided by the number of nodes with a claim is the size of a node's first range. It is a quarter of all ports,
	// because a range with open connections cannot shrink when more nodes need one.
	budget   = limit / 4
	maxShare = 8192
	// maxRetired keeps the text of a claim within the 256 bytes that a NodeShard stores of an annotation.
	maxRetired = 8
	// ephemeral is the first port that Linux selects for a pod's socket. The connections of older agents keep such ports.
	ephemeral = 32768
)

// Usage is a count of a node's connections.
type Usage struct {
	// Active is the range that the kernel gave to new connections during the count.
	Active Range
	// Retired are the ranges that the kernel had stopped using before the count.
	Retired []Range
	// Busiest has, for each range with connections, their highest number for one protocol, server and server port.
	Busiest map[Range]int
}

// Demand is what a node needs.
type Demand struct {
	Needed bool // the node has clients, or must be ready for them
	Nodes  int  // the least number of nodes that need a range
	Usage  Usage
}

// Next returns the claim that a node must publish after it has read own, its last claim, together with the others.
func Next(own Claim, others []Claim, d Demand) Claim {
	c, u := own.Without(others), &d.Usage
	c.Retired = slices.DeleteFunc(c.Retired, func(r Range) bool { return slices.Contains(u.Retired, r) && u.Busiest[r] == 0 })
	requested, free := c.Requested, allPorts()
	c.Requested = Range{}
	claimants := 1
	for _, o := range others {
		if free.take(o); o.Active.Size+o.Requested.Size > 0 {
			claimants++
		}
	}
	free.take(c)
	share := min(max(floorPower(budget/max(claimants, d.Nodes)), MinSize), maxShare)

	counted := c.Active.Size > 0 && u.Active == c.Active
	load := 0
	for _, r := range c.Confirmed() {
		load += u.Busiest[r]
	}
	fitting := min(max(share, 2*floorPower(4*load)), MaxSize)
	switch {
	case requested.Size > 0 && free.has(requested):
		c.activate(requested)
	case c.Active.Size == 0 && !d.Needed:
	case c.Active.Size == 0 && len(c.Retired) > 0:
		c.Active, c.Retired = c.Retired[0], c.Retired[1:]
	case c.Active.Size == 0:
		c.Requested = free.choose(share, MinSize)
	case !counted || len(c.Retired) >= maxRetired:
	case load == 0 && !d.Needed:
		c.activate(Range{})
	case 2*u.Busiest[c.Active] >= c.Active.Size: // a quarter of the free ports stays for other nodes
		c.Requested = free.choose(min(fitting, floorPower(free.count()*3/4)), 2*c.Active.Size)
	case 4*fitting <= c.Active.Size && free.count() < limit/2:
		c.Requested = free.choose(fitting, fitting)
	}
	return c
}

// activate retires the active range, and replaces it with r.
func (c *Claim) activate(r Range) {
	if c.Active.Size > 0 {
		c.Retired = append(c.Retired, c.Active)
	}
	c.Active = r
}

// floorPower returns the highest power of two that is at most n, or 0.
func floorPower(n int) int { return 1 << bits.Len(uint(n)) / 2 }

// freePorts has one entry for each MinSize ports.
type freePorts []bool

func allPorts() freePorts {
	f := freePorts(slices.Repeat([]bool{true}, limit/MinSize))
	clear(f.of(Range{0, lowest}))
	return f
}

func (f freePorts) of(r Range) []bool { return f[r.First/MinSize : (r.First+r.Size)/MinSize] }
func (f freePorts) has(r Range) bool  { return !slices.Contains(f.of(r), false) }

func (f freePorts) take(c Claim) {
	clear(f.of(c.Requested))
	for _, r := range c.Confirmed() {
		clear(f.of(r))
	}
}

func (f freePorts) count() (n int) {
	for _, free := range f {
		if free {
			n += MinSize
		}
	}
	return n
}

// choose returns the largest free range within the two sizes, or the zero Range. It prefers the ports below ephemeral.
// The choice is random, so that nodes with the same view rarely request the same range.
func (f freePorts) choose(largest, smallest int) Range {
	for size := largest; size >= smallest; size /= 2 {
		var found []Range
		for first := 0; first < limit && (first != ephemeral || len(found) == 0); first += size {
			if r := (Range{first, size}); f.has(r) {
				found = append(found, r)
			}
		}
		if len(found) > 0 {
			return found[rand.IntN(len(found))]
		}
	}
	return Range{}
}
