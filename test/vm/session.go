package vm

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// SessionCgroup is the command's cgroup with Config.LoginSession.
const SessionCgroup = "/user.slice/user-0.slice/session-1.scope"

// enterLoginSession sets up cgroup v2 as systemd does, and moves this process into a session scope. The scope has
// only the controllers that systemd enables for accounting.
func enterLoginSession() error {
	const root = "/sys/fs/cgroup"
	const flags = unix.MS_REMOUNT | unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC
	if err := unix.Mount("", root, "", flags, "nsdelegate,memory_recursiveprot"); err != nil {
		return fmt.Errorf("remount %s: %w", root, err)
	}
	scope := root + SessionCgroup
	if err := os.MkdirAll(scope, 0o755); err != nil {
		return err
	}
	for _, slice := range []string{root, filepath.Dir(filepath.Dir(scope)), filepath.Dir(scope)} {
		if err := os.WriteFile(filepath.Join(slice, "cgroup.subtree_control"), []byte("+memory +pids"), 0); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(scope, "cgroup.procs"), []byte("0"), 0)
}
