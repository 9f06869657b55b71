package install

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// bundle returns a directory with a file for each plugin of the image.
func bundle(t *testing.T) string {
	dir := t.TempDir()
	for _, name := range append([]string{loopback}, Programs...) {
		put(t, dir, name, "bundled")
	}
	return dir
}

func TestLoopback(t *testing.T) {
	source, bin := bundle(t), t.TempDir()
	_, err := Place(t.Context(), source, bin)
	must(t, err)
	_, err = Remove(source, bin)
	must(t, err)
	if get(t, bin, loopback) != "bundled" {
		t.Error("the next network has no loopback plugin")
	}
	put(t, bin, loopback, "the host's")
	_, err = Place(t.Context(), source, bin)
	must(t, err)
	if get(t, bin, loopback) != "the host's" {
		t.Error("the host's plugin was replaced")
	}
}

// k3s links every plugin to one binary, which the init container cannot see.
func TestLinkedPlugins(t *testing.T) {
	source, bin := bundle(t), t.TempDir()
	target := filepath.Join(t.TempDir(), "cni")
	names := []string{loopback, "portmap", "bandwidth"}
	for _, name := range names {
		must(t, os.Symlink(target, filepath.Join(bin, name)))
	}
	_, err := Place(t.Context(), source, bin)
	must(t, err)
	if got, _ := os.Readlink(filepath.Join(bin, loopback)); got != target || exists(target) {
		t.Error("the link was replaced, or its target was written")
	}
	_, err = Remove(source, bin)
	must(t, err)
	for _, name := range names {
		if got, _ := os.Readlink(filepath.Join(bin, name)); got != target {
			t.Errorf("after the removal, %s links to %q", name, got)
		}
	}
}

func TestReadOnlyDirectory(t *testing.T) {
	source, bin := bundle(t), t.TempDir()
	for _, name := range Programs {
		must(t, os.WriteFile(filepath.Join(bin, name), []byte("bundled"), 0o555))
	}
	runtime.LockOSThread() // never unlocked, so the mount namespace ends with the test
	must(t, unix.Unshare(unix.CLONE_NEWNS))
	must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	must(t, unix.Mount(bin, bin, "", unix.MS_BIND, ""))
	defer func() { must(t, unix.Unmount(bin, 0)) }()
	must(t, unix.Mount("", bin, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))

	done, err := Place(t.Context(), source, bin)
	if err != nil || !strings.Contains(strings.Join(done, "\n"), "loopback: not installed") {
		t.Errorf("with the plugins in the host's image: %q, %v", done, err)
	}
	put(t, source, Plugin, "newer")
	if _, err := Place(t.Context(), source, bin); err == nil || !strings.Contains(err.Error(), "agent.cniBinDir") {
		t.Errorf("the error has no remedy: %v", err)
	}
}
