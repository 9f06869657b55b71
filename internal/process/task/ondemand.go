package task

import (
	"context"
	"sync"
)

// OnDemand is a task that waits for a call of Start before it runs another one.
type OnDemand struct {
	Task
	once    sync.Once
	started chan struct{}
}

// NewOnDemand returns an OnDemand that was not started.
func NewOnDemand(t Task) *OnDemand { return &OnDemand{Task: t, started: make(chan struct{})} }

// Start lets the task run. It may be called many times, and before Run.
func (o *OnDemand) Start() { o.once.Do(func() { close(o.started) }) }

// Run implements Task.
func (o *OnDemand) Run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-o.started:
		return o.Task.Run(ctx)
	}
}
