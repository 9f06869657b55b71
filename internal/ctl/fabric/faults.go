package fabric

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/status"
)

// maxReasons is the maximum number of different reasons in one Trouble.
const maxReasons = 3

// groups collects the nodes that have the same fault, by its text.
type groups map[string]*Trouble

func (g groups) add(s status.Severity, node, text string, reasons ...string) {
	t := g[text]
	if t == nil {
		t = &Trouble{Severity: s, Text: text}
		g[text] = t
	}
	t.Nodes = append(t.Nodes, node)
	for _, r := range reasons {
		if r != "" && len(t.Reasons) < maxReasons && !slices.Contains(t.Reasons, r) {
			t.Reasons = append(t.Reasons, r)
		}
	}
}

// pairs holds faulty sessions between nodes, in both directions. The value is the reason that the first node reports.
type pairs map[string]map[string]string

func (p pairs) add(node, peer, reason string) {
	for _, name := range []string{node, peer} {
		if p[name] == nil {
			p[name] = map[string]string{}
		}
	}
	p[node][peer] = reason
	if _, ok := p[peer][node]; !ok {
		p[peer][node] = ""
	}
}

// troubles returns the cluster's faults, most severe first. The caller holds mu.
func (s *State) troubles() []Trouble {
	all := groups{}
	if s.err != nil {
		all.add(Silent, "", "Cannot list the nodes: "+s.err.Error())
	}
	lost, flapping := pairs{}, pairs{}
	for _, name := range s.nodeNames() {
		n := s.nodes[name]
		if n.Unreachable != "" {
			all.add(Silent, name, "No answer: "+n.Unreachable)
			continue
		}
		for _, t := range n.ownTroubles() {
			all.add(t.Severity, name, t.Text)
		}
		for _, p := range n.Problems {
			all.add(status.Warned, name, "Not applied: "+p)
		}
		if n.Drain != nil {
			all.add(status.Drained, name, "Drained")
		}
		for _, a := range slices.SortedFunc(maps.Keys(n.Peers), netip.Addr.Compare) {
			p := n.Peers[a]
			switch other := s.at[a.String()]; {
			case p.State == established && p.Note != "":
				all.add(status.Warned, name, fmt.Sprintf("Session with %s: %s", a, p.Note))
			case p.State == established:
			case other != "":
				lost.add(name, other, downReason(p))
			default:
				all.add(status.SessionDown, name, fmt.Sprintf("No BGP session with %s (%s, AS %d)", a, p.Resource, p.ASN), downReason(p))
			}
		}
		for _, a := range slices.SortedFunc(maps.Keys(n.history), netip.Addr.Compare) {
			h := n.history[a]
			switch last, other := h.outages[len(h.outages)-1], s.at[a.String()]; {
			case !h.flapping() || last.Up.IsZero(): // a session that is down is already reported
			case other != "":
				flapping.add(name, other, last.Why)
			default:
				all.add(status.Warned, name, fmt.Sprintf("Flapping BGP session with %s (%s)", a, h.resource), last.Why)
			}
		}
	}
	s.blame(all, lost, status.SessionDown, "No BGP session with ")
	s.blame(all, flapping, status.Warned, "Flapping BGP session with ")
	out := make([]Trouble, 0, len(all)) // not nil, because null means "unchanged" to the page
	for _, t := range all {
		slices.Sort(t.Nodes)
		out = append(out, *t)
	}
	out = append(out, s.losses()...)
	slices.SortFunc(out, func(a, b Trouble) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity), cmp.Compare(len(b.Nodes), len(a.Nodes)), cmp.Compare(a.Text, b.Text))
	})
	return out
}

// downReason returns why a session is down.
func downReason(p status.Neighbor) string { return cmp.Or(p.Note, "BGP state "+p.State) }

// blame attributes faulty sessions between nodes to the nodes that have the most of them. One failed node or route
// reflector is then reported once, instead of by all its peers. blame empties faulty.
func (s *State) blame(all groups, faulty pairs, severity status.Severity, prefix string) {
	names := slices.Sorted(maps.Keys(faulty))
	// In a tie, an unreachable node is the likelier cause, and a route reflector the less likely one.
	weight := func(name string) int {
		w := 4 * len(faulty[name])
		if s.nodes[name].Unreachable != "" {
			w += 2
		}
		if s.nodes[name].reflector == "" {
			w++
		}
		return w
	}
	for len(names) > 0 {
		worst := slices.MaxFunc(names, func(a, b string) int { return cmp.Compare(weight(a), weight(b)) })
		peers := slices.Sorted(maps.Keys(faulty[worst]))
		if len(peers) == 0 {
			return
		}
		var reasons []string
		for _, peer := range peers {
			reasons = append(reasons, cmp.Or(faulty[worst][peer], faulty[peer][worst]))
			delete(faulty[peer], worst)
		}
		delete(faulty, worst)
		text := fmt.Sprintf("%s%d other nodes", prefix, len(peers))
		if len(peers) == 1 {
			text = prefix + "node " + peers[0]
		}
		if s.nodes[worst].Unreachable == "" { // an unreachable node is already reported
			all.add(severity, worst, text, reasons...)
		}
	}
}
