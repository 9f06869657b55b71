package recorder

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/store"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// countedFile, in the run directory, means that the last session has stored the counters of all connections.
	countedFile = "flows-counted"
	// stopTimeout limits the wait for the last write.
	stopTimeout = 2 * time.Second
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

	diskFault, kernelFault, dumpFault, lossFault lastError

	mu sync.Mutex // guards the fields below
	*collector
	err         error // why the session ends; no event is received afterwards
	received    time.Time
	sysctlsRead time.Time
	lost        [2]uint64 // by conntrack.EventKind
	cut         uint64    // the last result of Policy.Cut
	lastLoss    time.Time
	followers   map[chan *flows.Segment]struct{}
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
		cfg:         cfg,
		store:       history,
		settings:    settings,
		events:      events,
		denied:      make(chan trace.Denial, 1024),
		checked:     subscribed,
		collector:   newCollector(cfg.Node, cfg.Policy, cfg.Names, millis()),
		received:    subscribed,
		sysctlsRead: subscribed,
		followers:   map[chan *flows.Segment]struct{}{},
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
	s.resume(subscribed)
	s.connections.forbiddenMark = cfg.ForbiddenMark
	s.tick()
	return s, nil
}

// resume continues the history of the last session. subscribed is the time from which this one has events.
func (s *session) resume(subscribed time.Time) {
	// The file is removed so that a crash of this session leaves none.
	counted := os.Remove(filepath.Join(s.cfg.RunDir, countedFile)) == nil
	resumed := flows.MillisOf(subscribed)
	if oldest, stopped, _ := s.store.Usage(); stopped != 0 {
		s.logged = stopped
		// Continue where the last session stopped, but at most linger ago, and never in the future.
		resumed = min(max(stopped+1, resumed-linger), resumed)
		if !counted { // the packets since that session's last dump are lost
			lastDump := max(oldest, stopped-flows.Millis(maxDumpInterval.Milliseconds()))
			s.addGap(flows.Gap{Kind: flows.LostEnds, From: lastDump.Time(), To: stopped.Time()})
		}
	}
	// No pod is attached without the agent, so the pods are the same as when it stopped.
	s.leases.backdate(resumed)
	s.connections.resumed = resumed.Time().UnixNano()
	s.connections.subscribed = subscribed.UnixNano()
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
	last := make(chan lastSegment, 1)
	written := make(chan struct{})
	go func() { // the only writer of the disk; not one of tasks, because the wait for it has a limit
		defer close(written)
		s.flushPeriodically(ctx)
		s.writeLast(<-last)
	}()

	err := s.receiveEvents(ctx)

	cancel()
	tasks.Wait()
	s.cfg.Denials.Observe(nil)
	s.cfg.Policy.ObservePods(nil)
	counted := s.dumpIfCheap(context.WithoutCancel(parent))
	s.checkKernel()
	last <- lastSegment{s.stop(), counted}
	awaitWriter(parent, written)
	return err
}

// lastSegment ends a session.
type lastSegment struct {
	segment *flows.Segment
	counted bool // it has the counters of all connections
}

func (s *session) writeLast(last lastSegment) {
	if err := s.write(last.segment); err != nil {
		s.cfg.Log.Warn("the last flow records are lost", "error", err)
		return
	}
	if last.counted {
		_ = rundir.Save(filepath.Join(s.cfg.RunDir, countedFile), nil) // without it, the next session reports a gap
	}
}

// awaitWriter waits for the last write, which cannot be cancelled. Only an agent that exits abandons it, after
// stopTimeout. Otherwise the next session or the expiry would use the same directory.
func awaitWriter(ctx context.Context, written <-chan struct{}) {
	select {
	case <-written:
		return
	case <-time.After(stopTimeout):
	}
	agentExits := ctx.Err() != nil && !errors.Is(context.Cause(ctx), errSwitchedOff)
	if !agentExits {
		<-written
	}
}

// stop ends the events and the followers, and returns the last segment.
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
