package exchange

import (
	"cmp"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

const (
	// recentUse is the age up to which a flow counts as current, in seconds. A flow has a train about every 4.5 s, or more often.
	recentUse = 6
	// cutOffAfter is the silence after which TakeLoss counts a peer as unreachable.
	cutOffAfter = 3 * time.Second
)

// Carries reports whether the routes of this node, and those of any peer, lead through an uplink.
func (n *Node) Carries(link string) (out, in bool) {
	out = slices.ContainsFunc(n.exits, func(e Exit) bool { return e.Routed && e.Link.Name == link })
	for _, f := range n.inbound {
		in = in || f.routed && f.path.To.Link == link && n.second-f.seen < recentUse
	}
	return out, in
}

// Entrances returns the uplinks on which the peers' probes of one family arrive.
func (n *Node) Entrances(v6 bool) (links []string) {
	for _, f := range n.inbound {
		if f.newest != 0 && n.second-f.seen < recentUse && f.path.V6 == v6 && !slices.Contains(links, f.path.To.Link) {
			links = append(links, f.path.To.Link)
		}
	}
	return links
}

// TakeLoss returns the loss on the nodes' routes since its last call, as the mean over all peers and both directions.
// A silent peer counts as a complete loss if it is expected, and otherwise not at all. An overloaded node cannot measure.
func (n *Node) TakeLoss(expected []string) (loss float64, measured bool) {
	directions := 0.0
	for _, p := range n.peers {
		counts := []status.ProbeCount{p.in, p.out}
		p.in = status.ProbeCount{}
		p.out = status.ProbeCount{}
		if n.now.Sub(p.heard) > cutOffAfter && slices.Contains(expected, p.name) {
			loss += 2
			directions += 2
			continue
		}
		for _, c := range counts {
			if c.Probes > 0 {
				loss += c.Loss()
				directions++
			}
		}
	}
	return loss / max(directions, 1), n.now.Sub(n.overloaded) > DiagnosisInterval
}

// queueDelay returns by how much the incomplete trains on an uplink arrive later than the trains on the other uplinks.
// A full queue delays the probes that it does not drop, and a bad optic does not.
func (n *Node) queueDelay(link string) time.Duration {
	type moment struct {
		peer   *peer
		second int32
	}
	// The clocks of two nodes drift, so each delay is relative to the smallest one of its peer and second.
	smallest := map[moment]time.Duration{}
	for p, f := range n.inbound {
		for _, t := range f.trains {
			if at := (moment{p, t.second}); t.arrived != 0 {
				smallest[at] = min(t.delay, cmp.Or(smallest[at], t.delay))
			}
		}
	}
	var incomplete, elsewhere []time.Duration
	for p, f := range n.inbound {
		for _, t := range f.trains {
			switch delay := t.delay - smallest[moment{p, t.second}]; {
			case t.arrived == 0:
			case f.path.To.Link != link:
				elsewhere = append(elsewhere, delay)
			case t.lost() > 0:
				incomplete = append(incomplete, delay)
			}
		}
	}
	return max(0, median(incomplete)-median(elsewhere))
}

// median returns 0 without samples.
func median(samples []time.Duration) time.Duration {
	if len(samples) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(samples))[len(samples)/2]
}
