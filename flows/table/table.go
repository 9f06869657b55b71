// Package table sums flow rows within fixed limits. It is pure.
package table

import (
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/flows"
)

var seed = maphash.MakeSeed()

// Table sums rows by their key. It is not safe for concurrent use.
type Table struct {
	head       flows.Segment // without rows
	rows       []*flows.Row
	index      map[uint64]*flows.Row // by the hash of the key, which halves the memory
	used       map[uint64]int32      // by the hash of a quota; nil if the table has no limits
	answered   map[uint64]struct{}   // keys that were answered in the previous table
	summarized flows.Gap
}

// New returns a table with limits. A row above a limit is added to a row without its port or remote address.
func New() *Table {
	t := Unlimited()
	t.used = map[uint64]int32{}
	return t
}

// Unlimited returns a table that keeps every key.
func Unlimited() *Table {
	return &Table{
		head:  flows.Segment{Identities: map[flows.ID]*flows.Identity{}, Verdicts: map[flows.ID]*flows.Verdict{}},
		index: map[uint64]*flows.Row{},
	}
}

// Next returns an empty table that continues t. Keys that were answered in t do not compete with a flood in it.
func (t *Table) Next() *Table {
	next := New()
	next.head.Pools, next.answered = t.head.Pools, map[uint64]struct{}{}
	for hash, r := range t.index {
		if r.Answered {
			next.answered[hash] = struct{}{}
		}
	}
	return next
}

// SetPools sets the prefixes of pods' addresses. Other remote addresses have lower limits.
func (t *Table) SetPools(pools []netip.Prefix) { t.head.Pools = pools }

// Len returns the number of rows.
func (t *Table) Len() int { return len(t.rows) }

// Add adds a row with its verdict.
func (t *Table) Add(r *flows.Row, verdict *flows.Verdict) {
	var named flows.ID
	if verdict.DNS.Chains != "" && t.used != nil {
		var limited flows.Row
		limited, verdict = t.limitNames(*r, verdict)
		r, named = &limited, limited.Verdict
	}
	hash := maphash.Comparable(seed, r.Key)
	to := t.index[hash]
	if to == nil {
		to = t.place(r, verdict, hash, named)
		if to.Verdict == r.Verdict {
			t.head.Verdicts[r.Verdict] = verdict
		}
	}
	to.Add(&r.Counters)
	to.Expiry.Update(r.Expiry, r.Last >= to.Last)
	to.First = min(to.First, r.First)
	to.Owned = max(to.Owned, r.Owned)
	to.Last = max(to.Last, r.Last)
	to.Answered = to.Answered || r.Answered
	to.Idle = to.Idle && r.Idle
}

// insert adds an empty row with the times of r.
func (t *Table) insert(key flows.Key, hash uint64, r *flows.Row) *flows.Row {
	row := &flows.Row{Key: key, Idle: r.Idle, First: r.First, Owned: r.Owned, Last: r.Last}
	t.rows, t.index[hash] = append(t.rows, row), row
	return row
}

// AddGap adds a gap.
func (t *Table) AddGap(g flows.Gap) { t.head.Gaps = flows.MergeGaps(append(t.head.Gaps, g)) }

// AddSegment adds a segment that follows the earlier ones. The time between them becomes a gap.
func (t *Table) AddSegment(s *flows.Segment) {
	h := &t.head
	if h.To == 0 {
		h.From = s.From
	} else if s.From > h.To {
		t.AddGap(flows.Gap{Kind: flows.NotRecording, From: h.To.Time(), To: s.From.Time()})
	}
	h.From, h.To = min(h.From, s.From), max(h.To, s.To)
	for _, p := range s.Pools {
		if !slices.Contains(h.Pools, p) {
			h.Pools = append(slices.Clip(h.Pools), p)
		}
	}
	maps.Copy(h.Identities, s.Identities)
	h.Leases, h.Gaps = flows.MergeLeases(append(h.Leases, s.Leases...)), flows.MergeGaps(append(h.Gaps, s.Gaps...))
	for i := range s.Rows {
		t.Add(&s.Rows[i], s.Verdicts[s.Rows[i].Verdict])
	}
}

// Segment returns a copy of the content. Period, leases and identities are those of the added segments.
func (t *Table) Segment() *flows.Segment {
	s := t.head
	s.Identities, s.Verdicts = maps.Clone(s.Identities), maps.Clone(s.Verdicts)
	s.Leases, s.Gaps = slices.Clone(s.Leases), slices.Clone(s.Gaps)
	if t.summarized.Kind != "" {
		s.Gaps = flows.MergeGaps(append(s.Gaps, t.summarized))
	}
	s.Rows = make([]flows.Row, len(t.rows))
	for i, r := range t.rows {
		s.Rows[i] = *r
	}
	return &s
}
