package diagnose

import (
	"net/netip"
	"slices"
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
	width    int // the number of hops among which a ToR chooses
}

// vantage is a set of groups of which one should pass the cause. A spine, for example, serves every ToR.
type vantage struct {
	router netip.Addr
	node   NodeID
	v6     bool
}

type groupKey struct {
	vantage vantage
	hop     netip.Addr
	pair    [2]NodeID // a ToR with a damaged table loses the packets of some address pairs
	flow    int       // makes each untraced flow a group of its own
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
				pair := groupKey{pair: [2]NodeID{f.From.Node, f.To.Node}, vantage: vantage{v6: f.V6}}
				cs.add(candidateKey{Cause: Cause{Place{Kind: Router, Router: end.Router}, Both}}, pair, i)
			}
		}
		addEnd(f.From, f.To, Out)
		addEnd(f.To, f.From, In)
		cs.addPaths(f, i)
	}
	width := fabricWidth(flows)
	for _, c := range cs.list {
		c.width = 1
		if c.Kind == Path {
			c.width = width
		}
	}
	return cs.list
}

// fabricWidth returns the largest number of traced paths that begin at one ToR.
func fabricWidth(flows []Flow) int {
	width := 1
	paths := map[vantage][][MaxHops]netip.Addr{}
	for i := range flows {
		f := &flows[i]
		v := vantage{router: f.From.Router, v6: f.V6}
		if f.Hops[0].IsValid() && !slices.Contains(paths[v], f.Hops) {
			paths[v] = append(paths[v], f.Hops)
			width = max(width, len(paths[v]))
		}
	}
	return width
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
		if from == to || !from.IsValid() {
			continue
		}
		cs.addDirected(Place{Kind: Path, Router: from}, Out, position, groupAt(position), i)
		if !to.IsValid() {
			continue
		}
		cs.addDirected(Place{Kind: Path, Router: to}, In, position, groupAt(positions-1-position), i)
		cs.add(candidateKey{Cause{Place{Kind: Path, Router: from, Far: to}, Out}, position}, groupAt(position), i)
	}
}
