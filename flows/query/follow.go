package query

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/flows"
)

// The nodes are listed, and ended streams are opened again, every retryInterval plus retryPerNode for each node.
const (
	retryInterval = 3 * time.Second
	retryPerNode  = 30 * time.Millisecond
	// directoryRounds is the number of such intervals between two lists of the Services.
	directoryRounds = 5
)

// Follow passes reports with new records and gaps to emit, until ctx ends or emit fails. The history of r.Since comes
// first. It fails if no node records at the start. A slow emit slows the agents' streams.
func (s Source) Follow(ctx context.Context, r Request, emit func(*flows.Report) error) error {
	return s.follow(ctx, r, s.agents, emit)
}

func (s Source) follow(ctx context.Context, r Request, list func(context.Context) ([]agent, error), emit func(*flows.Report) error) error {
	agents, err := list(ctx)
	if err != nil {
		return err
	}
	f := &follower{window: newWindow(), running: map[string]bool{}, awaited: map[string]bool{}}
	if f.dir, err = s.directory(ctx); err != nil {
		return err
	}
	for _, a := range agents {
		f.awaited[a.node] = true
	}
	ctx, cancel := context.WithCancel(ctx)
	defer f.tasks.Wait()
	defer cancel()
	f.tasks.Go(func() {
		f.connect(ctx, agents, r)
		r.Since = 0
		// After a failed list the last result stays. The streams report an outage.
		for round := 1; sleep(ctx, retryInterval+time.Duration(len(agents))*retryPerNode); round++ {
			if now, err := list(ctx); err == nil {
				agents = now
				f.connect(ctx, agents, r)
			}
			if round%directoryRounds != 0 {
				continue
			}
			if dir, err := s.directory(ctx); err == nil {
				f.locked(func() { f.dir = dir })
			}
		}
	})
	for first := true; err == nil && sleep(ctx, time.Second); {
		f.locked(func() {
			if len(f.awaited) > 0 {
				return
			}
			report := f.window.release(time.Now(), f.dir)
			s.keepSelected(report)
			if first && len(report.Nodes) == 0 {
				err = noRecords(report.Gaps)
			} else if first || len(report.Records)+len(report.Gaps) > 0 {
				err = emit(report)
			}
			first = false
		})
	}
	return err
}

type follower struct {
	tasks   sync.WaitGroup
	mu      sync.Mutex
	window  *window
	dir     flows.Directory
	running map[string]bool // nodes with a stream
	awaited map[string]bool // nodes whose history is incomplete; the first report needs all their leases
}

func (f *follower) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// connect opens a stream to each agent that has none.
func (f *follower) connect(ctx context.Context, agents []agent, r Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v := r.values(len(agents))
	v.Set("follow", "true")
	for _, a := range agents {
		if f.running[a.node] {
			continue
		}
		f.running[a.node] = true
		f.tasks.Go(func() {
			idle := false
			receive := func(s *flows.Segment, live bool) {
				idle = slices.ContainsFunc(s.Gaps, isSilent)
				f.locked(func() {
					f.window.add(time.Now(), a.node, r.filter(s))
					if live || idle {
						delete(f.awaited, a.node)
					}
				})
			}
			if err := a.stream(ctx, v, receive); !idle && ctx.Err() == nil {
				receive(noAnswer(a.node, cmp.Or(err, errCutOff)), true)
			}
			f.locked(func() { delete(f.running, a.node) })
		})
	}
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
