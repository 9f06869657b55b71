package egress

import (
	"context"
	"time"
)

const monitorInterval = time.Second

// monitor reads the counters of the rules while this node has port ranges, until ctx is canceled.
func (s *session) monitor(ctx context.Context) {
	counter := portCounter{Egress: s.Egress, table: s.flows.table, counted: time.Now()}
	ticker := time.NewTicker(monitorInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		s.mu.Lock()
		claim := s.report.ports
		s.mu.Unlock()
		if claim == nil || len(claim.Confirmed()) == 0 {
			continue
		}
		var opened uint64
		err := s.cfg.Within(func() error {
			return readCounters(chainPorts, func(_ family, _ string, packets uint64) { opened += packets })
		})
		if err == nil {
			err = counter.check(ctx, *claim, opened, time.Now())
		}
		if err != nil && ctx.Err() == nil {
			s.cfg.Log.Debug("cannot count the connections of egress addresses", "error", err)
		}
	}
}
