// Package reconcile is the common loop that brings the kernel or the BGP speaker to a desired state.
// It runs after each change, backs off after errors, and resyncs periodically to repair foreign changes.
// Link probes, migrations and Service routes have loops of their own.
package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"
)

// Loop calls Apply whenever it was poked, when an earlier Apply failed (with exponential
// backoff) and every Resync. Apply must bring the actual state as near to the desired one
// as it can: one bad object never blocks the others, and its error joins theirs.
type Loop struct {
	Name  string       // required: for logs
	Log   *slog.Logger // required
	Apply func(ctx context.Context, resync bool) error
	// Resync is the longest time between two Applies with resync set (default 90 s; a
	// tenth of it is added or taken at random, so that nodes do not march in step).
	Resync time.Duration
	// Backoff bounds the wait after an error (defaults 100 ms and 30 s).
	MinBackoff, MaxBackoff time.Duration

	poke   chan struct{}
	resync chan struct{}
	every  atomic.Int64 // SetResync's, nanoseconds; 0: Resync

	requests atomic.Uint64 // the calls of Request
	last     atomic.Pointer[pass]
}

// Init readies the loop; the zero durations get their defaults. It returns l.
func (l *Loop) Init() *Loop {
	l.poke = make(chan struct{}, 1)
	l.resync = make(chan struct{}, 1)
	l.last.Store(&pass{next: make(chan struct{})})
	if l.Resync == 0 {
		l.Resync = 90 * time.Second
	}
	if l.MinBackoff == 0 {
		l.MinBackoff = 100 * time.Millisecond
	}
	if l.MaxBackoff == 0 {
		l.MaxBackoff = 30 * time.Second
	}
	return l
}

// Poke asks for an Apply soon. It never blocks, and pokes that come together are one.
func (l *Loop) Poke() { offer(l.poke) }

// PokeResync asks for an Apply that reads the actual state anew.
func (l *Loop) PokeResync() { offer(l.resync) }

// SetResync is Resync from the next resync on, from any goroutine; 0 means what the Loop was
// made with.
func (l *Loop) SetResync(d time.Duration) { l.every.Store(int64(d)) }

func offer(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Run applies until ctx is cancelled; the first Apply is a resync and comes at once.
func (l *Loop) Run(ctx context.Context) error {
	var (
		failures int // in a row
		retry    <-chan time.Time
		failing  string // the last error logged, so that a lasting one is logged once
		full     = true
	)
	resync := time.NewTimer(l.jittered())
	defer resync.Stop()
	for {
		err := l.runPass(ctx, full)
		full = false
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			failures++
			wait := Backoff(failures, l.MinBackoff, l.MaxBackoff)
			retry = time.After(wait)
			if s := err.Error(); s != failing {
				failing = s
				l.Log.Error("reconcile failed", "reconciler", l.Name, "retry", wait, "error", err)
			}
		case failing != "":
			failing, failures, retry = "", 0, nil
			l.Log.Info("reconcile recovered", "reconciler", l.Name)
		default:
			failures, retry = 0, nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-l.poke:
		case <-l.resync:
			full = true
		case <-retry:
		case <-resync.C:
			full = true
			resync.Reset(l.jittered())
		}
	}
}

func (l *Loop) jittered() time.Duration {
	every := cmp.Or(time.Duration(l.every.Load()), l.Resync)
	tenth := int64(every / 10)
	if tenth == 0 {
		return every
	}
	return every + time.Duration(rand.Int64N(2*tenth)-tenth)
}

func (l *Loop) String() string { return l.Name }

// Backoff is how long to wait after failures in a row, 1 or more: first, then twice as long each time, and at most last.
func Backoff(failures int, first, last time.Duration) time.Duration {
	return min(first<<min(failures-1, 16), last)
}

// Named is err with the name of whom it is about, unless it begins with that already.
func Named(who fmt.Stringer, err error) error {
	if strings.HasPrefix(err.Error(), who.String()+": ") {
		return err
	}
	return fmt.Errorf("%s: %w", who, err)
}
