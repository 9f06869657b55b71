package machine

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// With cgroup v2, only the root group can both contain processes and enable controllers for its children
// (Documentation/admin-guide/cgroup-v2.rst, "No Internal Process Constraint"). The caller's group contains processes,
// and systemd owns the groups above it. A machine's group is therefore a child of the root:
//
//	/sys/fs/cgroup/NAME           root of the machine's cgroup namespace; no processes
//	/sys/fs/cgroup/NAME/init      first process, daemons, commands of Start
//	/sys/fs/cgroup/NAME/kubepods  created by the kubelet
//
// All processes of these groups are in the machine's PID namespace. They end with its first process, without cgroup.kill.
const leafCgroup = "init"

var (
	requiredControllers = []string{"cpu", "cpuset", "memory", "pids"}
	optionalControllers = []string{"io", "hugetlb"}
)

// cgroupV2 reports whether the host uses cgroup v2 only. A hybrid host has its controllers in v1.
func cgroupV2() bool {
	var fs unix.Statfs_t
	return unix.Statfs(cgroupRoot, &fs) == nil && fs.Type == unix.CGROUP2_SUPER_MAGIC
}

// delegateCgroup moves the calling process from the machine's group to its leaf, and enables the controllers for the
// children of the machine's group.
func delegateCgroup(group string) error {
	leaf := []string{filepath.Join(group, leafCgroup)}
	if err := os.MkdirAll(leaf[0], 0o755); err != nil {
		return fmt.Errorf("cgroup: %w", err)
	}
	if err := joinCgroups(leaf); err != nil {
		return err
	}
	return enableControllers(group)
}

// enableControllers enables the controllers in the parent of group, and then in group. systemd disables controllers
// of the root that no unit uses, but the kernel refuses that while a child has them enabled.
func enableControllers(group string) error {
	root := filepath.Dir(group)
	list := filepath.Join(root, "cgroup.controllers")
	text, err := os.ReadFile(list)
	if err != nil {
		return fmt.Errorf("cgroup: %w", err)
	}
	available := strings.Fields(string(text))
	var enable, missing []string
	for _, name := range slices.Concat(requiredControllers, optionalControllers) {
		if slices.Contains(available, name) {
			enable = append(enable, "+"+name)
		} else if slices.Contains(requiredControllers, name) {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%s lacks %s: remove cgroup_disable from the kernel command line, or delegate these controllers to this container",
			list, strings.Join(missing, ", "))
	}
	for _, dir := range []string{root, group} {
		// One write is atomic. Alone, cpu or pids would succeed in a group with processes and make its children invalid.
		err := os.WriteFile(filepath.Join(dir, "cgroup.subtree_control"), []byte(strings.Join(enable, " ")), 0)
		switch {
		case errors.Is(err, unix.EBUSY):
			return fmt.Errorf("cgroup: %w: the group contains processes, as a container's root group does: "+
				"move them to a child group, or start the container with --cgroupns=host", err)
		case errors.Is(err, unix.EINVAL):
			return fmt.Errorf("cgroup: %w: with CONFIG_RT_GROUP_SCHED, the cpu controller needs all real-time processes in the root group: "+
				"stop them or move them there", err)
		case err != nil:
			return fmt.Errorf("cgroup: %w", err)
		}
	}
	return nil
}

// startInLeaf starts cmd in the machine's leaf group and cgroup namespace. The calling thread is in all other
// namespaces of the machine. With the mount option nsdelegate, a thread in the cgroup namespace cannot move a process
// into it from outside. So the process is created in the leaf first, and nsenter then changes its namespace.
func startInLeaf(cmd *exec.Cmd) error {
	nsenter, err := exec.LookPath("nsenter")
	if err != nil {
		return fmt.Errorf("%w: install util-linux", err)
	}
	leaf, err := os.Open(filepath.Join(cgroupRoot, leafCgroup))
	if err != nil {
		return err
	}
	defer func() { _ = leaf.Close() }()
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, int(leaf.Fd())
	cmd.Args = append([]string{"nsenter", "--cgroup=/proc/1/ns/cgroup", "--", cmd.Path}, cmd.Args[1:]...)
	cmd.Path = nsenter
	return cmd.Start()
}
