package recorder

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/causeway-net/causeway/flows"
)

const defaultFlush = time.Minute

// flush moves the current period to the store's memory, and returns it. s.mu must be held.
func (s *session) flush() *flows.Segment {
	s.receive()
	end := millis()
	// The check follows the end of the period, so that it covers all of it. checkKernel reports a lasting error.
	_ = s.repairSysctls()
	s.publish()
	segment := s.rotate(end)
	s.store.Append(segment)
	return segment
}

func (s *session) flushPeriodically(ctx context.Context) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for waited := time.Second; ; waited += time.Second {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if waited < cmp.Or(s.settings().FlushInterval, defaultFlush) {
			continue
		}
		waited = 0
		s.checkKernel()
		s.mu.Lock()
		if s.err != nil {
			s.mu.Unlock()
			return
		}
		segment := s.flush()
		s.mu.Unlock()
		writeErr := s.write(segment)
		compactErr := s.store.Compact(ctx, time.Now()) // also after a failed write, because it limits the unsaved segments
		if ctx.Err() == nil {
			s.diskFault.set(cmp.Or(writeErr, compactErr))
		}
	}
}

// write saves the store, and logs its newest segment.
func (s *session) write(segment *flows.Segment) error {
	if err := s.store.Sync(); err != nil {
		return fmt.Errorf("new records are kept only in memory: %w", err)
	}
	if s.settings().File {
		report := flows.Join([]*flows.Segment{segment}, flows.Directory{})
		if s.logged != 0 && s.logged < segment.From {
			report.Gaps = append(report.Gaps, flows.Gap{Node: s.node, Kind: flows.NotRecording, From: s.logged.Time(), To: segment.From.Time()})
		}
		if err := s.store.Log(report); err != nil {
			return err
		}
	}
	s.logged = segment.To
	return nil
}
