package file

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/causeway-net/causeway/internal/model"
)

// TestSlowWriter simulates `command > file` and checks that no object is removed before the file is closed.
func TestSlowWriter(t *testing.T) {
	simulate(t, func(t *testing.T, r *running) {
		dir := t.TempDir()
		a, b := poolManifest("a", "10.1.0.0/16")+"---\n", poolManifest("b", "10.2.0.0/16")+"---\n"
		write(t, dir, "pools.yaml", a+b)
		r.start(dir)
		both := func(s *model.Snapshot) bool { return len(s.Pools) == 2 }
		r.await("both pools", both)
		f, err := os.Create(filepath.Join(dir, "pools.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		r.holds("both pools while the file is empty", 3*settleTime, both)
		if _, err := f.WriteString(a); err != nil {
			t.Fatal(err)
		}
		r.holds("both pools while the file is open", 3*settleTime, both)
		f.Close()
		r.await("one pool", func(s *model.Snapshot) bool { return len(s.Pools) == 1 })
	})
}

// TestReplacedFile checks that the last document is applied without delay only if a closed file is renamed over
// another.
func TestReplacedFile(t *testing.T) {
	const name = "pool.yaml"
	for what, c := range map[string]struct {
		events            []fsnotify.Op
		isNew, open, want bool
	}{
		"renamed over":         {events: []fsnotify.Op{fsnotify.Create}, want: true},
		"renamed while open":   {events: []fsnotify.Op{fsnotify.Create}, open: true},
		"renamed and appended": {events: []fsnotify.Op{fsnotify.Create, fsnotify.Write}},
		"removed and created":  {events: []fsnotify.Op{fsnotify.Remove, fsnotify.Create}},
		"created":              {events: []fsnotify.Op{fsnotify.Create}, isNew: true},
		"written in place":     {events: []fsnotify.Op{fsnotify.Write}},
	} {
		t.Run(what, func(t *testing.T) {
			dir := t.TempDir()
			s, err := New(Config{Dir: dir, Node: "n1", Log: slog.New(slog.DiscardHandler), Publish: func(*model.Snapshot) {}})
			if err != nil {
				t.Fatal(err)
			}
			if !c.isNew {
				write(t, dir, name, "# none yet\n")
				s.read(name, time.Minute)
			}
			replace(t, dir, name, poolManifest("a", "10.1.0.0/16"))
			if c.open {
				f, err := os.OpenFile(s.path(name), os.O_WRONLY, 0)
				if err != nil {
					t.Fatal(err)
				}
				defer f.Close()
			}
			dirty := map[string]bool{}
			for _, op := range c.events {
				s.markDirty(dirty, name, op)
			}
			s.readDirty(dirty)
			if got := s.folder.holds(""); got != c.want {
				t.Errorf("the pool is applied: %t, want %t", got, c.want)
			}
		})
	}
}
