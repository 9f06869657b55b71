package exchange

import "slices"

// recentUse is the age up to which a flow counts as current, in seconds. A flow has a train every 4.5 s or more often.
const recentUse = 6

// Carries reports whether the routes of this node, and those of any peer, lead through an uplink.
func (n *Node) Carries(link string) (out, in bool) {
	out = slices.ContainsFunc(n.exits, func(e Exit) bool { return e.Routed && e.Link.Name == link })
	for _, p := range n.peers {
		for _, f := range p.inbound {
			in = in || f.routed && f.path.To.Link == link && n.second-f.seen < recentUse
		}
	}
	return out, in
}

// Entrances returns the uplinks on which the peers' probes of one family arrive.
func (n *Node) Entrances(v6 bool) (links []string) {
	for _, p := range n.peers {
		for _, f := range p.inbound {
			if p.id != n.id && f.path.V6 == v6 && !slices.Contains(links, f.path.To.Link) {
				links = append(links, f.path.To.Link)
			}
		}
	}
	return links
}

// Isolated reports whether each peer is silent, or receives nothing on the node's routes.
func (n *Node) Isolated() bool {
	routed := func(f *flow) bool { return f.exit.Routed }
	for _, p := range n.peers {
		if p.id == n.id || !p.live(n.now) {
			continue
		}
		delivers := func(f *flow) bool { return routed(f) && n.undelivered(p, f) < peerTimeout }
		if slices.ContainsFunc(p.flows, delivers) || !slices.ContainsFunc(p.flows, routed) {
			return false
		}
	}
	return n.now.Sub(n.started) > 2*peerTimeout
}
