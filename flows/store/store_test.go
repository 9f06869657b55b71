package store

import (
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows"
)

// rig is a store with a simulated clock.
type rig struct {
	*Store
	t          *testing.T
	start, now time.Time
}

func newRig(t *testing.T, maxBytes int64) *rig {
	start := time.Date(2026, 3, 1, 5, 0, 0, 0, time.UTC)
	r := &rig{&Store{dir: filepath.Join(t.TempDir(), "flows"), maxBytes: maxBytes}, t, start, start}
	r.reopen()
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) reopen() {
	s, err := Open(r.dir, r.maxBytes)
	r.must(err)
	r.Store = s
}

// pass appends a period with one connection to port 80, and with unanswered ones from further addresses.
func (r *rig) pass(d time.Duration, flood int) {
	from := flows.MillisOf(r.now)
	r.now = r.now.Add(d)
	s := &flows.Segment{
		From: from, To: flows.MillisOf(r.now), Identities: map[flows.ID]*flows.Identity{1: {Namespace: "shop"}}, Verdicts: map[flows.ID]*flows.Verdict{1: {}},
	}
	key := flows.Key{Source: netip.MustParseAddr("192.0.2.1"), Dest: netip.MustParseAddr("10.0.0.1"), DestID: 1, Verdict: 1, Port: flows.Port{Number: 80}}
	random := rand.New(rand.NewPCG(uint64(from), 0))
	for i := range flood + 1 {
		s.Rows = append(s.Rows, flows.Row{Key: key, Counters: flows.Counters{Started: 1, Bytes: random.Uint64N(1 << 50)}, Answered: i == 0, First: from, Owned: from, Last: s.To})
		key.Source, key.Port.Number = netip.AddrFrom4([4]byte{100, byte(random.Int()), byte(random.Int()), byte(random.Int())}), 81
	}
	r.Append(s)
}

func (r *rig) save() {
	r.must(r.Sync())
	r.must(r.Compact(r.t.Context(), r.now))
}

func (r *rig) view() View {
	return r.View(&flows.Segment{From: flows.MillisOf(r.now), To: flows.MillisOf(r.now)})
}

// expect checks the connections to port 80 and the kinds of the gaps.
func (r *rig) expect(v View, since time.Time, least, most uint64, gaps ...flows.GapKind) {
	r.t.Helper()
	var count uint64
	var kinds []flows.GapKind
	r.must(v.Read(Query{Since: flows.MillisOf(since)}, func(s *flows.Segment) error {
		for _, row := range s.Rows {
			if row.Port.Number == 80 && !row.Source.IsUnspecified() {
				count += row.Started
			}
		}
		for _, g := range s.Gaps {
			kinds = append(kinds, g.Kind)
		}
		return nil
	}))
	if kinds = slices.Compact(kinds); count < least || count > most || !slices.Equal(kinds, gaps) {
		r.t.Errorf("got %d connections and the gaps %v, want %d to %d and %v", count, kinds, least, most, gaps)
	}
}

func (r *rig) files() (names []string, bytes int64) {
	names, _ = filepath.Glob(filepath.Join(r.dir, "*"))
	for _, name := range names {
		info, err := os.Stat(name)
		r.must(err)
		bytes += info.Size()
	}
	return names, bytes
}

func TestWeek(t *testing.T) { testWeek(t, 0) }

func TestWeekOfFlood_Slow(t *testing.T) { testWeek(t, 1000, flows.Summarized) }

// TestSizeLimit checks that a day of floods is summarized to fit into the limit.
func TestSizeLimit(t *testing.T) {
	const maxBytes = 128 << 10
	r := newRig(t, maxBytes)
	began := r.now
	for hour := range 24 {
		r.pass(time.Hour, 1000)
		r.save()
		if _, bytes := r.files(); bytes > maxBytes {
			t.Fatalf("hour %d: the files have %d bytes", hour, bytes)
		}
	}
	r.expect(r.view(), began, 24, 24, flows.Summarized)
}

func testWeek(t *testing.T, flood int, gaps ...flows.GapKind) {
	const maxBytes = 128 << 10
	r := newRig(t, maxBytes)
	for hour := range 12 * 24 {
		r.pass(time.Hour, flood)
		if r.save(); hour%17 == 0 {
			r.reopen()
		}
		if names, bytes := r.files(); len(names) > 30 || bytes > maxBytes {
			t.Fatalf("hour %d: %d files have %d bytes", hour, len(names), bytes)
		}
	}
	r.expect(r.view(), r.now.Add(-flows.Retention), 7*24, 9*24, gaps...)
	if from, _, _ := r.Usage(); from < flows.MillisOf(r.now.AddDate(0, 0, -9)) {
		t.Errorf("records of %s remain at %s", from.Time(), r.now)
	}
}

func TestGapsSurviveMerges(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.pass(time.Minute, 0)
	r.now = r.now.Add(3 * time.Second)
	r.pass(time.Minute, 0)
	r.pass(time.Minute, 0)
	r.save()
	names, _ := r.files()
	r.must(os.Truncate(names[2], 30))
	before := r.view()
	r.pass(72*time.Hour, 0)
	r.save()
	r.expect(before, r.start, 2, 2, flows.Damaged, flows.NotRecording) // its files have stayed
	r.reopen()                                                         // as after a crash, with the merged file beside its sources
	r.expect(r.view(), r.start.Add(-time.Hour), 3, 3, flows.Damaged, flows.NoHistory, flows.NotRecording)
	r.save()
	if names, _ := r.files(); len(names) != 1 {
		t.Errorf("the files are %v", names)
	}
}

func TestNewerFormatStays(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.pass(time.Minute, 0)
	r.save()
	names, _ := r.files()
	r.must(os.WriteFile(names[0], []byte("causeway-flows\x02"), 0o600))
	r.pass(time.Hour, 0)
	r.save()
	r.expect(r.view(), r.start, 1, 1, flows.Damaged)
	_, err := os.Stat(names[0])
	r.must(err)
}

func TestUnwritableDirectory(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.must(os.WriteFile(r.dir, nil, 0o600))
	for range 300 {
		if r.pass(time.Minute, 0); r.Sync() == nil {
			t.Fatal("Sync has succeeded")
		}
		r.must(r.Compact(t.Context(), r.now))
	}
	if n := len(r.list()); n > 40 {
		t.Errorf("%d segments are in memory", n)
	}
	r.expect(r.view(), r.start, 300, 300)
	r.must(os.Remove(r.dir))
	r.save()
	r.reopen()
	r.expect(r.view(), r.start, 300, 300)
}

func TestClockStepsBack(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.pass(time.Hour, 0)
	r.now = r.start.Add(time.Minute)
	r.pass(time.Minute, 0)
	r.save()
	r.reopen()
	r.expect(r.view(), r.start, 2, 2)
}

func TestLogRotates(t *testing.T) {
	r := newRig(t, MaxBytes)
	path := filepath.Join(r.dir, logName)
	for range 3 {
		r.must(r.Log(&flows.Report{Gaps: []flows.Gap{{Kind: flows.Sampled}}}))
		if text, _ := os.ReadFile(path); string(text) != `{"gap":{"node":"","kind":"sampled"}}`+"\n" {
			t.Fatalf("the log has %.80q", text)
		}
		r.must(os.Truncate(path, maxLogBytes))
	}
	if names, _ := r.files(); len(names) != 2 {
		t.Errorf("the files are %v", names)
	}
}

func TestLargeSegmentBetweenSmallOnes(t *testing.T) {
	r := newRig(t, MaxBytes)
	r.pass(time.Minute, 0)
	r.now = r.now.Add(time.Second)
	r.pass(time.Minute, 2*responseRows)
	r.pass(time.Minute, 0)
	r.expect(r.view(), r.start, 3, 3, flows.NotRecording)
}
