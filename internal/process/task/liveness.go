package task

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Probe checks that one part of a program responds. It must not depend on other hosts, since a restart does not help
// when those fail.
type Probe struct {
	Name  string
	Check func() error
}

// Responds returns a Probe that passes when call returns. It detects a deadlock on the locks that call takes.
func Responds[T any](name string, call func() T) Probe {
	return Probe{name, func() error { call(); return nil }}
}

// Liveness runs probes periodically, each in its own goroutine.
type Liveness struct {
	interval, timeout time.Duration
	probes            []Probe

	mu      sync.Mutex
	running []time.Time // start of each probe's current check; zero between checks
	results []error     // each probe's last result
}

// NewLiveness returns a Liveness that runs the probes every 5 s, with a timeout of 30 s.
func NewLiveness(probes ...Probe) *Liveness {
	return &Liveness{
		interval: 5 * time.Second, timeout: 30 * time.Second, probes: probes,
		running: make([]time.Time, len(probes)), results: make([]error, len(probes)),
	}
}

func (l *Liveness) String() string { return "pulse" }

// Run probes until ctx is cancelled. It does not wait for a probe that hangs.
func (l *Liveness) Run(ctx context.Context) error {
	for i := range l.probes {
		go l.repeat(ctx, i)
	}
	<-ctx.Done()
	return nil
}

func (l *Liveness) repeat(ctx context.Context, i int) {
	for {
		l.mu.Lock()
		l.running[i] = time.Now()
		l.mu.Unlock()
		err := l.probes[i].Check()
		l.mu.Lock()
		l.running[i], l.results[i] = time.Time{}, err
		l.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-time.After(l.interval):
		}
	}
}

// Err returns an error for each probe that failed or has exceeded the timeout.
func (l *Liveness) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	for i, p := range l.probes {
		if start := l.running[i]; !start.IsZero() && time.Since(start) > l.timeout {
			errs = append(errs, fmt.Errorf("%s: no answer for %s", p.Name, time.Since(start).Round(time.Second)))
		} else if err := l.results[i]; err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", p.Name, err))
		}
	}
	return errors.Join(errs...)
}
