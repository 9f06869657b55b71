package recorder

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// batchDelay lets events accumulate, and lets the evaluated rules catch up with the kernel's.
	// Within about 50 ms of a policy change, a record can still name the old rule, the new rule, or neither.
	batchDelay = 10 * time.Millisecond
	// After a batch of busyBatch events the next one takes busyDelay, because a wake-up costs more than dozens of events.
	// The sockets hold that time's events up to 250,000 connections a second.
	busyBatch = 20
	busyDelay = 50 * time.Millisecond
	// lossWarning is how long lost events are reported as a warning.
	lossWarning = 5 * time.Minute
)

// receiveEvents handles events in batches, until ctx is cancelled or they fail.
func (s *session) receiveEvents(ctx context.Context) (err error) {
	nextTick := time.Now().Add(time.Second)
	busy := false
	for err == nil && ctx.Err() == nil {
		if busy {
			time.Sleep(busyDelay)
		} else {
			s.events.Wait(time.Until(nextTick))
			time.Sleep(batchDelay)
		}
		s.mu.Lock()
		busy = s.receive() >= busyBatch
		if time.Now().After(nextTick) {
			nextTick = time.Now().Add(time.Second)
			s.tick()
		}
		err = s.err
		s.mu.Unlock()
	}
	return err
}

// receive handles the queued events, and returns the number of conntrack's. s.mu must be held.
func (s *session) receive() (events int) {
	if s.err != nil {
		return 0
	}
	s.verdicts.generation, s.verdicts.beyondPods = s.cfg.Policy.Generation()
	began := time.Now()
	s.receiveDenials(flows.MillisOf(began))
	// Starts come first, because the end of a connection uses what its start has noted.
	events += s.receiveConntrack(conntrack.Started, s.connections.started, flows.LostStarts, began)
	events += s.receiveConntrack(conntrack.Ended, s.connections.destroyed, flows.LostEnds, began)
	s.received = began
	return events
}

// receiveDenials handles only the packets that are queued at the call, so that a flood cannot keep it running.
func (s *session) receiveDenials(now flows.Millis) {
	for range len(s.denied) {
		o, sampled := s.denials.observe(<-s.denied, now)
		s.record(o)
		if sampled {
			from := min(now-rateWindow, flows.MillisOf(s.received))
			s.addGap(flows.Gap{Kind: flows.Sampled, From: from.Time(), To: (now + 1000).Time()})
		}
	}
}

type eventHandler func(*conntrack.Flow, conntrack.Usage, flows.Millis)

// receiveConntrack handles the queued events of one kind, and returns their number. Lost events become a gap.
func (s *session) receiveConntrack(kind conntrack.EventKind, handle eventHandler, gap flows.GapKind, began time.Time) (events int) {
	now := flows.MillisOf(began)
	lost, err := s.events.Receive(kind, func(f *conntrack.Flow) {
		events++
		if recorded(f) {
			handle(f, f.Usage(), now)
		}
	})
	s.err = cmp.Or(s.err, err)
	if lost > 0 {
		s.lost[kind] += lost
		s.lastLoss = began
		s.addGap(flows.Gap{Kind: gap, From: s.received.UTC(), To: time.Now().UTC(), Count: lost})
	}
	return events
}

// recorded excludes the second entry that the holder of an egress address has in its own zone.
func recorded(f *conntrack.Flow) bool { return !model.IsEgressZone(f.Zone) }

// tick does the work of each second. s.mu must be held.
func (s *session) tick() {
	s.verdicts.spent = 0
	s.current.SetPools(s.settings().pools)
	s.denials.prune(millis())
	if cut := s.cfg.Policy.Cut(); cut != s.cut {
		s.cut = cut
		s.dumper.hasten()
	}
	s.publish()
	from, _, bytes := s.store.Usage()
	s.status.Store(&status.FlowRecords{
		Since:       cmp.Or(from, s.current.from).Time(),
		StoredBytes: bytes,
		LostStarts:  s.lost[conntrack.Started],
		LostEnds:    s.lost[conntrack.Ended],
		Totals:      s.listTotals(),
	})
	var loss error
	if time.Since(s.lastLoss) < lossWarning {
		loss = errors.New("conntrack events were lost in the last 5 minutes: give the agent more CPU time if this recurs")
	}
	s.lossFault.set(loss)
}
