package reach

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Finding is one cause for which pods of a node are unreachable.
type Finding struct {
	Node   string         `json:"node"`
	Blocks []netip.Prefix `json:"blocks"`
	From   []string       `json:"from"` // the nodes that cannot reach some of Blocks, sorted
	Cause  string         `json:"cause"`
	Remedy string         `json:"remedy"`
}

// String returns the effect and the cause.
func (x Finding) String() string {
	pods := "pods"
	if f := familyOf(x.Blocks[0].Addr()); f == familyOf(x.Blocks[len(x.Blocks)-1].Addr()) {
		pods = f.String() + " pods"
	}
	const maxNames = 3
	from := plural.Count(len(x.From), "node", "nodes")
	if len(x.From) <= maxNames {
		from = strings.Join(x.From, ", ")
	}
	return fmt.Sprintf("%s unreachable from %s: %s", pods, from, x.Cause)
}

// AtRouter reports whether the nodes have routes, which end at a router that has none.
func (x Finding) AtRouter() bool { return x.Cause == acrossSubnets.cause }

type diagnosis struct{ cause, remedy string }

// Check returns the findings, sorted by node. responses has the results of Queries by node, and may be incomplete.
func (c *Cluster) Check(responses map[string][]Response) []Finding {
	tables := make(map[*node]table, len(c.nodes))
	for _, n := range c.nodes {
		tables[n] = newTable(n, responses[n.name])
	}
	var out []Finding
	for _, owner := range c.nodes {
		var found []Finding
		from := map[diagnosis]map[string]bool{}
		c.compare(owner, tables, func(block netip.Prefix, n *node, d diagnosis) {
			if from[d] == nil {
				from[d] = map[string]bool{}
				found = append(found, Finding{Node: owner.name, Cause: d.cause, Remedy: d.remedy})
			}
			from[d][n.name] = true
			x := &found[slices.IndexFunc(found, func(x Finding) bool { return d == diagnosis{x.Cause, x.Remedy} })]
			if !slices.Contains(x.Blocks, block) {
				x.Blocks = append(x.Blocks, block)
			}
		})
		for _, x := range found {
			x.From = slices.Sorted(maps.Keys(from[diagnosis{x.Cause, x.Remedy}]))
			out = append(out, x)
		}
	}
	return out
}

// compare calls report for each of the owner's blocks and each node that cannot reach it, IPv4 first.
func (c *Cluster) compare(owner *node, tables map[*node]table, report func(netip.Prefix, *node, diagnosis)) {
	for f := range families {
		if !c.needsComparison(owner, f) {
			continue
		}
		for _, block := range owner.blocks[f] {
			withheld, maybeExported := owner.export(tables[owner], block)
			if maybeExported {
				continue
			}
			atOwner := owner.diagnose(f, withheld)
			for _, n := range c.nodes {
				if n == owner || n.hasDirectRoutes(owner, f) {
					continue
				}
				if d := c.diagnoseRoute(n, tables[n], owner, block, atOwner); d.cause != "" {
					report(block, n, d)
				}
			}
		}
	}
}

// export reports whether a router may have received the node's block. If none has, withheld is the reason from the
// export policy, or empty if no session with a router carries the family.
func (n *node) export(t table, block netip.Prefix) (withheld string, maybe bool) {
	routers := n.routers[familyOf(block.Addr())]
	if len(routers) == 0 {
		return "", false
	}
	r := t.routes[block]
	if r == nil || r.Origin == "" || !n.Speaker.Synced || t.onePeer && len(routers) > 1 {
		return "", true
	}
	for _, a := range r.Advertised {
		if slices.ContainsFunc(routers, func(p *status.Peer) bool { return slices.Contains(a.Peers, p.Address) }) {
			if a.Advertised {
				return "", true
			}
			withheld = a.Why
		}
	}
	return withheld, false
}

// diagnose returns why the node advertises a block to no peer. It returns the zero value if another node is a peer.
func (n *node) diagnose(f family, withheld string) diagnosis {
	switch {
	case len(n.peers) == 0 && n.Network != nil && n.Network.Unavailable != "":
		return diagnosis{"the node has no BGP session", "correct the BGPPeer that causewayctl status --node NODE names"}
	case len(n.peers) == 0:
		return diagnosis{
			"the node has no BGP peer",
			"compare the node's labels (kubectl get nodes --show-labels) with the nodeSelector of the BGPPeers, or set nodeToNodeMeshEnabled in the BGPConfiguration",
		}
	case n.up[f] > len(n.routers[f]):
		return diagnosis{}
	case withheld != "":
		return diagnosis{
			"its blocks are not advertised to its routers (" + withheld + ")",
			"let the export policy accept the IPPool; causewayctl routes BLOCK --node NODE shows the deciding rule",
		}
	}
	return diagnosis{
		fmt.Sprintf("no BGP session of the node carries %s", f),
		fmt.Sprintf("add a BGPPeer with the router's %s address as peerIP and enable %[1]s on the router; the node needs an %[1]s address", f),
	}
}

var acrossSubnets = diagnosis{
	"they are in another subnet, no tunnel is used, and no router receives the node's blocks",
	"set vxlanMode: CrossSubnet in the IPPools, or add BGPPeers for the routers between the subnets",
}

// diagnoseRoute returns why n cannot reach a block that no router receives from its owner. It returns the zero value
// if n can reach it, or if that is unknown. atOwner is the result of owner.diagnose.
func (c *Cluster) diagnoseRoute(n *node, t table, owner *node, block netip.Prefix, atOwner diagnosis) diagnosis {
	f, r := familyOf(block.Addr()), t.routes[block]
	switch {
	case r == nil && !t.lacks(block):
		return diagnosis{}
	case r != nil && r.Kernel != nil:
		return c.diagnoseKernel(n, owner, r)
	case atOwner.cause != "":
		return atOwner
	}
	if r != nil {
		if len(r.Received) == 0 || slices.ContainsFunc(r.Received, func(x model.ReceivedRoute) bool { return x.Accepted }) {
			return diagnosis{} // the route is about to be installed
		}
		return diagnosis{
			"they reject its routes (" + r.Received[0].Why + ")",
			"let the import policy accept the IPPool; causewayctl routes BLOCK shows the deciding rule",
		}
	}
	if p := n.peers[owner.address[f].Addr()]; n.up[f] == 0 || p != nil && !established(p) {
		return diagnosis{} // reported for n, whose sessions are missing or down
	}
	return diagnosis{
		"they receive no route to its blocks",
		"check the BGPPeers, route reflectors and BGPFilters between the nodes; causewayctl routes BLOCK shows where the route stops",
	}
}

// diagnoseKernel is diagnoseRoute for a block that has a kernel route or a candidate on n.
func (c *Cluster) diagnoseKernel(n, owner *node, r *model.RouteReasons) diagnosis {
	k, f := r.Kernel, familyOf(r.Prefix.Addr())
	otherSubnet := n.address[f].IsValid() && owner.address[f].IsValid() && !n.address[f].Contains(owner.address[f].Addr())
	switch {
	case k.Installed:
		// A next hop in another subnet resolves to the default gateway, so the route is installed and looks healthy.
		if otherSubnet && c.endsAtRouter(n, k.Route) && !n.mayComeFromRouter(r) {
			return acrossSubnets
		}
	case k.Route != "" || k.Owner != "":
		// The route is foreign, stale or queued. Conflicts and errors are reported for n.
	case otherSubnet && strings.Contains(k.Why, "no next hop"):
		return acrossSubnets
	default:
		return diagnosis{
			"they cannot install its routes (" + strings.TrimPrefix(k.Why, "route "+r.Prefix.String()+": ") + ")",
			"check the links and addresses of those nodes; causewayctl routes BLOCK shows the next hops",
		}
	}
	return diagnosis{}
}

// endsAtRouter reports whether a route, in the format of ip-route(8), has only gateways that are not nodes, and uses
// no tunnel.
func (c *Cluster) endsAtRouter(n *node, route string) bool {
	words, gateway := strings.Fields(strings.ReplaceAll(route, ",", "")), false
	for i := 1; i < len(words); i++ {
		switch words[i-1] {
		case "via":
			if a, err := netip.ParseAddr(words[i]); err != nil || c.nodeAt[a] != "" {
				return false
			}
			gateway = true
		case "dev":
			if slices.ContainsFunc(n.Encapsulation.Tunnels, func(t status.Tunnel) bool { return t.Device == words[i] }) {
				return false
			}
		}
	}
	return gateway
}

// mayComeFromRouter reports whether n may have learned the route from a router, which then has the block from
// elsewhere.
func (n *node) mayComeFromRouter(r *model.RouteReasons) bool {
	return slices.ContainsFunc(n.routers[familyOf(r.Prefix.Addr())], func(p *status.Peer) bool {
		return len(r.Received) == 0 || slices.ContainsFunc(r.Received, func(x model.ReceivedRoute) bool { return x.Peer == p.Address })
	})
}

// Persistent returns the findings of second, limited to the blocks that first has for the same cause. That removes
// routes that were still propagating.
func Persistent(first, second []Finding) []Finding {
	type key struct {
		block netip.Prefix
		cause string
	}
	seen := map[key]bool{}
	for _, x := range first {
		for _, b := range x.Blocks {
			seen[key{b, x.Cause}] = true
		}
	}
	var out []Finding
	for _, x := range second {
		x.Blocks = slices.DeleteFunc(slices.Clone(x.Blocks), func(b netip.Prefix) bool { return !seen[key{b, x.Cause}] })
		if len(x.Blocks) > 0 {
			out = append(out, x)
		}
	}
	return out
}
