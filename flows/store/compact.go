package store

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/table"
)

// periods are the lengths of merged segments. A period is merged when as much time has passed since its end.
var periods = []time.Duration{24 * time.Hour, 6 * time.Hour, time.Hour, 10 * time.Minute, time.Minute}

// maxPeriod limits the merges that make room. A longer segment would outlive the retention by too much.
const maxPeriod = flows.Millis(48 * time.Hour / time.Millisecond)

// Compact removes expired segments, merges old ones, and keeps the size.
func (s *Store) Compact(ctx context.Context, now time.Time) error {
	for _, p := range s.list() {
		if now.Sub(p.to.Time()) > flows.Retention {
			s.replace([]*part{p})
		}
	}
	var failed error
	for parts := s.list(); len(parts) > 0; {
		n := sharePeriod(parts, now)
		// The files of a newer release stay as they are until they expire.
		if err := s.merge(ctx, parts[:n]); err != nil && !errors.Is(err, flows.ErrVersion) {
			failed = err
		}
		parts = parts[n:]
	}
	s.shrink(ctx, true, s.maxBytes-s.maxBytes/8) // the rest is for the next segment and the next merge
	s.shrink(ctx, false, maxUnsaved)
	return errors.Join(failed, s.removeObsolete(), s.expireLog(now))
}

// sharePeriod returns how many parts at the front belong in one segment.
func sharePeriod(parts []*part, now time.Time) int {
	n := 1
	for _, period := range periods {
		start := parts[0].from.Time().Truncate(period)
		if now.Sub(start) < 2*period {
			continue
		}
		for n < len(parts) && parts[n].saved() == parts[0].saved() && parts[n].from.Time().Truncate(period).Equal(start) {
			n++
		}
		break
	}
	return n
}

// shrink limits the size of the saved or of the unsaved parts. It prefers a coarser history to a shorter one.
func (s *Store) shrink(ctx context.Context, saved bool, limit int64) {
	for parts := s.list(); size(parts, saved) > limit && ctx.Err() == nil; parts = s.list() {
		var shortest []*part
		period := maxPeriod
		for i := range len(parts) - 1 {
			if a, b := parts[i], parts[i+1]; a.saved() == saved && b.saved() == saved && b.to-a.from < period {
				shortest, period = parts[i:i+2], b.to-a.from
			}
		}
		if shortest != nil {
			err := s.merge(ctx, shortest)
			if err == nil || ctx.Err() != nil { // a cancelled merge is no reason to lose records
				continue
			}
		}
		oldest := slices.IndexFunc(parts, func(p *part) bool { return p.saved() == saved })
		s.replace(parts[oldest : oldest+1])
	}
}

// merge replaces consecutive parts by one. A damaged or missing file becomes a gap.
func (s *Store) merge(ctx context.Context, parts []*part) error {
	if len(parts) < 2 {
		return nil
	}
	if parts[0].saved() {
		if err := errors.Join(s.removeObsolete(), s.makeRoom(0)); err != nil {
			return err
		}
	}
	t := table.New()
	for _, p := range parts {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		segment, err := s.load(p)
		if err != nil && !errors.Is(err, flows.ErrDamaged) && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		t.AddSegment(segment)
		release(len(segment.Rows))
	}
	segment := t.Segment()
	defer release(len(segment.Rows))
	merged := &part{first: parts[0].first, last: parts[len(parts)-1].last, from: segment.From, to: segment.To, segment: segment}
	merged.encode()
	if parts[0].saved() {
		if err := s.write(merged); err != nil {
			return err
		}
	}
	s.replace(parts, merged)
	return nil
}

func (s *Store) removeObsolete() (failed error) {
	var names, left []string
	s.mu.Lock()
	if s.views == 0 {
		names, s.obsolete = s.obsolete, nil
	}
	s.mu.Unlock()
	for _, name := range names {
		if err := os.Remove(filepath.Join(s.dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			failed = err
			left = append(left, name)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.obsolete = append(s.obsolete, left...)
	return failed
}
