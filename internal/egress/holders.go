package egress

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"slices"

	api "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/model"
)

// Holders returns the nodes that advertise addr, the preferred one first. A node is eligible if the gateway selects it
// and it has an address of the family. The eligible nodes of previous keep their order, and new nodes follow them.
//
// The result does not depend on the order of nodes, nor on their health or drain: BGP handles those. It is empty if the
// placement is invalid.
func Holders(g *api.EgressGateway, addr netip.Addr, nodes []model.Node, previous []string) []string {
	return HoldersByCost(g, addr, nodes, previous, func(string, int) int { return 0 })
}

// HoldersByCost is Holders with one more criterion. A new holder is selected by the spread labels, then by the
// preferred terms, then by the lowest cost at its rank, and last by a rendezvous hash.
func HoldersByCost(g *api.EgressGateway, addr netip.Addr, nodes []model.Node, previous []string, cost func(node string, rank int) int) []string {
	p, err := newPlacement(g)
	if err != nil {
		return nil
	}
	eligible := map[string]*model.Node{}
	for i := range nodes {
		if n := &nodes[i]; n.Address(addr.Is6()).IsValid() && p.allows(n) {
			eligible[n.Name] = n
		}
	}
	want := min(NodesPerAddress(g), len(eligible))
	var names []string
	var holders []*model.Node
	take := func(n *model.Node) {
		names, holders = append(names, n.Name), append(holders, n)
		delete(eligible, n.Name)
	}
	for _, name := range previous {
		if n := eligible[name]; n != nil && len(names) < want {
			take(n)
		}
	}
	for len(names) < want {
		var best *model.Node
		var bestScore [4]int64
		for _, n := range eligible {
			score := [4]int64{int64(p.shared(n, holders)), -int64(p.weight(n)), int64(cost(n.Name, len(names))), hash(addr, n.Name)}
			if best == nil || cmp.Or(slices.Compare(score[:], bestScore[:]), cmp.Compare(n.Name, best.Name)) < 0 {
				best, bestScore = n, score
			}
		}
		take(best)
	}
	return names
}

// hash must not change between releases: with a directory datastore, all agents must compute the same holders.
func hash(addr netip.Addr, node string) int64 {
	sum := sha256.Sum256([]byte(addr.String() + " " + node))
	return int64(binary.BigEndian.Uint64(sum[:]) >> 1)
}
