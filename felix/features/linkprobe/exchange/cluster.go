package exchange

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
	"github.com/causeway-net/causeway/internal/model"
)

// MaxPeers is the number of nodes with which one node exchanges probes.
const MaxPeers = 6

func nodeID(name string) diagnose.NodeID {
	h := fnv.New64a()
	h.Write([]byte(name))
	return diagnose.NodeID(h.Sum64())
}

// shuffled returns a node's position in a pseudo-random order. It is the finalizer of SplitMix64.
func shuffled(id diagnose.NodeID, order uint64) uint64 {
	x := uint64(id) + order*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// rackLabel returns the value of the first label "rack" or "PREFIX/rack", or else the node's zone.
func rackLabel(n *model.Node) string {
	first := ""
	for name := range n.Labels {
		if (name == "rack" || strings.HasSuffix(name, "/rack")) && (first == "" || name < first) {
			first = name
		}
	}
	return n.Labels[cmp.Or(first, "topology.kubernetes.io/zone")]
}

// rackName returns the node's rack label, or else its subnet, or else its name.
func rackName(n *model.Node) string {
	if subnet := cmp.Or(n.IPv4, n.IPv6); !subnet.IsSingleIP() {
		return cmp.Or(rackLabel(n), subnet.Masked().String())
	}
	return cmp.Or(rackLabel(n), n.Name)
}

// seat is a node's place on a ring.
type seat struct {
	random uint64
	rack   string
	addr   netip.Addr
	node   *model.Node
}

func compareSeats(a, b seat) int {
	if a.random != b.random {
		return cmp.Compare(a.random, b.random)
	}
	return cmp.Or(cmp.Compare(a.rack, b.rack), a.addr.Compare(b.addr), cmp.Compare(a.node.Name, b.node.Name))
}

func seatOn(ring uint64, n *model.Node) seat {
	if ring == 0 {
		return seat{rack: rackLabel(n), addr: cmp.Or(n.IPv4, n.IPv6).Addr(), node: n}
	}
	return seat{random: shuffled(nodeID(n.Name), ring), node: n}
}

// SelectPeers returns the neighbours of self on three rings. The first ring is ordered by rack and address, so that
// some flows pass only the ToR. The others are pseudo-random. The relation is symmetric, and a new node changes the
// peers of at most six others.
func SelectPeers(nodes []model.Node, self *model.Node) []*model.Node {
	others := make([]*model.Node, 0, len(nodes))
	for i := range nodes {
		if n := &nodes[i]; n.Name != self.Name && (n.IPv4.IsValid() || n.IPv6.IsValid()) {
			others = append(others, n)
		}
	}
	if len(others) <= MaxPeers {
		return others
	}
	var out []*model.Node
	seats := make([]seat, len(others))
	for ring := range uint64(MaxPeers / 2) {
		for i, n := range others {
			seats[i] = seatOn(ring, n)
		}
		slices.SortFunc(seats, compareSeats)
		next, _ := slices.BinarySearchFunc(seats, seatOn(ring, self), compareSeats)
		out = append(out, seats[next%len(seats)].node, seats[(next+len(seats)-1)%len(seats)].node)
	}
	slices.SortFunc(out, func(a, b *model.Node) int { return cmp.Compare(a.Name, b.Name) })
	return slices.Compact(out)
}
