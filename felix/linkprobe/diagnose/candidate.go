package diagnose

import (
	"math"
	"net/netip"
)

// Kind is the type of a cause. Of two equally likely causes, the one with the lower Kind is named first.
type Kind uint8

// The kinds.
const (
	Uplink Kind = iota
	Node
	Path
	Router
)

// Direction is relative to the node of a cause, or to the Router of a path.
type Direction uint8

// The directions.
const (
	Out Direction = 1 << iota
	In
	Both = Out | In
)

// Place is a part of the network. A Router or Path without a Router lies beyond the ToRs.
type Place struct {
	Kind        Kind
	Node        NodeID
	Link        string
	Router, Far netip.Addr
}

// Cause is a place that loses packets.
type Cause struct {
	Place
	Direction Direction
}

// candidate is a cause with the flows that can pass it.
//
// A link or router beyond the ToRs carries only some of these flows. Traceroute cannot identify it, because a router
// replies from several addresses. The flows are therefore grouped by that address, and a fit selects the lossy groups.
type candidate struct {
	Cause
	groups   []group
	index    map[groupKey]int
	vantages map[vantage]int
}

// vantage is a set of groups of which at least one must pass the cause. A spine, for example, serves every ToR.
type vantage struct {
	router netip.Addr
	node   NodeID
	v6     bool
}

type groupKey struct {
	vantage vantage
	hop     netip.Addr
	flow    int // makes each untraced flow a group of its own
}

type group struct {
	hop     netip.Addr
	vantage int
	flows   []int

	probes, lost int // of the unexplained flows; set by fit
}

// candidates collects the candidates in a fixed order.
type candidates struct {
	list  []*candidate
	index map[candidateKey]*candidate
}

type candidateKey struct {
	Cause
	position int // of the hop by which the flows are grouped; -1 for flows without a router
}

func (cs *candidates) add(key candidateKey, g groupKey, flow int) {
	c := cs.index[key]
	if c == nil {
		c = &candidate{Cause: key.Cause}
		cs.index[key] = c
		cs.list = append(cs.list, c)
	}
	at := c.groupOf(g)
	c.groups[at].flows = append(c.groups[at].flows, flow)
}

// groupOf returns the index of a group, which it adds if necessary. A candidate without hops or members has one group.
func (c *candidate) groupOf(g groupKey) int {
	if g == (groupKey{}) && len(c.groups) > 0 {
		return 0
	}
	if c.index == nil {
		c.index = map[groupKey]int{}
		c.vantages = map[vantage]int{}
	}
	at, exists := c.index[g]
	if !exists {
		if _, known := c.vantages[g.vantage]; !known {
			c.vantages[g.vantage] = len(c.vantages)
		}
		at = len(c.groups)
		c.index[g] = at
		c.groups = append(c.groups, group{hop: g.hop, vantage: c.vantages[g.vantage]})
	}
	return at
}

// addDirected adds a flow to the causes of one direction and of both.
func (cs *candidates) addDirected(p Place, d Direction, position int, g groupKey, flow int) {
	cs.add(candidateKey{Cause{p, d}, position}, g, flow)
	cs.add(candidateKey{Cause{p, Both}, position}, g, flow)
}

func candidatesOf(flows []Flow) []*candidate {
	cs := candidates{index: map[candidateKey]*candidate{}}
	multihomed := multihomedNodes(flows)
	for i := range flows {
		f := &flows[i]
		addEnd := func(end, other End, d Direction) {
			var member groupKey
			if end.Bond {
				member = groupKey{vantage: vantage{node: other.Node}, flow: i}
			}
			cs.addDirected(Place{Kind: Uplink, Node: end.Node, Link: end.Link}, d, 0, member, i)
			if multihomed[end.Node] {
				cs.addDirected(Place{Kind: Node, Node: end.Node}, d, 0, groupKey{}, i)
			}
			if end.Router.IsValid() && (d == Out || end.Router != other.Router) {
				cs.add(candidateKey{Cause: Cause{Place{Kind: Router, Router: end.Router}, Both}}, groupKey{}, i)
			}
		}
		addEnd(f.From, f.To, Out)
		addEnd(f.To, f.From, In)
		cs.addPaths(f, i)
	}
	return cs.list
}

// multihomedNodes returns the nodes with several uplinks. The loss of any other node is that of its uplink.
func multihomedNodes(flows []Flow) map[NodeID]bool {
	links, out := map[NodeID]string{}, map[NodeID]bool{}
	for i := range flows {
		for _, end := range []End{flows[i].From, flows[i].To} {
			if link, seen := links[end.Node]; seen && link != end.Link {
				out[end.Node] = true
			}
			links[end.Node] = end.Link
		}
	}
	return out
}

// addPaths adds a flow to the causes between its two ToRs.
func (cs *candidates) addPaths(f *Flow, i int) {
	fabric := Cause{Place{Kind: Path}, Both}
	from, to := f.From.Router, f.To.Router
	if f.Routers == 0 {
		cs.add(candidateKey{fabric, -1}, groupKey{vantage: vantage{node: f.From.Node}, flow: i}, i)
		return
	}
	if f.Routers == 1 && (from == to || !to.IsValid()) {
		return
	}
	groupAt := func(position int) groupKey {
		if position < f.middleHops() && f.Hops[position].IsValid() {
			return groupKey{vantage: vantage{router: from, v6: f.V6}, hop: f.Hops[position]}
		}
		return groupKey{vantage: vantage{router: from, v6: f.V6}, flow: i}
	}
	positions := max(f.middleHops(), 1)
	for position := range positions {
		cs.add(candidateKey{fabric, position}, groupAt(position), i)
		if from == to || !from.IsValid() || !to.IsValid() {
			continue
		}
		cs.addDirected(Place{Kind: Path, Router: from}, Out, position, groupAt(position), i)
		cs.addDirected(Place{Kind: Path, Router: to}, In, position, groupAt(positions-1-position), i)
		cs.add(candidateKey{Cause{Place{Kind: Path, Router: from, Far: to}, Out}, position}, groupAt(position), i)
	}
}

// fit is a candidate with the groups that it explains best.
type fit struct {
	*candidate
	selected []bool  // by group; nil selects all
	gain     float64 // in log-likelihood, less the costs
	lost     int
}

// fit evaluates the candidate on the flows that are not explained yet. scale is the weight of one probe.
func (c *candidate) fit(flows []Flow, explained []bool, scale float64) fit {
	var probes, lost, lossyProbes int
	for i := range c.groups {
		g := &c.groups[i]
		g.probes, g.lost = 0, 0
		for _, flow := range g.flows {
			if !explained[flow] {
				g.probes += flows[flow].Probes
				g.lost += flows[flow].Lost
			}
		}
		probes += g.probes
		lost += g.lost
		if g.lost > 0 {
			lossyProbes += g.probes
		}
	}
	whole := fit{candidate: c, gain: c.gain(probes, lost, scale), lost: lost}
	if lost == 0 || len(c.groups) == 1 {
		return whole
	}
	if part := c.fitGroups(ratio(lost, lossyProbes)/rateTolerance, scale); part.gain > whole.gain {
		return part
	}
	return whole
}

// fitGroups selects the groups with at least minRate, and the lossiest group of each vantage.
func (c *candidate) fitGroups(minRate, scale float64) fit {
	lossiest := make([]*group, len(c.vantages))
	for i := range c.groups {
		g := &c.groups[i]
		best := lossiest[g.vantage]
		if best == nil || g.lost > best.lost || g.lost == best.lost && g.probes > best.probes {
			lossiest[g.vantage] = g
		}
	}
	out := fit{candidate: c, selected: make([]bool, len(c.groups))}
	var probes, chosen, available int
	for i := range c.groups {
		g := &c.groups[i]
		if g.probes == 0 {
			out.selected[i] = true // its flows may pass this cause too
			continue
		}
		available++
		if g == lossiest[g.vantage] || ratio(g.lost, g.probes) >= minRate {
			out.selected[i] = true
			out.lost += g.lost
			probes += g.probes
			chosen++
		}
	}
	// A free choice of groups fits any loss, so it costs the logarithm of the number of choices. That cost shrinks
	// more slowly than the gain, so that it still decides between causes that fit many losses equally well.
	out.gain = c.gain(probes, out.lost, scale) - math.Sqrt(scale)*logBinomial(available, chosen)
	return out
}

// gain returns the log-likelihood ratio of Poisson losses at their own rate against backgroundLoss, less causeCost.
func (c *candidate) gain(probes, lost int, scale float64) float64 {
	if lost == 0 {
		return -causeCost
	}
	tieBreak := 0.1*float64(c.Kind) + 0.01*float64(c.Direction)
	return scale*float64(lost)*(math.Log(ratio(lost, probes)/backgroundLoss)-1) - causeCost - tieBreak
}

func logBinomial(n, k int) float64 {
	logFactorial := func(n int) float64 {
		v, _ := math.Lgamma(float64(n + 1))
		return v
	}
	return logFactorial(n) - logFactorial(k) - logFactorial(n-k)
}

// flows yields the flows of the selected groups, each with its hop.
func (f *fit) flows(yield func(int, netip.Addr) bool) {
	for i := range f.groups {
		if f.selected != nil && !f.selected[i] {
			continue
		}
		for _, flow := range f.groups[i].flows {
			if !yield(flow, f.groups[i].hop) {
				return
			}
		}
	}
}
