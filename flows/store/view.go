package store

import (
	"slices"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/table"
)

// A response combines segments up to these limits. They bound the agent's memory, and the number of pods that share the
// remote address of a row.
const (
	responseRows   = 8192
	responsePeriod = flows.Millis(24 * time.Hour / time.Millisecond)
)

// Query selects rows.
type Query struct {
	Since  flows.Millis
	NoRows bool
	// Namespace omits the allowed rows without a local pod in it. Optional.
	Namespace string
}

// Filter returns a segment without the rows and gaps that the query omits.
func (q Query) Filter(s *flows.Segment) *flows.Segment {
	inNamespace := func(id flows.ID) bool { return id != 0 && s.Identities[id].Namespace == q.Namespace }
	out := *s
	out.Gaps = slices.DeleteFunc(slices.Clone(s.Gaps), func(g flows.Gap) bool { return !g.To.IsZero() && flows.MillisOf(g.To) < q.Since })
	omitted := func(r flows.Row) bool {
		return q.NoRows || r.Last < q.Since || q.Namespace != "" && !r.Denied && !inNamespace(r.SourceID) && !inNamespace(r.DestID)
	}
	if slices.ContainsFunc(s.Rows, omitted) {
		out.Rows = slices.DeleteFunc(slices.Clone(s.Rows), omitted)
	}
	return &out
}

// View is the content of a store at one moment. Its files stay until Read returns.
type View struct {
	store *Store
	parts []*part
}

// View returns the stored segments, followed by current. Read must be called once.
func (s *Store) View(current *flows.Segment) View {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.views++
	return View{s, append(slices.Clone(s.parts), &part{from: current.From, to: current.To, segment: current})}
}

// Read calls each with the selected segments, oldest first. Every time since q.Since without a segment becomes a gap.
func (v View) Read(q Query, each func(*flows.Segment) error) error {
	defer func() {
		v.store.mu.Lock()
		defer v.store.mu.Unlock()
		v.store.views--
	}()
	t, covered, missing := table.Unlimited(), q.Since, flows.NoHistory
	var from flows.Millis // of t; 0 while it is empty
	for i, p := range v.parts {
		if p.to < q.Since && i < len(v.parts)-1 {
			missing = flows.NotRecording
			continue
		}
		if from != 0 && (t.Len() >= responseRows || p.to-from > responsePeriod) {
			if err := each(t.Segment()); err != nil {
				return err
			}
			t, from = table.Unlimited(), 0
		}
		if from == 0 {
			if from = p.from; from > covered {
				t.AddGap(flows.Gap{Kind: missing, From: covered.Time(), To: from.Time()})
			}
		}
		segment, _ := v.store.load(p) // the segment has the error as a gap
		t.AddSegment(q.Filter(segment))
		covered, missing = p.to, flows.NotRecording
	}
	return each(t.Segment())
}
