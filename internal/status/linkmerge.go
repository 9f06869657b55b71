package status

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// LinkFaults returns the node's diagnoses, or nil without link probes.
func (st *Status) LinkFaults() []LinkFault {
	if st.Links == nil {
		return nil
	}
	return st.Links.Faults
}

// Causes returns the fault's cause and its alternatives.
func (f LinkFault) Causes() []LinkCause { return append([]LinkCause{f.LinkCause}, f.Alternatives...) }

// ID is equal on all nodes. It omits the kind of a cause beyond the ToRs: a spine is a path until a node has traced it.
func (c LinkCause) ID() string {
	if c.Place == "fabric" && c.Kind != CauseNode {
		return "the fabric"
	}
	return c.Kind + " " + c.Place
}

// ClusterLinkFault is one fault with the nodes that report it.
type ClusterLinkFault struct {
	LinkFault
	ReportedBy []string `json:"reportedBy"`
}

// MergeLinkFaults returns each fault of the nodes once, highest loss first. A report with alternatives joins a more
// exact report of one of its causes.
func MergeLinkFaults(byNode map[string][]LinkFault) []ClusterLinkFault {
	var reports []ClusterLinkFault
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		for _, f := range byNode[node] {
			reports = append(reports, ClusterLinkFault{f, []string{node}})
		}
	}
	slices.SortStableFunc(reports, func(a, b ClusterLinkFault) int { return len(a.Alternatives) - len(b.Alternatives) })

	groups := map[string][]ClusterLinkFault{}
	for _, r := range reports {
		causes := r.Causes()
		known := slices.IndexFunc(causes, func(c LinkCause) bool { return groups[c.ID()] != nil })
		id := causes[max(known, 0)].ID()
		groups[id] = append(groups[id], r)
	}
	var out []ClusterLinkFault
	for _, group := range groups {
		out = append(out, combine(group))
	}
	slices.SortFunc(out, func(a, b ClusterLinkFault) int {
		return cmp.Or(cmp.Compare(b.Loss, a.Loss), cmp.Compare(a.ID(), b.ID()))
	})
	return out
}

// combine merges the reports of one fault. The first is the most exact one, and only its equals contribute figures.
func combine(reports []ClusterLinkFault) ClusterLinkFault {
	out := ClusterLinkFault{LinkFault: reports[0].LinkFault}
	var losses []float64
	for _, r := range reports {
		out.ReportedBy = append(out.ReportedBy, r.ReportedBy...)
		if r.ID() == out.ID() && len(r.Alternatives) == len(out.Alternatives) {
			out.widen(r.LinkFault)
			losses = append(losses, r.Loss)
		}
	}
	// The maximum of many noisy estimates would overstate the loss.
	slices.Sort(losses)
	out.Loss = losses[len(losses)/2]
	out.ReportedBy = union(out.ReportedBy, nil, strings.Compare)
	return out
}

// widen extends the fault by another node's observation of it.
func (f *ClusterLinkFault) widen(other LinkFault) {
	f.Hops = union(f.Hops, other.Hops, netip.Addr.Compare)
	f.FromRacks = union(f.FromRacks, other.FromRacks, strings.Compare)
	f.ToRacks = union(f.ToRacks, other.ToRacks, strings.Compare)
	f.MinSize = min(f.MinSize, other.MinSize)
	f.LargeOnly = f.LargeOnly && other.LargeOnly
	f.Left = f.Left && other.Left
	f.NotLeft = cmp.Or(f.NotLeft, other.NotLeft)
	if other.Kind == CauseRouter {
		f.Kind = CauseRouter
	}
	if other.Since.Before(f.Since) {
		f.Since = other.Since
	}
	if other.Direction != f.Direction {
		f.Direction = DirectionBoth
	}
	if other.Family != f.Family {
		f.Family = ""
	}
}

// union returns a new sorted set.
func union[T comparable](a, b []T, compare func(T, T) int) []T {
	all := slices.Concat(a, b)
	slices.SortFunc(all, compare)
	return slices.Compact(all)
}
