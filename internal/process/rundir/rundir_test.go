package rundir

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

var discard = slog.New(slog.DiscardHandler)

// TestCreate checks that a directory becomes private unless other programs may use it.
func TestCreate(t *testing.T) {
	for name, c := range map[string]struct {
		mode  os.FileMode // of the existing directory; 0 if there is none
		entry string      // a file in it
		want  string      // part of the error; empty for success
	}{
		"not there":            {},
		"made by the kubelet":  {mode: 0o755},
		"ours":                 {mode: 0o700, entry: "cni.sock"},
		"shared like /run":     {mode: 0o755, entry: "systemd", want: "0755 and holds systemd"},
		"with BFD there first": {mode: 0o755, entry: "bfd"},
		"open to a group only": {mode: 0o750, entry: "x", want: "0750"},
	} {
		path := filepath.Join(t.TempDir(), "a", "b")
		if c.mode != 0 {
			if err := os.MkdirAll(path, c.mode); err != nil {
				t.Fatal(err)
			}
			if err := os.Chmod(path, c.mode); err != nil {
				t.Fatal(err)
			}
		}
		if c.entry != "" {
			if err := os.WriteFile(filepath.Join(path, c.entry), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		err := Create(path, "bfd")
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
		st, serr := os.Stat(path)
		if serr != nil {
			t.Fatal(serr)
		}
		if want := os.FileMode(0o700); err == nil && st.Mode().Perm() != want || err != nil && st.Mode().Perm() != c.mode {
			t.Errorf("%s: mode %v", name, st.Mode())
		}
	}
}

// TestLock checks that one agent holds the directory, and stops when its files are removed.
func TestLock(t *testing.T) {
	for name, harm := range map[string]func(dir string) error{
		"the directory is removed": os.RemoveAll,
		"a socket is removed":      func(dir string) error { return os.Remove(filepath.Join(dir, "cni.sock")) },
		"a socket is replaced": func(dir string) error {
			path := filepath.Join(dir, "cni.sock")
			return errors.Join(os.WriteFile(path+".new", nil, 0o600), os.Rename(path+".new", path))
		},
	} {
		dir := filepath.Join(t.TempDir(), "run")
		if err := Create(dir); err != nil {
			t.Fatal(err)
		}
		r, err := Lock(dir, discard)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if _, err := Lock(dir, discard); !errors.Is(err, ErrLocked) {
			t.Errorf("%s: a second agent: %v", name, err)
		}
		if err := os.WriteFile(filepath.Join(dir, "cni.sock"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		seen := map[string]os.FileInfo{}
		if err := r.checkFiles(seen); err != nil {
			t.Fatal(err)
		}
		if err := harm(dir); err != nil {
			t.Fatal(err)
		}
		if err := r.checkFiles(seen); err == nil {
			t.Errorf("%s: not noticed", name)
		}
	}
	// Run restores the file that the next agent needs for graceful restart.
	dir := filepath.Join(t.TempDir(), "run")
	if err := Create(dir); err != nil {
		t.Fatal(err)
	}
	r, err := Lock(dir, discard)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	r.MarkStarted()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := r.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "removed or replaced") {
		t.Errorf("Run: %v", err)
	}
	if next, err := Lock(dir, discard); err != nil || !next.Restarted() || r.Restarted() {
		t.Errorf("the next agent does not detect the restart: %v", err)
	}
}

// TestLeftoverSockets replaces the sockets of the previous agent after the first check, as a slow start does.
func TestLeftoverSockets(t *testing.T) {
	for _, name := range []string{AgentSocket, CNISocket} {
		dir := t.TempDir()
		path := filepath.Join(dir, name)
		replace := func() error { return errors.Join(os.WriteFile(path+".new", nil, 0o600), os.Rename(path+".new", path)) }
		if err := errors.Join(replace(), os.Chtimes(path, time.Time{}, time.Now().Add(-time.Minute))); err != nil {
			t.Fatal(err)
		}
		r, err := Lock(dir, discard)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		seen := map[string]os.FileInfo{}
		if err := errors.Join(r.checkFiles(seen), os.Remove(path), r.checkFiles(seen), replace(), r.checkFiles(seen)); err != nil {
			t.Errorf("the agent's own replacement: %v", err)
		}
		if err := replace(); err != nil || r.checkFiles(seen) == nil {
			t.Errorf("%s: a later replacement is not detected: %v", name, err)
		}
	}
}

// TestYield checks that an agent with --yield exits for the next agent and does not start beside another one.
func TestYield(t *testing.T) {
	dir := t.TempDir()
	for range 2 { // the lock files of the first round must not affect the second
		first, err := Acquire(t.Context(), dir, true, discard)
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan error, 1)
		go func() { ended <- runUntilYielded(t, first); first.Close() }()
		if _, err := Acquire(t.Context(), dir, true, discard); !errors.Is(err, ErrYielded) {
			t.Errorf("a second one that yields: %v", err)
		}
		second, err := Acquire(t.Context(), dir, false, discard)
		if err != nil {
			t.Fatal(err)
		}
		if err := <-ended; err != nil {
			t.Errorf("the first one failed: %v", err)
		}
		if _, err := Acquire(t.Context(), dir, false, discard); !errors.Is(err, ErrLocked) {
			t.Errorf("a third one: %v", err)
		}
		if _, err := Acquire(t.Context(), dir, true, discard); !errors.Is(err, ErrYielded) {
			t.Errorf("the first one, started again: %v", err)
		}
		second.Close()
	}
}

// TestYieldAtOnce checks that the agent without --yield wins when two agents start together.
func TestYieldAtOnce(t *testing.T) {
	for range 50 {
		dir := t.TempDir()
		ended := make(chan error, 1)
		go func() {
			first, err := Acquire(t.Context(), dir, true, discard)
			if err == nil {
				err = cmp.Or(runUntilYielded(t, first), ErrYielded)
				first.Close()
			}
			ended <- err
		}()
		second, err := Acquire(t.Context(), dir, false, discard)
		if err != nil {
			t.Fatal(err)
		}
		if err := <-ended; !errors.Is(err, ErrYielded) {
			t.Errorf("the one that yields: %v", err)
		}
		second.Close()
	}
}

// TestSuccessorDies checks that a successor that dies while it waits does not stop the running agent.
func TestSuccessorDies(t *testing.T) {
	dir := t.TempDir()
	r, err := Acquire(t.Context(), dir, true, discard)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	next, err := lockFile(filepath.Join(dir, nextFile))
	if err != nil {
		t.Fatal(err)
	}
	if !r.successorWaits() {
		t.Error("the successor is not detected")
	}
	next.Close()
	if r.successorWaits() {
		t.Error("a dead successor is detected")
	}
}

func runUntilYielded(t *testing.T, d *Dir) error {
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-d.Yielded(); cancel() }()
	return d.Run(ctx)
}

func TestList(t *testing.T) {
	path := filepath.Join(t.TempDir(), "list")
	if got := LoadList(path, netip.ParseAddr); got != nil {
		t.Errorf("a missing file has %v", got)
	}
	want := []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("fe80::1%eth0")}
	if err := SaveList(path, want); err != nil {
		t.Fatal(err)
	}
	if got := LoadList(path, netip.ParseAddr); !slices.Equal(got, want) {
		t.Errorf("loaded %v, want %v", got, want)
	}
	// A failed write leaves the previous contents.
	if err := os.MkdirAll(filepath.Join(path+".new", "obstacle"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := SaveList(path, want[:1]); err == nil || !slices.Equal(LoadList(path, netip.ParseAddr), want) {
		t.Errorf("after the error %v the file has %v", err, LoadList(path, netip.ParseAddr))
	}
}

// TestSaveDurable checks the contents and the mode, and that a failure leaves the old contents and no temporary file.
func TestSaveDurable(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "state")
	expect := func(want string) {
		t.Helper()
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("the file has %q (%v), want %q", got, err, want)
		}
	}
	if err := os.WriteFile(path+".new", []byte("left by a crash"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"first", "2nd"} {
		if err := SaveDurable(path, []byte(text)); err != nil {
			t.Fatal(err)
		}
		expect(text)
		if st, err := os.Stat(path); err != nil || st.Mode() != 0o600 {
			t.Errorf("want mode 0600: %v, %v", st, err)
		}
	}

	obstacle := path + ".new"
	if err := os.Mkdir(obstacle, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := SaveDurable(path, []byte("third")); err == nil {
		t.Error("no error although the temporary file cannot be created")
	}
	expect("2nd")
	if err := SaveDurable(obstacle, []byte("third")); err == nil {
		t.Error("no error although the path is a directory")
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 2 {
		t.Errorf("want only the file and the obstacle: %v, %v", entries, err)
	}
}
