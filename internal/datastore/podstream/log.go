package podstream

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
)

const (
	// Each batch costs one packet for each agent. Changes are sent at once until batchBurst batches have used up the
	// budget of one per interval. The interval is packetInterval for each agent, and maxBatchInterval at most.
	packetInterval, maxBatchInterval, batchBurst = 200 * time.Microsecond, 100 * time.Millisecond, 10
	// snapshotLifetime is how long new connections share one snapshot.
	snapshotLifetime = 5 * time.Second
)

// batch is one element of a linked list that each connection follows at its own speed. The garbage collector frees the
// batches that all connections have sent.
type batch struct {
	chunks  [][]byte
	version uint64
	state   State
	time    time.Time
	next    *batch        // set before linked is closed
	linked  chan struct{} // closed when the next batch exists
}

// Log holds a replica's pods and the changes that its connections have yet to send. It is safe for concurrent use.
type Log struct {
	wake   chan struct{} // capacity 1
	agents atomic.Int64  // connections that follow the batches

	mu           sync.Mutex
	encoder      *encoder
	version      uint64
	listing      bool
	currentUntil time.Time
	head         *batch   // the newest
	snapshot     [][]byte // all pods at snapshotAt
	snapshotAt   *batch   // nil if there is no snapshot
}

// NewLog returns a Log without pods, in the state Disconnected.
func NewLog() *Log {
	return &Log{wake: make(chan struct{}, 1), encoder: newEncoder(), head: &batch{linked: make(chan struct{})}}
}

// update calls change under the lock, and schedules a batch if that changed a pod or the state.
func (l *Log) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.state()
	change()
	if len(l.encoder.changes.last) == 0 && l.state() == before {
		return
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Set adds or updates a pod. version is the resourceVersion of a watch event, or 0 during a list.
func (l *Log) Set(p *corev1.Pod, version uint64) {
	l.update(func() {
		l.encoder.set(p)
		l.version = max(l.version, version)
	})
}

// Delete removes a pod.
func (l *Log) Delete(p *corev1.Pod, version uint64) {
	l.update(func() {
		l.encoder.remove(Key(p))
		l.version = max(l.version, version)
	})
}

// BeginList sets the state Listing. The pods stay.
func (l *Log) BeginList() {
	l.update(func() {
		l.listing = true
		l.currentUntil = time.Time{}
	})
}

// EndList removes the pods whose Key a complete list did not have. The state stays Listing until Confirm or AbortList.
func (l *Log) EndList(listed map[string]bool, version uint64) {
	l.update(func() {
		for key := range l.encoder.pods {
			if !listed[key] {
				l.encoder.remove(key)
			}
		}
		l.version = version // lower than before if etcd was restored
	})
}

// Confirm records that the pods contain every change up to version. The state is Current until the given time.
func (l *Log) Confirm(version uint64, until time.Time) {
	l.update(func() {
		l.version = max(l.version, version)
		l.listing = false
		l.currentUntil = until
	})
}

// AbortList ends the state Listing. It does not end the state Current, so that one failed request moves no agent.
func (l *Log) AbortList() { l.update(func() { l.listing = false }) }

// State returns Current, Listing or Disconnected.
func (l *Log) State() State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state()
}

func (l *Log) state() State {
	switch {
	case l.listing:
		return Listing
	case time.Now().Before(l.currentUntil):
		return Current
	}
	return Disconnected
}

// Run appends batches until ctx is cancelled.
func (l *Log) Run(ctx context.Context) {
	var spentUntil time.Time // the budget of batches
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-time.After(Heartbeat):
		}
		if now := time.Now(); spentUntil.Before(now) {
			spentUntil = now
		}
		interval := min(time.Duration(l.agents.Load())*packetInterval, maxBatchInterval)
		spentUntil = spentUntil.Add(interval)
		time.Sleep(time.Until(spentUntil) - batchBurst*interval)
		l.mu.Lock()
		select {
		case <-l.wake: // this batch includes the changes during the sleep
		default:
		}
		l.flush()
		l.mu.Unlock()
	}
}

// flush appends a batch, which may be empty. The caller holds l.mu.
func (l *Log) flush() {
	last := l.head
	l.head = &batch{chunks: l.encoder.changes.take(), version: l.version, state: l.state(), time: time.Now(), linked: make(chan struct{})}
	last.next = l.head
	close(last.linked)
	if l.snapshotAt != nil && time.Since(l.snapshotAt.time) > snapshotLifetime {
		l.snapshot, l.snapshotAt = nil, nil
	}
}

// subscribe returns all pods, and the last batch that they contain.
func (l *Log) subscribe() ([][]byte, *batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.snapshotAt == nil || l.head.state != l.state() {
		l.flush() // the batches after the snapshot must not repeat its changes
		l.snapshot = l.encoder.snapshot()
		l.snapshotAt = l.head
	}
	return l.snapshot, l.snapshotAt
}
