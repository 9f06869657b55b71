package exchange

import (
	"cmp"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/linkprobe/diagnose"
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

// position is a node's place on a ring.
type position struct {
	random uint64
	rack   string
	addr   netip.Addr
	node   *model.Node
}

func (a position) before(b position) bool {
	if a.random != b.random {
		return a.random < b.random
	}
	return cmp.Or(cmp.Compare(a.rack, b.rack), a.addr.Compare(b.addr), cmp.Compare(a.node.Name, b.node.Name)) < 0
}

func positionOn(ring uint64, n *model.Node) position {
	if ring == 0 {
		return position{rack: rackLabel(n), addr: cmp.Or(n.IPv4, n.IPv6).Addr(), node: n}
	}
	return position{random: shuffled(nodeID(n.Name), ring), node: n}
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
	for ring := range uint64(MaxPeers / 2) {
		own := positionOn(ring, self)
		// sooner reports whether a walk around the ring from self reaches a before b.
		sooner := func(a, b position) bool {
			if own.before(a) != own.before(b) {
				return own.before(a)
			}
			return a.before(b)
		}
		next := positionOn(ring, others[0])
		previous := next
		for _, n := range others[1:] {
			switch p := positionOn(ring, n); {
			case sooner(p, next):
				next = p
			case sooner(previous, p):
				previous = p
			}
		}
		out = append(out, next.node, previous.node)
	}
	slices.SortFunc(out, func(a, b *model.Node) int { return cmp.Compare(a.Name, b.Name) })
	return slices.Compact(out)
}
