package exchange

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// DiagnosisInterval is the time between two calls of Diagnose.
	DiagnosisInterval = 2 * time.Second
	// faultHold keeps a fault whose loss is near the thresholds.
	faultHold = 10 * time.Second
	// vagueAfter is the age of a loss at which an inexact diagnosis is reported, in seconds.
	vagueAfter = 24

	maxAlternatives = 4
)

// fault is a place that the last diagnoses have found.
type fault struct {
	finding  diagnose.Finding
	since    time.Time
	seen     time.Time
	reported *status.LinkFault // nil until two diagnoses agree
}

// Diagnose updates the faults from the counts of this node and its peers.
func (n *Node) Diagnose() {
	var findings []diagnose.Finding
	if n.investigating {
		findings = diagnose.Diagnose(n.allFlows())
	}
	for _, found := range findings {
		if n.reports(found.Place) {
			n.track(found)
		}
		// A better diagnosis replaces its former alternatives at once.
		maps.DeleteFunc(n.faults, func(place diagnose.Place, f *fault) bool {
			return exact(&found) && place != found.Place && slices.Contains(f.finding.Alternatives, found.Cause)
		})
	}
	maps.DeleteFunc(n.faults, func(_ diagnose.Place, f *fault) bool {
		return n.now.Sub(f.seen) > faultHold || f.reported == nil && f.seen.Before(n.now)
	})
}

func (n *Node) allFlows() []diagnose.Flow {
	flows := n.inboundFlows()
	flows = slices.Grow(flows, len(n.peers)*len(flows))
	for _, p := range n.peers {
		for _, f := range p.reported {
			f.Seconds <<= n.second - f.second
			flows = append(flows, f.Flow)
		}
	}
	sortFlows(flows)
	return flows
}

// reports returns whether this node has the best view of a place.
func (n *Node) reports(p diagnose.Place) bool {
	if p.Kind == diagnose.Uplink || p.Kind == diagnose.Node {
		return p.Node == n.id
	}
	return !p.Router.IsValid() || slices.ContainsFunc(n.exits, func(e Exit) bool { return e.Router == p.Router })
}

func exact(f *diagnose.Finding) bool {
	anywhere := f.Kind == diagnose.Path && !f.Router.IsValid()
	return len(f.Alternatives) == 0 && !f.Preliminary && !anywhere
}

func (n *Node) track(found diagnose.Finding) {
	f := n.faults[found.Place]
	if f == nil {
		since := n.now.Add(-time.Duration(found.Age()) * time.Second)
		n.faults[found.Place] = &fault{finding: found, since: since.Round(time.Second), seen: n.now}
		return
	}
	repeated := f.finding.Cause == found.Cause
	vague := !exact(&f.finding) && found.Age() >= vagueAfter
	if repeated && (exact(&found) || vague) {
		f.reported = n.describe(&found, f.since)
	}
	f.finding = found
	f.seen = n.now
}

// Faults returns the reported faults, sorted.
func (n *Node) Faults() (out []status.LinkFault) {
	for _, f := range n.faults {
		if f.reported != nil {
			out = append(out, *f.reported)
		}
	}
	slices.SortFunc(out, func(a, b status.LinkFault) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Place, b.Place))
	})
	return out
}

func (n *Node) describe(f *diagnose.Finding, since time.Time) *status.LinkFault {
	nodes := make(map[diagnose.NodeID]*model.Node, len(n.cluster))
	for i := range n.cluster {
		nodes[nodeID(n.cluster[i].Name)] = &n.cluster[i]
	}
	out := &status.LinkFault{
		LinkCause: n.describeCause(f.Cause, f, nodes),
		Loss:      f.Loss(), MinSize: f.MinSize(), LargeOnly: f.LargeOnly(), Family: f.Family, Since: since,
	}
	out.Hops = f.Hops
	for _, c := range f.Alternatives[:min(len(f.Alternatives), maxAlternatives)] {
		out.Alternatives = append(out.Alternatives, n.describeCause(c, f, nodes))
	}
	return out
}

var (
	kindNames      = [...]string{diagnose.Uplink: status.CauseUplink, diagnose.Node: status.CauseNode, diagnose.Router: status.CauseRouter, diagnose.Path: status.CausePath}
	directionNames = [...]string{diagnose.Out: status.DirectionOut, diagnose.In: status.DirectionIn, diagnose.Both: status.DirectionBoth}
)

func (n *Node) describeCause(c diagnose.Cause, f *diagnose.Finding, nodes map[diagnose.NodeID]*model.Node) status.LinkCause {
	out := status.LinkCause{Kind: kindNames[c.Kind], Direction: directionNames[c.Direction], Router: c.Router, FarRouter: c.Far}
	if node := nodes[c.Node]; node != nil {
		out.Node = node.Name
	}
	switch {
	case c.Kind == diagnose.Uplink:
		out.Router = n.routerOf(c.Place)
		out.Interface = c.Link
		out.Place = out.Node + "/" + c.Link
	case c.Kind == diagnose.Node:
		out.Place = out.Node
	case c.Far.IsValid():
		out.Place = c.Router.String() + ">" + c.Far.String()
	case c.Router.IsValid():
		out.Place = c.Router.String()
	default:
		out.Place = "fabric"
	}
	if c.Kind == diagnose.Path {
		out.FromRacks = racks(f.Senders, nodes)
		out.ToRacks = racks(f.Receivers, nodes)
	}
	return out
}

// routerOf returns the lowest router of an uplink.
func (n *Node) routerOf(uplink diagnose.Place) (router netip.Addr) {
	for _, f := range n.allFlows() {
		for _, end := range []diagnose.End{f.From, f.To} {
			matches := end.Node == uplink.Node && end.Link == uplink.Link && end.Router.IsValid()
			if matches && (!router.IsValid() || end.Router.Less(router)) {
				router = end.Router
			}
		}
	}
	return router
}

func racks(ids []diagnose.NodeID, nodes map[diagnose.NodeID]*model.Node) (out []string) {
	for _, id := range ids {
		if node := nodes[id]; node != nil {
			out = append(out, rackName(node))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
