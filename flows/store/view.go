package store

import (
	"runtime/debug"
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
		if q.NoRows || r.Last < q.Since {
			return true
		}
		if q.Namespace == "" || r.Denied {
			return false
		}
		return !inNamespace(r.SourceID) && !inNamespace(r.DestID)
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
	out := response{send: each, covered: q.Since, missing: flows.NoHistory}
	for i, p := range v.parts {
		v.parts[i] = nil // a long response must not keep the segments that it has sent
		if p.to < q.Since && i < len(v.parts)-1 {
			out.missing = flows.NotRecording
			continue
		}
		segment, _ := v.store.load(p) // the segment has the error as a gap
		rows := len(segment.Rows)
		if err := out.add(q.Filter(segment)); err != nil {
			return err
		}
		release(rows)
	}
	return out.flush()
}

// release frees the copies of a large segment. The agent's heap would otherwise grow to three times their size.
func release(rows int) {
	if rows >= 2*responseRows {
		debug.FreeOSMemory()
	}
}

// response combines small segments, and sends large ones as they are.
type response struct {
	send          func(*flows.Segment) error
	pending       *table.Table // nil if empty
	from, covered flows.Millis // the start of pending, and the end of the last segment
	missing       flows.GapKind
}

// add may append a gap to the segment.
func (r *response) add(s *flows.Segment) error {
	if r.pending != nil && (max(r.pending.Len(), len(s.Rows)) >= responseRows || s.To-r.from > responsePeriod) {
		if err := r.flush(); err != nil {
			return err
		}
	}
	if r.pending == nil && s.From > r.covered { // a table finds the gaps between its own segments
		s.Gaps = append(s.Gaps, flows.Gap{Kind: r.missing, From: r.covered.Time(), To: s.From.Time()})
	}
	r.covered = s.To
	r.missing = flows.NotRecording
	if len(s.Rows) >= responseRows {
		return r.send(s)
	}
	if r.pending == nil {
		r.pending = table.Unlimited()
		r.from = s.From
	}
	r.pending.AddSegment(s)
	return nil
}

func (r *response) flush() error {
	if r.pending == nil {
		return nil
	}
	s := r.pending.Segment()
	r.pending = nil
	return r.send(s)
}
