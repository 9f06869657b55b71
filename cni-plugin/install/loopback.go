package install

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// loopback is the plugin that containerd calls for every pod, unless use_internal_loopback is set.
const loopback = "loopback"

// placeLoopback installs the loopback plugin if bin has none, and returns what it did.
//
// Every version works, because containerd uses CNI 0.3.1 for it. A symbolic link counts as installed: those of k3s
// point outside bin, so they do not resolve in the init container.
//
// The plugin is never removed. containerd needs it to delete the remaining pods, and the installer of the next network
// may have skipped its own copy. CRI-O does not need it, so a directory that cannot take it is no error.
func placeLoopback(source, bin string) (string, error) {
	const missing = "not installed, and containerd needs it unless use_internal_loopback is set: "
	to := filepath.Join(bin, loopback)
	if exists(to) {
		return "already installed", nil
	}
	content, err := os.ReadFile(filepath.Join(source, loopback))
	if err == nil {
		err = writeFile(to, content, 0o755)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.EROFS) {
		return missing + err.Error(), nil
	}
	return "installed", err
}
