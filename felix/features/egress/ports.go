package egress

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/egress/ports"
	"github.com/causeway-net/causeway/internal/model"
)

// The source port of a connection is chosen once, by the client's node, from a range that only this node has. The node
// translates the pod's address to the alias of that range, so its conntrack table makes the port unique among its pods.
// A holder replaces the alias with the egress address, and never changes the port. All holders therefore translate a
// connection alike, and none needs to know the pod to which a port belongs.
//
// A deleted pod's UDP ports stay reserved until the server has been silent for two minutes. Protocols without ports have
// no such range: in a live migration, their replies go to the target's node as soon as its pod exists.

// alias returns the address that identifies a port range in the tunnel. It is part of the protocol between nodes.
func alias(f family, r ports.Range) netip.Addr {
	b, n := model.EgressAliases[f].Addr().AsSlice(), r.First/ports.MinSize
	b[len(b)-2] |= byte(n >> 8)
	b[len(b)-1] = byte(n)
	a, _ := netip.AddrFromSlice(b)
	return a
}

// claims are the port ranges of all nodes in one snapshot.
type claims struct {
	own    ports.Claim
	others []ports.Claim
	usable ports.Claim         // own, without the ranges that another node has confirmed too
	owners map[int]rangeOfNode // by first port
}

type rangeOfNode struct {
	ports.Range
	node string // empty if several nodes claim the range
}

// newClaims gives a requested range an owner too, because a client may read the confirmation before a holder does.
func newClaims(snap *model.Snapshot, self string) claims {
	c, requested := claims{owners: map[int]rangeOfNode{}}, map[int]rangeOfNode{}
	add := func(to map[int]rangeOfNode, r ports.Range, node string) {
		if old, taken := to[r.First]; taken && old.node != node {
			node = ""
		}
		to[r.First] = rangeOfNode{r, node}
	}
	for i := range snap.Nodes {
		n := &snap.Nodes[i]
		claim, _ := ports.Parse(n.EgressPorts) // internal/datastore/watch reports an invalid one
		for _, r := range claim.Confirmed() {
			add(c.owners, r, n.Name)
		}
		if claim.Requested.Size > 0 {
			add(requested, claim.Requested, n.Name)
		}
		if n.Name == self {
			c.own = claim
		} else if n.EgressPorts != "" {
			c.others = append(c.others, claim)
		}
	}
	for first, r := range requested {
		if _, confirmed := c.owners[first]; !confirmed {
			c.owners[first] = r
		}
	}
	c.usable = c.own.Without(c.others)
	return c
}

// acceptAliases reports whether all holders accept aliases. Agents of release 0.3.0 do not, and publish no claim.
func acceptAliases(snap *model.Snapshot, holders []string) bool {
	return !slices.ContainsFunc(holders, func(name string) bool {
		n := snap.Node(name)
		return n != nil && n.EgressPorts == ""
	})
}

// bridgeUpgrade lets the clients of an upgraded node keep their sources until it has a range, or their new connections
// would be dropped meanwhile. It changes only a view that no report has yet.
func (s *stack) bridgeUpgrade(v *view) {
	if s.upgrading = s.upgrading && v.claims.usable.Active.Size == 0; !s.upgrading {
		return
	}
	for addr, a := range v.addresses {
		if !a.keepsSources {
			a.keepsSources = true
			v.addresses[addr] = a
		}
	}
}

const chainPorts = "nat-ports"

// portsChain returns the chain that translates the source of a steered connection. Without a free port the kernel drops
// the packet. The counter shows when the connections must be counted again.
func (p *planner) portsChain() nftObject {
	const keep = "snat $ip to $ip saddr"
	rules := []string{"meta l4proto != $ported " + keep}
	for addr, s := range p.slots.of {
		if p.addresses[addr].keepsSources {
			rules = append(rules, fmt.Sprintf("ct mark & $slots == %#x %s", s.mark(), keep))
		}
	}
	slices.Sort(rules)
	if r := p.claims.usable.Active; r.Size > 0 {
		rules = append(rules, fmt.Sprintf("meta l4proto $ported counter snat $ip to %s:%s", bracketed(alias(p.family, r)), r))
	}
	return p.chain(chainPorts, "", append(rules, "goto drop-no-port")...)
}

// bracketed returns an address in the form that can precede a port.
func bracketed(a netip.Addr) string { return pick(familyOf(a), a.String(), "["+a.String()+"]") }

// aliasClients returns the aliases of the nodes with clients. An alias may use each address that a client of its node may.
func (p *planner) aliasClients(c *clients) map[netip.Prefix]*model.EgressClient {
	out := map[netip.Prefix]*model.EgressClient{}
	for _, r := range p.claims.owners {
		if addrs := c.addressesOf(r.node, p.family); len(addrs) > 0 {
			out[hostPrefix(alias(p.family, r.Range))] = &model.EgressClient{Node: r.node, Addresses: addrs}
		}
	}
	return out
}
