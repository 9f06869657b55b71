// Package reach finds nodes whose pods other nodes cannot reach. It compares each node's blocks with the other nodes'
// routes, and does no I/O.
//
// A block is reachable from a node in two cases. Either the node's route leads to the block's owner, on the link or
// through a tunnel. Or the block is advertised to a router, so that a default route or an aggregate is sufficient.
// The routers' own tables are not visible here. Missing or inconclusive data never produces a finding.
//
// The session counters in the statuses settle most blocks. Queries lists the route queries for the remaining ones,
// and Check evaluates the responses. Probes lists the packets that can refute its findings, and Confirm applies the results.
package reach

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/status"
)

// family indexes arrays by IP family.
type family int

const (
	ipv4 family = iota
	ipv6
	families
)

func familyOf(a netip.Addr) family {
	if a.Is4() {
		return ipv4
	}
	return ipv6
}

func (f family) String() string { return [families]string{"IPv4", "IPv6"}[f] }

// carries reports whether a session may carry a family. Only a link-local session can carry both (RFC 8950).
func carries(p *status.Peer, f family) bool {
	return familyOf(p.Address) == f || p.Address.Is6() && p.Address.IsLinkLocalUnicast()
}

func established(p *status.Peer) bool { return p.State == "Established" }

// node indexes the status of one node.
type node struct {
	status.Status
	name    string
	address [families]netip.Prefix
	// blocks are the advertised blocks. That excludes pools with disableBGPExport, and a block that was just claimed.
	blocks  [families][]netip.Prefix
	adverts [families]uint64            // number of originated prefixes
	peers   map[netip.Addr]*status.Peer // excludes pods
	// sessions counts all sessions, and up the established ones. routers are the established ones with non-nodes.
	sessions, up [families]int
	routers      [families][]*status.Peer
}

// Cluster holds the statuses of the nodes that responded.
type Cluster struct {
	nodes     []*node // ready and not drained, sorted by name
	nodeAt    map[netip.Addr]string
	hasRouter [families]bool // some node has an established session with a router
	adverts   []netip.Prefix // of all nodes, sorted by address
	pools     []netip.Prefix
}

// New indexes the statuses, whose keys are node names. Nodes that are drained or not ready are not compared.
func New(statuses map[string]status.Status) *Cluster {
	c := &Cluster{nodeAt: map[netip.Addr]string{}}
	adverts, pools := map[netip.Prefix]bool{}, map[netip.Prefix]bool{}
	for name, st := range statuses {
		if st.Network != nil {
			for _, a := range st.Network.Addresses {
				c.nodeAt[a.Addr()] = name
			}
		}
		for _, p := range st.Adverts {
			adverts[p] = true
		}
		for _, p := range st.Pools {
			pools[p.CIDR] = true
		}
	}
	c.adverts, c.pools = slices.SortedFunc(maps.Keys(adverts), byAddress), slices.Collect(maps.Keys(pools))
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		n := c.index(name, statuses[name])
		for f := range families {
			c.hasRouter[f] = c.hasRouter[f] || len(n.routers[f]) > 0
		}
		if n.Ready && n.Drain == nil {
			c.nodes = append(c.nodes, n)
		}
	}
	return c
}

func byAddress(a, b netip.Prefix) int { return a.Addr().Compare(b.Addr()) }

func (c *Cluster) index(name string, st status.Status) *node {
	n := &node{Status: st, name: name, peers: make(map[netip.Addr]*status.Peer, len(st.Peers))}
	if st.Network != nil {
		for _, a := range st.Network.Addresses {
			n.address[familyOf(a.Addr())] = a
		}
	}
	for _, p := range st.Adverts {
		f := familyOf(p.Addr())
		n.adverts[f]++
		if slices.ContainsFunc(st.Blocks, func(b netip.Prefix) bool { return p.Bits() <= b.Bits() && p.Overlaps(b) }) { // a block or a podCIDR
			n.blocks[f] = append(n.blocks[f], p)
		}
	}
	for i := range st.Peers {
		p := &st.Peers[i]
		if p.Pod != "" {
			continue
		}
		n.peers[p.Address] = p
		for f := range families {
			if !carries(p, f) {
				continue
			}
			n.sessions[f]++
			if !established(p) {
				continue
			}
			n.up[f]++
			if c.isRouter(n, p) {
				n.routers[f] = append(n.routers[f], p)
			}
		}
	}
	return n
}

// isRouter reports whether a peer of n is not another node. A peer at n's own address is a routing daemon on the host.
func (c *Cluster) isRouter(n *node, p *status.Peer) bool {
	other, isNode := c.nodeAt[p.Address]
	return p.Resource != status.Mesh && (!isNode || other == n.name)
}

// needsComparison reports whether the statuses leave open that the routers lack the owner's blocks of a family.
func (c *Cluster) needsComparison(owner *node, f family) bool {
	switch {
	case len(owner.blocks[f]) == 0:
		return false
	case owner.sessions[f] > 0 && owner.up[f] == 0:
		return false // reported as sessions that are down; peers may keep the routes during a graceful restart
	case len(owner.routers[f]) == 0:
		return owner.up[f] == 0 || !c.hasRouter[f] // otherwise other nodes re-advertise the blocks to their routers
	}
	return !slices.ContainsFunc(owner.routers[f], func(p *status.Peer) bool {
		var all uint64
		for g := range families {
			if carries(p, g) {
				all += owner.adverts[g]
			}
		}
		return p.Advertised >= all
	})
}

// hasDirectRoutes reports whether n's status proves that it has installed all of the owner's routes, on the link.
func (n *node) hasDirectRoutes(owner *node, f family) bool {
	a, r := owner.address[f].Addr(), &n.Routes
	p := n.peers[a]
	return p != nil && established(p) && p.Accepted >= owner.adverts[f] && n.address[f].Contains(a) &&
		len(r.Unresolved)+r.ConflictCount+r.ErrorCount+r.LeftOutCount == 0
}
