package dnspolicy

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
)

const (
	// maxHold is the longest delay of an answer. musl repeats a query after 2.5 s.
	maxHold = 2 * time.Second
	// maxWriters is the number of concurrent waits for the backend. A client's first address needs a new rule, which takes
	// much longer than another client's new member of a set.
	maxWriters = 4
)

var errSlowWrite = fmt.Errorf("the write to the kernel took more than %s; %s", maxHold, cpuRemedy)

// heldAnswer is a queued packet that waits for a version of its client's sets.
type heldAnswer struct {
	id      uint32
	client  *cache.Client
	version uint64
}

// batch is the held answers of one round trip to the parser. Its timer releases them unless a writer stops it first.
type batch struct {
	answers []heldAnswer
	timer   *time.Timer
}

// holder releases answers when their addresses are in the kernel, or after maxHold.
type holder struct {
	l          *Learner
	release    func(ids []uint32) error
	unreleased sync.WaitGroup
	wake       chan struct{} // capacity 1; wakes one writer

	mu      sync.Mutex
	waiting []batch
}

func newHolder(l *Learner, release func([]uint32) error) *holder {
	return &holder{l: l, release: release, wake: make(chan struct{}, 1)}
}

// start starts the writers. stop cancels their waits for the backend, and returns when they have ended. Call it after
// close, because a cancelled wait releases its answers early.
func (h *holder) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	for range maxWriters {
		writers.Go(func() { h.runWriter(ctx) })
	}
	return func() {
		cancel()
		writers.Wait()
	}
}

func (h *holder) add(answers []heldAnswer) {
	if len(answers) == 0 {
		return
	}
	h.unreleased.Add(1)
	h.mu.Lock()
	defer h.mu.Unlock()
	timer := time.AfterFunc(maxHold, func() { h.finish(answers, errSlowWrite) })
	h.waiting = append(h.waiting, batch{answers, timer})
	signal(h.wake)
}

// close waits until all answers are released.
func (h *holder) close() { h.unreleased.Wait() }

// next takes all waiting batches, so that they share one write.
func (h *holder) next() []batch {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := h.waiting
	h.waiting = nil
	return out
}

func (h *holder) runWriter(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
		}
		if batches := h.next(); len(batches) > 0 {
			h.write(ctx, batches)
		}
	}
}

// write passes the new addresses to the backend, and releases each batch when the kernel has those of its clients.
func (h *holder) write(ctx context.Context, batches []batch) {
	h.l.flush()
	h.l.awaitSave() // before the release, so that the next agent does not cut the connection
	ctx, cancel := context.WithTimeout(ctx, maxHold)
	defer cancel()
	results := map[*cache.Client]error{}
	for _, b := range batches {
		var failed error
		for _, a := range b.answers {
			if _, known := results[a.client]; !known {
				results[a.client] = h.await(ctx, a.client)
			}
			if err := results[a.client]; err != nil {
				failed = err
			}
		}
		if b.timer.Stop() { // otherwise the timer releases the batch
			h.finish(b.answers, failed)
		}
	}
}

// await waits until the kernel has the client's rules and sets. The removal of the client is no error.
func (h *holder) await(ctx context.Context, c *cache.Client) error {
	l := h.l
	interfaces := []string{c.Interface}
	l.mu.Lock()
	if l.cache.WatchesHost() { // the rules of a host endpoint can apply to any client
		interfaces = nil
	}
	l.mu.Unlock()
	err := l.backend.Wait(ctx, interfaces...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !c.Watched {
		return nil
	}
	return err
}

// finish releases answers. After a failure, too, later answers with the same addresses do not wait again.
func (h *holder) finish(answers []heldAnswer, failed error) {
	defer h.unreleased.Done()
	l := h.l
	ids := make([]uint32, 0, len(answers))
	l.mu.Lock()
	for _, a := range answers {
		if state := l.clients[a.client]; state != nil {
			state.written = max(state.written, a.version)
		}
		ids = append(ids, a.id)
	}
	if failed != nil {
		l.health.Late += uint64(len(answers))
		if l.health.late.add(len(answers), failed, time.Now()) {
			l.log.Warn("DNS answers are released before their addresses are allowed", "client", answers[0].client.String(), "error", failed)
		}
	}
	l.mu.Unlock()
	if err := h.release(ids); err != nil {
		l.interrupted(err)
	}
}
