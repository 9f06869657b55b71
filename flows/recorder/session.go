package recorder

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/conntrack"
	"github.com/causeway-net/causeway/felix/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/store"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// batchDelay lets events accumulate, and lets the evaluated rules catch up with the kernel's.
	batchDelay = 10 * time.Millisecond
	// After a batch of busyBatch events the next one takes busyDelay, because a wake-up costs more than dozens of events.
	// The sockets hold that time's events up to 250,000 connections a second.
	busyBatch     = 20
	busyDelay     = 50 * time.Millisecond
	checkInterval = 5 * time.Second
	// countedFile, in the run directory, means that the last session has stored the counters of all connections.
	countedFile = "flows-counted"
	// stopTimeout limits the wait for the last write.
	stopTimeout = 2 * time.Second
	// lossWarning is how long lost events are reported as a warning.
	lossWarning = 5 * time.Minute
)

// session is one uninterrupted recording. Separate goroutines receive events, dump the table and write to the disk.
type session struct {
	cfg      Config
	store    *store.Store
	settings func() *settings
	events   *conntrack.Events
	denied   chan trace.Denial
	status   atomic.Pointer[status.FlowRecords]
	dumper   dumper
	logged   flows.Millis // the end of the last segment in flows.log

	checking sync.Mutex // held by checkKernel
	checked  time.Time

	diskFault, kernelFault, dumpFault, lossFault fault

	mu sync.Mutex // guards the fields below
	*collector
	err       error // why the session ends; no event is received afterwards
	received  time.Time
	lost      [2]uint64 // by conntrack.EventKind
	cut       uint64    // the last result of Policy.Cut
	lastLoss  time.Time
	followers map[chan *flows.Segment]struct{}
}

var (
	errStopped     = errors.New("the recording has stopped")
	errSwitchedOff = errors.New("the recording was switched off")
)

func millis() flows.Millis { return flows.MillisOf(time.Now()) }

func startSession(cfg Config, history *store.Store, settings func() *settings) (*session, error) {
	_, sysctlErr := setSysctls(&cfg)
	subscribed := time.Now()
	events, err := conntrack.Subscribe()
	if err != nil {
		return nil, err
	}
	s := &session{
		cfg: cfg, store: history, settings: settings, events: events, denied: make(chan trace.Denial, 1024), received: subscribed, checked: subscribed,
		collector: newCollector(cfg.Node, cfg.Policy, cfg.Names, millis()), followers: map[chan *flows.Segment]struct{}{},
	}
	s.dumper.wake = make(chan struct{}, 1)
	s.kernelFault.set(errors.Join(sysctlErr, s.leases.readHost(cfg.Node, millis())))
	cfg.Policy.ObservePods(func(pod model.PolicyEndpointID, endpoints []model.PolicyEndpoint) {
		s.leases.setPod(pod, endpoints, millis())
	})
	cfg.Denials.Observe(func(d trace.Denial) {
		select {
		case s.denied <- d:
			events.Wake()
		default: // the queued packets exceed the rate limit, so they cause a gap
		}
	})
	// No pod is attached without the agent, so the pods are the same as when it stopped.
	resumed := flows.MillisOf(subscribed)
	counted := os.Remove(filepath.Join(cfg.RunDir, countedFile)) == nil
	if oldest, stopped, _ := history.Usage(); stopped != 0 {
		s.logged, resumed = stopped, min(max(stopped+1, resumed-linger), resumed)
		if !counted {
			s.addGap(flows.Gap{Kind: flows.LostEnds, From: max(oldest, stopped-flows.Millis(maxDumpInterval.Milliseconds())).Time(), To: stopped.Time()})
		}
	}
	s.leases.backdate(resumed)
	s.connections.resumed, s.connections.subscribed = resumed.Time().UnixNano(), subscribed.UnixNano()
	s.connections.forbiddenMark = cfg.ForbiddenMark
	s.tick()
	return s, nil
}

// run records until ctx is cancelled or the events fail. It then writes the last segment.
func (s *session) run(parent context.Context) error {
	ctx, cancel := context.WithCancel(parent)
	var tasks sync.WaitGroup
	tasks.Go(func() { s.watchKernel(ctx) })
	tasks.Go(func() {
		<-ctx.Done()
		s.events.Wake()
	})
	last, written := make(chan *flows.Segment, 1), make(chan struct{})
	var counted bool // set before last is sent
	go func() {
		defer close(written)
		s.flushPeriodically(ctx)
		if err := s.write(<-last); err != nil {
			s.cfg.Log.Warn("the last flow records are lost", "error", err)
		} else if counted {
			_ = rundir.Save(filepath.Join(s.cfg.RunDir, countedFile), nil) // without it, the next session reports a gap
		}
	}()
	err := s.receiveEvents(ctx)
	cancel()
	tasks.Wait()
	s.cfg.Denials.Observe(nil)
	s.cfg.Policy.ObservePods(nil)
	counted = s.dumpIfCheap(context.WithoutCancel(parent))
	s.checkKernel()
	last <- s.stop()
	select {
	case <-written:
	case <-time.After(stopTimeout):
		// Unless the agent exits, the next session or the expiry uses the same directory.
		if parent.Err() == nil || errors.Is(context.Cause(parent), errSwitchedOff) {
			<-written
		}
	}
	return err
}

func (s *session) stop() *flows.Segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	segment := s.flush()
	s.err = errStopped
	s.events.Close()
	for f := range s.followers {
		s.dropFollower(f)
	}
	return segment
}

func (s *session) receiveEvents(ctx context.Context) (err error) {
	for next, busy := time.Now().Add(time.Second), false; err == nil && ctx.Err() == nil; {
		if busy {
			time.Sleep(busyDelay)
		} else {
			s.events.Wait(time.Until(next))
			time.Sleep(batchDelay)
		}
		s.mu.Lock()
		if busy = s.receive() >= busyBatch; time.Now().After(next) {
			next = time.Now().Add(time.Second)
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
	now := flows.MillisOf(began)
	for range len(s.denied) {
		o, sampled := s.denials.observe(<-s.denied, now)
		if s.record(o); sampled {
			s.addGap(flows.Gap{Kind: flows.Sampled, From: min(now-rateWindow, flows.MillisOf(s.received)).Time(), To: (now + 1000).Time()})
		}
	}
	for kind, handler := range [...]struct {
		handle func(*conntrack.Flow, conntrack.Usage, flows.Millis)
		gap    flows.GapKind
	}{conntrack.Started: {s.connections.started, flows.LostStarts}, conntrack.Ended: {s.connections.destroyed, flows.LostEnds}} {
		lost, err := s.events.Receive(conntrack.EventKind(kind), func(f *conntrack.Flow) {
			if events++; recorded(f) {
				handler.handle(f, f.Usage(), now)
			}
		})
		if s.err = cmp.Or(s.err, err); lost > 0 {
			s.lost[kind] += lost
			s.lastLoss = began
			s.addGap(flows.Gap{Kind: handler.gap, From: s.received.UTC(), To: time.Now().UTC(), Count: lost})
		}
	}
	s.received = began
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
		Since: cmp.Or(from, s.current.from).Time(), StoredBytes: bytes, LostStarts: s.lost[conntrack.Started], LostEnds: s.lost[conntrack.Ended], Totals: s.listTotals(),
	})
	var loss error
	if time.Since(s.lastLoss) < lossWarning {
		loss = errors.New("conntrack events were lost in the last 5 minutes: give the agent more CPU time if this recurs")
	}
	s.lossFault.set(loss)
}

// watchKernel dumps the connections and calls checkKernel, until ctx is cancelled.
func (s *session) watchKernel(ctx context.Context) {
	checks := time.NewTicker(checkInterval)
	defer checks.Stop()
	for {
		s.dumpIfDue(ctx)
		select {
		case <-ctx.Done():
			return
		case <-s.dumper.wake:
		case <-checks.C:
			s.checkKernel()
		}
	}
}

// checkKernel reads the host's addresses, repairs the sysctls, and adds a gap for each fault since the last call. It also
// runs before each flush, so that no stored period lacks its gap after a crash.
func (s *session) checkKernel() {
	s.checking.Lock()
	defer s.checking.Unlock()
	began := time.Now()
	wereOff, err := setSysctls(&s.cfg)
	s.kernelFault.set(errors.Join(err, s.leases.readHost(s.cfg.Node, flows.MillisOf(s.checked))))
	details := status.Messages(s.kernelFault.get(), s.dumpFault.get(), s.cfg.Denials.Err())
	for _, name := range wereOff {
		details = append(details, "another program has set "+name+" to 0")
	}
	if _, err := netlink.LinkByName("nodelocaldns"); err == nil {
		details = append(details, "allowed queries to NodeLocal DNSCache bypass conntrack")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, detail := range details {
		s.addGap(flows.Gap{Kind: flows.Degraded, From: s.checked.UTC(), To: time.Now().UTC(), Detail: detail})
	}
	s.checked = began
}
