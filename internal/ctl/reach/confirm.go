package reach

import (
	"net/netip"
	"slices"
	"sort"
)

// Probe is a trace from a node to a pod that a finding considers unreachable. It detects the routes that BGP does not
// show: static routes on nodes or routers, also behind a default route.
type Probe struct {
	From, Owner string // nodes
	Pod         netip.Addr
}

// maxProbes is the most probes that one node sends.
const maxProbes = 256

// Probes returns the probes that can refute the findings. Each block that has a pod is probed from up to two nodes.
func (c *Cluster) Probes(findings []Finding) []Probe {
	var out []Probe
	sent := map[string]int{}
	for _, x := range findings {
		for _, block := range x.Blocks {
			pod := c.podIn(x.Node, block)
			if !pod.IsValid() {
				continue
			}
			for _, from := range c.sample(x, familyOf(pod)) {
				if sent[from]++; sent[from] <= maxProbes {
					out = append(out, Probe{From: from, Owner: x.Node, Pod: pod})
				}
			}
		}
	}
	return out
}

// sample returns up to two nodes of x.From: one inside the owner's subnet and one outside. The choice depends on the
// owner, which spreads the probes over the nodes.
func (c *Cluster) sample(x Finding, f family) []string {
	subnet, chosen := c.node(x.Node).address[f], map[bool]string{}
	start, _ := slices.BinarySearch(x.From, x.Node)
	for _, name := range slices.Concat(x.From[start:], x.From[:start]) {
		if near := subnet.Contains(c.node(name).address[f].Addr()); chosen[near] == "" {
			chosen[near] = name
		}
	}
	return slices.DeleteFunc([]string{chosen[true], chosen[false]}, func(name string) bool { return name == "" })
}

// node returns a node of a finding.
func (c *Cluster) node(name string) *node {
	return c.nodes[sort.Search(len(c.nodes), func(i int) bool { return c.nodes[i].name >= name })]
}

func (c *Cluster) podIn(owner string, block netip.Prefix) netip.Addr {
	for _, ep := range c.node(owner).Endpoints {
		if i := slices.IndexFunc(ep.Addresses, block.Contains); i >= 0 && !ep.Standby {
			return ep.Addresses[i]
		}
	}
	return netip.Addr{}
}

// Confirm removes the blocks at which all probes arrived, and then the findings without blocks. arrived lacks the
// probes that could not be sent. A block without a probe is removed if all probes for the same cause and family arrived.
func Confirm(findings []Finding, arrived map[Probe]bool) []Finding {
	byOwner := map[string][]Probe{}
	for p := range arrived {
		byOwner[p.Owner] = append(byOwner[p.Owner], p)
	}
	type kind struct {
		cause  string
		family family
	}
	type block struct {
		cause  string
		prefix netip.Prefix
	}
	kindLost, blockLost := map[kind]bool{}, map[block]bool{} // have an entry if a probe was sent
	for _, x := range findings {
		for _, p := range byOwner[x.Node] {
			i := slices.IndexFunc(x.Blocks, func(b netip.Prefix) bool { return b.Contains(p.Pod) })
			if i >= 0 && slices.Contains(x.From, p.From) {
				k, b := kind{x.Cause, familyOf(p.Pod)}, block{x.Cause, x.Blocks[i]}
				kindLost[k], blockLost[b] = kindLost[k] || !arrived[p], blockLost[b] || !arrived[p]
			}
		}
	}
	var out []Finding
	for _, x := range findings {
		x.Blocks = slices.DeleteFunc(slices.Clone(x.Blocks), func(b netip.Prefix) bool {
			lost, probed := blockLost[block{x.Cause, b}]
			if !probed {
				lost, probed = kindLost[kind{x.Cause, familyOf(b.Addr())}]
			}
			return probed && !lost
		})
		if len(x.Blocks) > 0 {
			out = append(out, x)
		}
	}
	return out
}
