package exchange

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
	"github.com/causeway-net/causeway/internal/status"
)

// deadPathAfter is the silence after which a routed flow is reported, in seconds. Routing repairs shorter outages.
const deadPathAfter = 20

// Status returns the results. It leaves out the fields that come from BGP or the kernel.
func (n *Node) Status() *status.Links {
	out := &status.Links{
		Started: n.started, Investigating: n.Investigating(), Sent: n.sent, Discarded: n.discarded,
		Uplinks: n.uplinks(), Faults: n.Faults(), DeadPaths: n.deadPaths(), SinglePaths: n.singlePaths(),
	}
	for _, p := range n.peers {
		switch {
		case p.id == n.id:
		case p.live(n.now):
			out.Peers = append(out.Peers, p.name)
			out.OlderPeers = out.OlderPeers || !p.hello.sequenced
		default:
			out.Silent = append(out.Silent, p.name)
		}
	}
	return out
}

func (n *Node) uplinks() (out []status.Uplink) {
	links := map[string]*status.Uplink{}
	for _, e := range n.exits {
		u := links[e.Link.Name]
		if u == nil {
			u = &status.Uplink{Interface: e.Link.Name}
			links[e.Link.Name] = u
		}
		if e.Router.IsValid() && !slices.Contains(u.Routers, e.Router) {
			u.Routers = append(u.Routers, e.Router)
		}
	}
	for _, p := range n.peers {
		for _, f := range p.flows {
			if u := links[f.exit.Link.Name]; p.live(n.now) && p.id != n.id {
				u.Out.Add(f.receipt.probes, f.receipt.lost)
			}
		}
	}
	for _, f := range n.inboundFlows() {
		if u := links[f.To.Link]; u != nil {
			u.In.Add(f.Probes, f.Lost)
		}
	}
	for name, u := range links {
		if u.In.Probes > 0 {
			u.RoundTrip = max(0, median(n.roundTrips[name]))
		}
		if u.In.Lost > 0 {
			u.QueueDelay = n.queueDelay(name)
		}
		slices.SortFunc(u.Routers, netip.Addr.Compare)
		out = append(out, *u)
	}
	slices.SortFunc(out, func(a, b status.Uplink) int { return cmp.Compare(a.Interface, b.Interface) })
	return out
}

// Looped returns the counts of the probes that this node sends to itself.
func (n *Node) Looped() (c status.ProbeCount) {
	if self := n.peer(n.id); self != nil {
		for _, r := range n.receipts(self) {
			c.Add(r.probes, r.lost)
		}
	}
	return c
}

// deadPaths lists the peers to which a routed flow delivers nothing. One such flow is too little for a diagnosis.
func (n *Node) deadPaths() []string {
	var paths []string
	for _, p := range n.peers {
		for _, f := range p.flows {
			dead := f.receipt.silence >= deadPathAfter && f.receipt.lost >= deadTrains*diagnose.TrainLength
			if dead && f.exit.Routed && p.live(n.now) {
				paths = append(paths, "through "+f.exit.Link.Name+" to "+p.name)
			}
		}
	}
	if paths == nil {
		return nil
	}
	slices.Sort(paths)
	return []string{"some probe flows deliver no packet: " + strings.Join(slices.Compact(paths), ", ")}
}

// singlePaths reports whether several flows are traced, and all flows of one exit have the same hops.
func (n *Node) singlePaths() bool {
	const enough = 8 // of two paths, so many flows rarely all take one
	equal := 0
	for _, p := range n.peers {
		for i, f := range p.flows {
			at := slices.IndexFunc(p.flows[:i], func(o *flow) bool { return o.exit.samePath(&f.exit) && o.hops[0].IsValid() })
			switch {
			case at < 0 || !f.hops[0].IsValid():
			case f.hops[0] != p.flows[at].hops[0]:
				return false
			default:
				equal++
			}
		}
	}
	return equal >= enough
}
