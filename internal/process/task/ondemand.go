package task

import (
	"context"
	"sync"
)

// OnDemand runs a function from the first call of Start on. Until then it has no goroutine.
type OnDemand struct {
	// Run must return when its context is cancelled. It is required.
	Run func(context.Context)

	mu     sync.Mutex // guards the fields below
	wanted bool
	launch func() // nil unless the host task runs
}

// Start starts Run, unless it was started already. If the host task does not run yet, Run starts with it.
func (o *OnDemand) Start() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.wanted && o.launch != nil {
		o.launch()
	}
	o.wanted = true
}

// Beside returns a task that runs host. Run ends with that task.
func (o *OnDemand) Beside(host Task) Task {
	return Func(host.String(), func(ctx context.Context) error {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		o.setLaunch(func() { running.Go(func() { o.Run(ctx) }) })
		defer o.setLaunch(nil)
		return host.Run(ctx)
	})
}

func (o *OnDemand) setLaunch(launch func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.launch = launch; o.wanted && launch != nil {
		launch()
	}
}
