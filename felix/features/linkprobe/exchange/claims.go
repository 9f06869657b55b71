package exchange

import (
	"cmp"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// ClaimDelay is the time in which a claim reaches all of 5,000 nodes.
	ClaimDelay = 8 * time.Second
	// claimLifetime keeps a claim while its agent restarts, in seconds.
	claimLifetime = 60
)

// claim is a node's request to leave an uplink. Hellos spread the oldest claims through the cluster, so a limit needs
// no API server.
type claim struct {
	node  diagnose.NodeID
	since stamp
	age   int // seconds since its node last renewed it
}

// Claim sets the time of this node's claim, and returns the number of older ones. It must be renewed every few seconds.
func (n *Node) Claim(since time.Time) int {
	own := claim{node: n.id, since: stamp(since.UnixNano())}
	n.mergeClaims([]claim{own})
	older := 0
	for _, c := range n.claims {
		if c.node != n.id && compareClaims(c, own) < 0 {
			older++
		}
	}
	return older
}

func compareClaims(a, b claim) int {
	return cmp.Or(cmp.Compare(a.since, b.since), cmp.Compare(a.node, b.node))
}

// mergeClaims keeps the most recently renewed claim of each node.
func (n *Node) mergeClaims(claims []claim) {
	for _, c := range claims {
		switch at := slices.IndexFunc(n.claims, func(o claim) bool { return o.node == c.node }); {
		case at < 0:
			n.claims = append(n.claims, c)
		case c.age <= n.claims[at].age:
			n.claims[at] = c
		}
	}
	slices.SortFunc(n.claims, compareClaims)
	n.claims = n.claims[:min(len(n.claims), model.MaxLeftUplinks)]
}

// ageClaims runs before each hello. A claim therefore ages at every hop, and cannot circulate for ever.
func (n *Node) ageClaims(seconds int) {
	for i := range n.claims {
		n.claims[i].age += seconds
	}
	n.claims = slices.DeleteFunc(n.claims, func(c claim) bool { return c.age > claimLifetime })
}
