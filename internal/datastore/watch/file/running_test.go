package file

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// stepping is the wait for a running Source. Its interval is shorter than debounce.
var stepping = sandbox.Wait{Interval: debounce / 2}

// running is a Source under test, and the snapshots that it published.
type running struct {
	t        *testing.T
	inotify  *relay // nil in real time
	eachStep func() // optional: called at each step of await and holds

	mu        sync.Mutex
	published []*model.Snapshot
	log       bytes.Buffer
}

// relay passes the events of a real inotify instance into a synctest bubble. The watcher's goroutine must be outside the
// bubble, because its read would keep the simulated clock from advancing.
type relay struct {
	watcher *fsnotify.Watcher
	barrier string // a watched directory of the relay
	events  chan fsnotify.Event
}

// simulate runs a test with real files and inotify events, in simulated time.
func simulate(t *testing.T, test func(*testing.T, *running)) {
	t.Helper()
	barrier := t.TempDir()
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		t.Fatal(err)
	}
	defer watcher.Close()
	if err := watcher.Add(barrier); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		test(t, &running{t: t, inotify: &relay{watcher: watcher, barrier: barrier, events: make(chan fsnotify.Event)}})
	})
}

// flush delivers the events of all earlier changes, and waits until the Source has handled them.
// An inotify instance reports events in order, so the event of a new directory in barrier is the last one.
func (r *relay) flush(t *testing.T) {
	t.Helper()
	synctest.Wait()
	last, err := os.MkdirTemp(r.barrier, "")
	if err != nil {
		t.Fatal(err)
	}
	for {
		select {
		case err := <-r.watcher.Errors:
			t.Logf("inotify: %v", err)
		case e := <-r.watcher.Events:
			if e.Name == last {
				synctest.Wait()
				return
			}
			if filepath.Dir(e.Name) != r.barrier {
				r.events <- e
			}
		}
	}
}

func (r *running) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(b)
}

func (r *running) logged() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.String()
}

// start runs a Source for dir until the test ends.
func (r *running) start(dir string) {
	r.t.Helper()
	s, err := New(Config{Dir: dir, Node: "n1", Log: slog.New(slog.NewTextHandler(r, nil)), Publish: r.publish})
	if err != nil {
		r.t.Fatal(err)
	}
	run := s.Run
	if r.inotify != nil {
		s.watcher = r.inotify.watcher
		run = func(ctx context.Context) error { return s.follow(ctx, r.inotify.events, nil) }
	}
	done := make(chan error, 1)
	go func() { done <- run(r.t.Context()) }()
	r.t.Cleanup(func() {
		if err := <-done; err != nil {
			r.t.Errorf("Run: %v", err)
		}
	})
	r.step()
}

func (r *running) publish(s *model.Snapshot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.published); n > 0 && s.Revision != r.published[n-1].Revision+1 {
		r.t.Errorf("revision %d follows %d", s.Revision, r.published[n-1].Revision)
	}
	r.published = append(r.published, s)
}

func (r *running) snapshots() []*model.Snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.published
}

// snapshot returns the last snapshot, or nil.
func (r *running) snapshot() *model.Snapshot {
	if all := r.snapshots(); len(all) > 0 {
		return all[len(all)-1]
	}
	return nil
}

func (r *running) step() {
	if r.eachStep != nil {
		r.eachStep()
	}
	if r.inotify != nil {
		r.inotify.flush(r.t)
	}
}

// await waits for a snapshot that satisfies ok and returns how long it took.
func (r *running) await(what string, ok func(*model.Snapshot) bool) time.Duration {
	r.t.Helper()
	begin := time.Now()
	reached := stepping.Reached(func() bool {
		r.step()
		s := r.snapshot()
		return s != nil && ok(s)
	})
	if !reached {
		r.t.Fatalf("no snapshot with %s; the last is %+v\n%s", what, r.snapshot(), r.logged())
	}
	return time.Since(begin)
}

// holds checks that the last snapshot, and every snapshot published within d, satisfies ok.
func (r *running) holds(what string, d time.Duration, ok func(*model.Snapshot) bool) {
	r.t.Helper()
	first := len(r.snapshots()) - 1
	for range d / stepping.Interval {
		r.step()
		time.Sleep(stepping.Interval)
	}
	r.step()
	for _, s := range r.snapshots()[first:] {
		if !ok(s) {
			r.t.Fatalf("a snapshot without %s: %+v", what, s)
		}
	}
}
