package server

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// TestWaitReady checks how long an ADD waits for an agent that has not been ready yet.
func TestWaitReady(t *testing.T) {
	const patience, never = 10 * time.Second, time.Hour
	for _, c := range []struct {
		name       string
		absent     time.Duration // since the previous agent was ready
		readyAfter time.Duration
		waits      time.Duration
	}{
		{"the first agent becomes ready", never, 3 * time.Second, 3 * time.Second},
		{"the first agent does not", never, never, patience},
		{"a restart takes longer than the patience", 0, 3 * patience, 3 * patience},
		{"a restart does not end", 0, never, wire.Away},
		{"a restart began long ago", wire.Away - time.Second, never, patience},
	} {
		synctest.Test(t, func(t *testing.T) {
			ready := time.Now().Add(c.readyAfter)
			s := &Server{Config: Config{Patience: patience, ReadyFile: filepath.Join(t.TempDir(), "cni.ready")}}
			s.Ready = func() error {
				if time.Now().Before(ready) {
					return errors.New("starting")
				}
				return nil
			}
			began := time.Now()
			if err := os.WriteFile(s.ReadyFile, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := wire.MarkReady(s.ReadyFile, began.Add(-c.absent)); err != nil {
				t.Fatal(err)
			}
			err := s.waitReady(t.Context())
			if waited := time.Since(began); waited != c.waits || (err != nil) != (c.readyAfter == never) {
				t.Errorf("%s: error %v after %v, want the result after %v", c.name, err, waited, c.waits)
			}
		})
	}
}

// TestReadyFile checks that the ready file and STATUS follow Config.Ready, and that ADD waits only for the first readiness.
func TestReadyFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ready atomic.Bool
		s := &Server{Config: Config{Log: slog.New(slog.DiscardHandler), ReadyFile: filepath.Join(t.TempDir(), "cni.ready")}}
		s.Ready = func() error {
			if !ready.Load() {
				return errors.New("the datastore is unreachable")
			}
			return nil
		}
		var tasks sync.WaitGroup
		tasks.Go(func() { s.keepReadyFile(t.Context()) })
		t.Cleanup(tasks.Wait)
		for i, want := range []bool{false, true, false, true} {
			ready.Store(want)
			time.Sleep(2 * wire.RefreshReady) // a new file has the real time until its first refresh
			synctest.Wait()
			if got := wire.WasReady(s.ReadyFile, time.Now()); got != want {
				t.Errorf("step %d: the ready file is fresh: %t, want %t", i, got, want)
			}
			if err := s.status(); (err == nil) != want {
				t.Errorf("step %d: STATUS: %v", i, err)
			}
			if err := s.waitReady(t.Context()); (err == nil) != (i > 0) {
				t.Errorf("step %d: ADD: %v", i, err)
			}
		}
	})
}
