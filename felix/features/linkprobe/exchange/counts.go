package exchange

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
)

const (
	// reportLifetime covers two lost reports, in seconds.
	reportLifetime = 7
	// A flow is dead if it loses deadTrains whole trains in a row, over deadSeconds.
	deadTrains  = 5
	deadSeconds = 3
)

func (t *train) lost() int {
	return diagnose.TrainLength - bits.OnesCount8(t.arrived%(1<<diagnose.TrainLength))
}

// expire removes the trains and reports that have left their windows.
func (n *Node) expire() {
	for _, p := range n.peers {
		for port, f := range p.inbound {
			f.trains = slices.DeleteFunc(f.trains, func(t train) bool { return n.second-int(t.second) >= diagnose.Window })
			if n.second-f.known >= diagnose.Window {
				delete(p.inbound, port)
			}
		}
		maps.DeleteFunc(p.reported, func(_ flowKey, f reportedFlow) bool { return n.second-f.second >= reportLifetime })
	}
}

// guessEntrances assigns the dead flows to the only uplink that can have missed them. Their last entrance is unknown,
// or the routes may have changed since.
func (n *Node) guessEntrances() {
	ends := map[string]diagnose.End{}
	for _, e := range n.exits {
		if e.Routed {
			ends[e.Link.Name] = e.end(n.id)
		}
	}
	several := len(ends) > 1
	var dead []*inbound
	for _, f := range n.inbound {
		switch silent := n.second-f.seen >= deadSeconds; {
		case !silent && f.newest != 0 && several:
			delete(ends, f.path.To.Link)
		case silent && f.counts(n.second).Dead:
			dead = append(dead, f)
		}
	}
	if len(ends) != 1 || several && !n.onLoopback {
		return
	}
	for link, end := range ends {
		for _, f := range dead {
			if f.path.To.Link != link {
				f.path.To = end
			}
		}
	}
}

// inbound yields the flows from other nodes.
func (n *Node) inbound(yield func(*peer, *inbound) bool) {
	for _, p := range n.peers {
		for _, f := range p.inbound {
			if p.id != n.id && !yield(p, f) {
				return
			}
		}
	}
}

func (f *inbound) counts(second int) (c diagnose.Counts) {
	outage := 0 // the index of the first train after the last arrival
	for i, t := range f.trains {
		age := second - int(t.second)
		for index, size := range sizes(int(t.random), int(t.full)) {
			switch {
			case t.arrived&(1<<index) != 0:
				outage = i + 1
			case index == 0:
				c.Add(diagnose.Counts{Lost: 1, LostSmall: 1, Seconds: 1 << age})
			case index == 1:
				c.Add(diagnose.Counts{Lost: 1, MinLost: size, Seconds: 1 << age})
			default:
				c.Add(diagnose.Counts{Lost: 1, LostFull: 1, MinLost: size, Seconds: 1 << age})
			}
		}
		if i+1-outage >= deadTrains && t.second-f.trains[outage].second >= deadSeconds {
			c.Dead = true
		}
		c.Probes += diagnose.TrainLength
		if age < diagnose.Recent {
			c.RecentProbes += diagnose.TrainLength
			c.RecentLost += t.lost()
		}
	}
	return c
}

func (n *Node) receipts(p *peer) []receipt {
	out := make([]receipt, 0, len(p.inbound))
	for port, f := range p.inbound {
		c := f.counts(n.second)
		out = append(out, receipt{port: port, routers: f.path.Routers, silence: min(n.second-f.seen, diagnose.Window), probes: c.Probes, lost: c.Lost})
	}
	return out
}

// inboundFlows returns the flows from other nodes, sorted.
func (n *Node) inboundFlows() (out []diagnose.Flow) {
	for _, f := range n.inbound {
		flow := f.path
		flow.Counts = f.counts(n.second)
		if flow.Probes > 0 {
			out = append(out, flow)
		}
	}
	sortFlows(out)
	return out
}

func sortFlows(flows []diagnose.Flow) {
	slices.SortFunc(flows, func(a, b diagnose.Flow) int {
		return cmp.Or(cmp.Compare(a.From.Node, b.From.Node), cmp.Compare(a.To.Node, b.To.Node), cmp.Compare(a.Port, b.Port))
	})
}
