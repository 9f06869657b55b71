package file

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

const denyAll = "apiVersion: projectcalico.org/v3\nkind: GlobalNetworkPolicy\nmetadata: {name: deny}\nspec: {selector: all()}\n---\n"

// starting is a Source that the test drives step by step.
type starting struct {
	*Source
	objects   map[model.Object]bool
	complete  bool // the last policy update had nothing pending
	snapshots int
}

func (s *starting) Set(t model.PolicyInput) error { s.objects[t.Key()] = true; return nil }
func (s *starting) Remove(key model.Object)       { delete(s.objects, key) }

func (s *starting) denies() bool {
	return s.objects[model.Object{Kind: "GlobalNetworkPolicy", Name: "deny"}]
}

func newStarting(t *testing.T, dir, lastValid string) *starting {
	s := &starting{objects: map[model.Object]bool{}}
	var err error
	s.Source, err = New(Config{
		Dir: dir, LastValidDir: lastValid, Node: "n1", Log: slog.New(slog.DiscardHandler), Publish: func(*model.Snapshot) { s.snapshots++ },
		Policy: func(u *watch.PolicyUpdate) { s.complete = u.Apply(s) == nil && len(u.Pending) == 0 },
	})
	if err != nil {
		t.Fatal(err)
	}
	s.started = time.Now()
	s.step()
	return s
}

func (s *starting) step() {
	s.scan()
	s.settle(time.Now())
	s.publish()
	s.policies.Flush()
}

func (s *starting) until(t *testing.T, done func() bool) {
	t.Helper()
	first := true
	sandbox.Wait{Timeout: time.Minute, Interval: 10 * time.Millisecond}.Eventually(t, func() string {
		if !first {
			s.step()
		}
		if first = false; !done() {
			return fmt.Sprintf("pending: %v", s.startup.pending)
		}
		return ""
	})
}

func TestStartWhileWritten(t *testing.T) {
	for name, head := range map[string]string{"empty": "", "half written": poolManifest("a", "10.1.0.0/16") + "---\n"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				write(t, dir, "policy.yaml", head)
				path, old := filepath.Join(dir, "policy.yaml"), time.Now().Add(-time.Hour)
				f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
				if err != nil {
					t.Fatal(err)
				}
				defer f.Close()
				if err := os.Chtimes(path, old, old); err != nil {
					t.Fatal(err)
				}
				s := newStarting(t, dir, "")
				if s.complete || s.snapshots > 0 {
					t.Fatalf("complete %t, %d snapshots", s.complete, s.snapshots)
				}
				if head == "" { // after a minute routing starts, and policy still waits
					s.started = old
					if s.step(); s.complete || s.snapshots == 0 {
						t.Fatalf("later: complete %t, %d snapshots", s.complete, s.snapshots)
					}
				}
				if _, err := f.WriteString(denyAll); err != nil {
					t.Fatal(err)
				}
				f.Close()
				if s.until(t, func() bool { return s.complete }); !s.denies() || s.snapshots == 0 {
					t.Errorf("objects %v, %d snapshots", s.objects, s.snapshots)
				}
			})
		})
	}
}

func TestStartWithEmptyDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		s := newStarting(t, dir, "")
		if s.complete {
			t.Fatal("an empty mount point opens all pods")
		}
		write(t, dir, "policy.yaml", denyAll)
		if s.until(t, func() bool { return s.complete }); !s.denies() {
			t.Errorf("objects %v", s.objects)
		}
	})
}

func TestLastValidSurvivesRestart(t *testing.T) {
	const secret = "{apiVersion: v1, kind: Secret, metadata: {name: s, namespace: kube-system}, stringData: {p: hunter2}}\n---\n"
	for name, c := range map[string]struct {
		text   string
		denies bool
	}{
		"syntax error":   {"kind: [\n", true},
		"invalid object": {strings.Replace(denyAll, "all()", "all(", 1), true},
		"policy removed": {secret, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, lastValid := t.TempDir(), filepath.Join(t.TempDir(), "copies")
				write(t, dir, "policy.yaml", secret+denyAll)
				first := newStarting(t, dir, lastValid)
				first.until(t, func() bool { return first.complete })
				if saved, err := os.ReadFile(filepath.Join(lastValid, "policy.yaml")); err != nil || strings.Contains(string(saved), "hunter2") {
					t.Fatalf("saved %q, %v", saved, err)
				}
				write(t, dir, "policy.yaml", c.text)
				for range 2 {
					s := newStarting(t, dir, lastValid)
					if s.until(t, func() bool { return s.complete }); s.denies() != c.denies {
						t.Errorf("objects %v", s.objects)
					}
				}
			})
		})
	}
}

// TestFirstSnapshotHasLastDocument checks that startup also waits for a file's last document, which is applied late.
func TestFirstSnapshotHasLastDocument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		f, err := os.Create(filepath.Join(dir, "pools.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		s := newStarting(t, dir, "")
		s.started = s.started.Add(-10 * settleTime)
		if _, err := f.WriteString(poolManifest("a", "10.1.0.0/16") + "---\n" + poolManifest("b", "10.2.0.0/16")); err != nil {
			t.Fatal(err)
		}
		f.Close()
		if s.until(t, func() bool { return s.snapshots > 0 }); len(s.publisher.Last().Pools) != 2 {
			t.Errorf("pools %v", s.publisher.Last().Pools)
		}
	})
}
