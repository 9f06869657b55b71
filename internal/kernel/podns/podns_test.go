package podns

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/causeway-net/causeway/test/sandbox"
)

// TestOpen reopens a namespace by its inode, and by its handle if the kernel has handles.
func TestOpen(t *testing.T) {
	ns := sandbox.Open(t, sandbox.NetNS(t))
	want, err := ns.Stat()
	if err != nil {
		t.Fatal(err)
	}
	inode, empty, named := want.Sys().(*syscall.Stat_t).Ino, t.TempDir(), t.TempDir()
	if err := os.Symlink(ns.Name(), filepath.Join(named, "pod")); err != nil {
		t.Fatal(err)
	}
	ways := map[string]string{"": named, "1:00": named}
	if h := Handle(ns); h != "" {
		ways[h] = empty
	}
	for handle, dir := range ways {
		f, err := Open(handle, inode, dir)
		if err != nil {
			t.Fatalf("handle %q: %v", handle, err)
		}
		var got os.FileInfo
		if err := Do(f, func() (err error) { got, err = os.Stat("/proc/thread-self/ns/net"); return err }); err != nil || !os.SameFile(got, want) {
			t.Errorf("handle %q: another namespace, or %v", handle, err)
		}
		f.Close()
	}
	if _, err := Open("", inode, empty); !errors.Is(err, ErrNotVisible) {
		t.Errorf("without a handle and a name: %v", err)
	}
}
