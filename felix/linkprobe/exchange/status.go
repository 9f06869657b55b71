package exchange

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

// A flow is dead after this time without a probe. Routing repairs shorter outages.
const (
	deadAfter        = time.Minute
	deadAfterTesting = 20 * time.Second
)

// Status returns the results. It leaves out the fields that come from BGP or the kernel.
func (n *Node) Status() *status.Links {
	out := &status.Links{
		Started: n.started, Investigating: n.Investigating(), Sent: n.sent, Discarded: n.discarded,
		Uplinks: n.uplinks(), Faults: n.Faults(), DeadPaths: n.deadPaths(),
	}
	for _, p := range n.peers {
		switch {
		case p.id == n.id:
		case p.live(n.now):
			out.Peers = append(out.Peers, p.name)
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
				u.Out.Probes += f.receipt.probes
				u.Out.Lost += f.receipt.lost
			}
		}
	}
	for _, f := range n.inboundFlows() {
		if u := links[f.To.Link]; u != nil {
			u.In.Probes += f.Probes
			u.In.Lost += f.Lost
		}
	}
	for name, u := range links {
		if samples := slices.Sorted(slices.Values(n.roundTrips[name])); len(samples) > 0 && u.In.Probes > 0 {
			u.RoundTrip = max(0, samples[len(samples)/2])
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
			c.Probes += r.probes
			c.Lost += r.lost
		}
	}
	return c
}

// deadPaths describes the dead flows of all peers together.
func (n *Node) deadPaths() []string {
	limit := deadAfter
	if n.Testing {
		limit = deadAfterTesting
	}
	var dead, all int
	targets, links, hops := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, p := range n.peers {
		all += len(p.flows)
		for _, f := range p.flows {
			if n.undelivered(p, f) < limit {
				continue
			}
			dead++
			targets[fmt.Sprintf("%s (%s)", p.name, f.exit.Dst)] = true
			links[f.exit.Link.Name] = true
			last := f.exit.Router
			for _, hop := range f.hops {
				last = cmp.Or(hop, last)
			}
			if last.IsValid() {
				hops[last.String()] = true
			}
		}
	}
	if dead == 0 {
		return nil
	}
	join := func(set map[string]bool) string { return strings.Join(slices.Sorted(maps.Keys(set)), ", ") }
	text := fmt.Sprintf("%d of %d probe flows deliver no packet: through %s to %s", dead, all, join(links), join(targets))
	if len(hops) > 0 {
		text += "; their last known routers are " + join(hops)
	}
	return []string{text}
}
