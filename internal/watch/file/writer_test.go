package file

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestSlowWriter does what `command > file` does: nothing is removed before the file is closed.
func TestSlowWriter(t *testing.T) {
	dir := t.TempDir()
	a, b := poolManifest("a", "10.1.0.0/16")+"---\n", poolManifest("b", "10.2.0.0/16")+"---\n"
	write(t, dir, "pools.yaml", a+b)
	r := start(t, dir)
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
}
