package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func oldFile(t *testing.T) (path string) {
	path = filepath.Join(t.TempDir(), "a.conf")
	must(t, os.WriteFile(path, []byte("old"), 0o640))
	return path
}

// wantFile checks the contents of a file, and the number of entries in its directory.
func wantFile(t *testing.T, path, text string, entries int) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != text {
		t.Errorf("contents %q, %v; want %q", got, err, text)
	}
	if got, err := os.ReadDir(filepath.Dir(path)); len(got) != entries {
		t.Errorf("directory has %v, %v; want %d entries", got, err, entries)
	}
}

func TestOptions(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	for temp, tc := range map[string]struct {
		Options
		mode os.FileMode
	}{
		"a.conf.new": {Options{}, 0o600},
		".next":      {Options{TempName: ".next", Mode: new(os.FileMode(0o644)), Durable: true}, 0o644},
		".a-[0-9]*":  {Options{TempName: ".a-", Unique: true}, 0o600},
	} {
		path := oldFile(t)
		p, err := Prepare(path, Bytes([]byte("new")), tc.Options)
		must(t, err)
		if ok, _ := filepath.Match(temp, filepath.Base(p.TempPath())); !ok {
			t.Errorf("temporary file %s, want %s", p.TempPath(), temp)
		}
		wantFile(t, path, "old", 2)
		must(t, p.Commit())
		wantFile(t, path, "new", 1)
		info, err := os.Stat(path)
		must(t, err)
		if info.Mode() != tc.mode {
			t.Errorf("%s: mode %v, want %v", temp, info.Mode(), tc.mode)
		}
	}
}

func TestFailuresLeaveNoFile(t *testing.T) {
	path := oldFile(t)
	if _, err := Prepare(path, func(io.Writer) error { return syscall.ENOSPC }, Options{}); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("failed write: %v", err)
	}
	wantFile(t, path, "old", 1)

	dir := filepath.Join(filepath.Dir(path), "dir")
	must(t, os.Mkdir(dir, 0o700))
	if Write(dir, nil, Options{}) == nil {
		t.Error("a directory was replaced")
	}
	wantFile(t, path, "old", 2)
}

func TestDiscard(t *testing.T) {
	path := oldFile(t)
	first, err := Prepare(path, Bytes([]byte("first")), Options{})
	must(t, err)
	must(t, first.Commit())
	second, err := Prepare(path, Bytes([]byte("second")), Options{})
	must(t, err)
	first.Discard() // must not remove the second one's file, which has the same name
	wantFile(t, path, "first", 2)
	second.Discard()
	wantFile(t, path, "first", 1)
}
