package machine_test

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/cluster/internal/machine"
	"github.com/causeway-net/causeway/test/sandbox"
)

// hostCgroups returns the host's directories of the cgroups that bootOne creates.
func hostCgroups() (dirs []string) {
	// Other processes remove groups during the walk, so its errors are ignored.
	_ = filepath.WalkDir("/sys/fs/cgroup", func(path string, _ fs.DirEntry, _ error) error {
		if filepath.Base(path) == fmt.Sprintf("causeway-test-%d", os.Getpid()) {
			dirs = append(dirs, path)
		}
		return nil
	})
	return dirs
}

func callerCgroups(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// TestCgroups uses a machine's cgroups as a container runtime does, with the host's cgroup version.
func TestCgroups(t *testing.T) {
	dir, caller := t.TempDir(), callerCgroups(t)
	m := bootOne(t, dir)
	t.Cleanup(func() {
		if err := m.PowerOff(context.Background()); err != nil {
			t.Error(err)
		}
	})
	pod, limit := "/sys/fs/cgroup/memory/pod", "memory.limit_in_bytes"
	checks := map[string]string{"cut -d: -f3 /proc/1/cgroup | sort -u": "/"}
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil {
		t.Logf("cgroup v2, called from %s", caller)
		pod, limit = "/sys/fs/cgroup/pod", "memory.max"
		checks = map[string]string{
			"grep ^0: /proc/1/cgroup":         "0::/init",
			"grep ^0: /proc/self/cgroup":      "0::/init",
			"cat /sys/fs/cgroup/cgroup.procs": "",
			"grep -ow -e cpu -e cpuset -e memory -e pids /sys/fs/cgroup/cgroup.subtree_control | xargs": "cpuset cpu memory pids",
			"grep cgroup /proc/self/mountinfo | cut -d' ' -f4,5":                                        "/ /sys/fs/cgroup",
		}
	}
	for line, want := range checks {
		if got := exec(t, m, line); got != want {
			t.Errorf("%s: %q, want %q", line, got, want)
		}
	}
	startPod := fmt.Sprintf("set -e; mkdir %[1]s; echo 64M > %[1]s/%[2]s; sleep 1000 >/dev/null 2>&1 & echo $! > %[1]s/cgroup.procs; cat %[1]s/%[2]s", pod, limit)
	if got := exec(t, m, startPod); got != "67108864" {
		t.Errorf("memory limit %q, want 64 MiB", got)
	}
	if len(hostCgroups()) == 0 {
		t.Fatal("the host has no cgroup of the machine")
	}

	// The first process dies without PowerOff. The next boot must not find the old groups.
	var pid int
	if _, err := fmt.Sscanf(m.Root(), "/proc/%d/root", &pid); err != nil {
		t.Fatal(err)
	}
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	sandbox.Until(t, "the machine is off", func() bool { return !m.On() })
	m = bootOne(t, dir)
	exec(t, m, startPod)

	// `cluster down` has only the directory.
	opened, err := machine.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := opened.PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	if left := hostCgroups(); len(left) > 0 {
		t.Errorf("cgroups left: %v", left)
	}
	if now := callerCgroups(t); now != caller {
		t.Errorf("the caller moved from %s to %s", caller, now)
	}
}
