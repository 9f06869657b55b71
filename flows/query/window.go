package query

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/flows"
)

const (
	// hold is the time for which a row waits for the lease and the row of the other end's node.
	hold = 2500 * time.Millisecond
	// keepLeases covers the time between a pod's end and the last counters of its connections.
	keepLeases = 10 * time.Minute
	// gapInterval is the time in which a node's repeated gaps of one kind are summed.
	gapInterval = 30 * time.Second
)

// window holds the recent segments of Follow.
type window struct {
	nodes   map[string]*nodeState
	held    []*flows.Segment
	arrived map[rowEnds]time.Time // of the oldest held row
	started time.Time             // of the first release
}

type rowEnds struct {
	source, dest netip.Addr
	port         flows.Port
}

func endsOf(r *flows.Row) rowEnds { return rowEnds{r.Source, r.Dest, r.Port} }

type nodeState struct {
	leases   flows.Segment // with the period of the last segment
	seen     time.Time
	silent   flows.GapKind // the reported reason for sending nothing
	gaps     []flows.Gap
	reported map[flows.GapKind]time.Time
}

func newWindow() *window {
	return &window{nodes: map[string]*nodeState{}, arrived: map[rowEnds]time.Time{}}
}

func (w *window) add(now time.Time, node string, s *flows.Segment) {
	n := w.nodes[node]
	if n == nil {
		n = &nodeState{leases: flows.Segment{Identities: map[flows.ID]*flows.Identity{}}, reported: map[flows.GapKind]time.Time{}}
		w.nodes[node] = n
	}
	n.seen = now
	for i := range s.Gaps {
		s.Gaps[i].Node = s.Node
	}
	if i := slices.IndexFunc(s.Gaps, isSilent); i >= 0 && len(s.Rows) == 0 {
		if n.silent != s.Gaps[i].Kind {
			n.silent, n.gaps = s.Gaps[i].Kind, append(n.gaps, s.Gaps[i])
		}
		return
	}
	l := &n.leases
	if !w.started.IsZero() && (n.silent != "" || l.To == 0) {
		from := min(max(l.To, flows.MillisOf(w.started)), s.From)
		n.gaps = append(n.gaps, flows.Gap{Node: s.Node, Kind: flows.NoAnswer, From: from.Time(), To: s.From.Time(), Detail: "now connected"})
	}
	n.silent, n.gaps = "", append(n.gaps, s.Gaps...)
	l.Node, l.From, l.To, l.Pools = s.Node, s.From, s.To, s.Pools
	l.Leases = flows.MergeLeases(append(l.Leases, s.Leases...))
	maps.Copy(l.Identities, s.Identities)
	s.Gaps, s.Leases = nil, nil
	w.held = append(w.held, s)
	for i := range s.Rows {
		if ends := endsOf(&s.Rows[i]); w.arrived[ends].IsZero() {
			w.arrived[ends] = now
		}
	}
}

// release joins the rows that have waited long enough, together with all later rows of the same ends.
func (w *window) release(now time.Time, dir flows.Directory) *flows.Report {
	if w.started.IsZero() {
		w.started = now
	}
	maps.DeleteFunc(w.arrived, func(_ rowEnds, at time.Time) bool { return now.Sub(at) >= hold })
	var due []*flows.Segment
	w.held = slices.DeleteFunc(w.held, func(s *flows.Segment) bool {
		waits := func(r flows.Row) bool { return !w.arrived[endsOf(&r)].IsZero() }
		part := *s
		if part.Rows = slices.DeleteFunc(slices.Clone(s.Rows), waits); len(part.Rows) > 0 {
			due = append(due, &part)
		}
		s.Rows = slices.DeleteFunc(s.Rows, func(r flows.Row) bool { return !waits(r) })
		return len(s.Rows) == 0
	})
	for _, n := range w.nodes {
		if n.leases.To != 0 {
			due = append(due, &n.leases)
		}
	}
	report := flows.Join(due, dir)
	for _, name := range slices.Sorted(maps.Keys(w.nodes)) {
		n := w.nodes[name]
		report.Gaps = append(report.Gaps, n.dueGaps(now)...)
		if now.Sub(n.seen) > keepLeases {
			delete(w.nodes, name)
		} else if now.Sub(w.started) >= hold { // the history has been released
			n.pruneLeases()
		}
	}
	return report
}

func (n *nodeState) dueGaps(now time.Time) (due []flows.Gap) {
	n.gaps = slices.DeleteFunc(flows.MergeGaps(n.gaps), func(g flows.Gap) bool {
		if last := n.reported[g.Kind]; !isSilent(g) && last.Before(now) && now.Sub(last) < gapInterval {
			return false
		}
		n.reported[g.Kind], due = now, append(due, g)
		return true
	})
	return due
}

func (n *nodeState) pruneLeases() {
	s, used := &n.leases, map[flows.ID]*flows.Identity{}
	s.Leases = slices.DeleteFunc(s.Leases, func(l flows.Lease) bool { return s.To.Time().Sub(l.To.Time()) > keepLeases })
	for _, l := range s.Leases {
		used[l.ID] = s.Identities[l.ID]
	}
	s.Identities = used
}
