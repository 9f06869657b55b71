package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp/bfd/control"
	"github.com/causeway-net/causeway/bgp/child"
)

// bfdProgram lies beside this one.
const bfdProgram = "causeway-bfd"

// bfdCommand becomes the program that keeps the BFD sessions. That is no child of the agent: peers
// must not notice when the agent is replaced.
func bfdCommand() *cobra.Command {
	var runDir, level string
	var uid int
	cmd := &cobra.Command{
		Use:   "bfd",
		Short: "Keep the node's BFD sessions",
		Long: "Keep the node's BFD sessions, for the agent, which says which ones over a socket in --run-dir.\n\n" +
			"Sessions stay up while the agent is away, and when this process is replaced by another one. Started as\n" +
			"root it becomes --uid, with real-time scheduling where it may have that.\n\n" +
			"After SIGTERM it waits 3 s for a new process, and sends AdminDown to the peers if none comes. After SIGHUP\n" +
			"it exits at once, and a process that starts within the detection time resumes the sessions.\n\n" +
			"Every flag may be given as an environment variable: --run-dir is CAUSEWAY_RUN_DIR.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := fromEnvironment(cmd.Flags(), withoutAgents(cmd.Flags(), os.Environ())); err != nil {
				return err
			}
			if !filepath.IsAbs(runDir) {
				return fmt.Errorf("--run-dir %q: want an absolute path", runDir)
			}
			if uid < 1 {
				return fmt.Errorf("--uid %d: want 1 or more; sessions are never kept as root", uid)
			}
			log, err := logger(level)
			if err != nil {
				return err
			}
			cmd.SilenceUsage = true
			return becomeBFD(filepath.Join(runDir, control.FolderName), uid, level, log)
		},
	}
	f := cmd.Flags()
	f.StringVar(&runDir, "run-dir", "/run/causeway", "the agent's --run-dir; sessions are kept in its folder bfd, which must not survive a reboot")
	f.StringVar(&level, "log-level", "info", "debug, info, warn or error")
	f.IntVar(&uid, "uid", child.DefaultUID, "user and group to become when started as root")
	return cmd
}

// withoutAgents leaves out the settings that only the agent has: the two may share an environment.
func withoutAgents(own *pflag.FlagSet, environ []string) []string {
	agents := agentCommand().Flags()
	return slices.DeleteFunc(slices.Clone(environ), func(kv string) bool {
		name, _, _ := strings.Cut(strings.TrimPrefix(kv, "CAUSEWAY_"), "=")
		name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
		return own.Lookup(name) == nil && agents.Lookup(name) != nil
	})
}

// becomeBFD executes the program in the folder, which is made its own, and without rights. It
// returns only what went wrong. The user may be unable to walk to either, so they are opened first.
func becomeBFD(dir string, uid int, level string, log *slog.Logger) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	program, err := os.Open(filepath.Join(filepath.Dir(exe), bfdProgram))
	if err != nil {
		return err
	}
	defer program.Close()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := os.Chdir(dir); err != nil {
		return err
	}
	if os.Geteuid() == 0 {
		if err := errors.Join(giveFolder(uid), dropRights(uid, log)); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s: %w", program.Name(), unix.Exec(fmt.Sprintf("/proc/self/fd/%d", program.Fd()), []string{bfdProgram, level}, nil))
}

// giveFolder makes the working directory the user's. Root's group may enter it, so that the next one
// needs no right to override that.
func giveFolder(uid int) error {
	var st unix.Stat_t
	if err := unix.Stat(".", &st); err != nil || int(st.Uid) == uid {
		return err
	}
	return errors.Join(os.Chmod(".", 0o710), os.Chown(".", uid, 0))
}

// dropRights makes the calling thread an unprivileged user's that goes before ordinary work. What
// the thread has at exec(2) is the program's.
func dropRights(uid int, log *slog.Logger) error {
	runtime.LockOSThread()
	// The lowest of the real-time priorities. CAP_SYS_NICE gives it whatever RLIMIT_RTPRIO is (sched(7)), but
	// a kernel with CONFIG_RT_GROUP_SCHED only to control groups that have a share of real time, and no
	// container runtime gives them one. The fair share has to do there.
	if err := unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1}, 0); err != nil {
		log.Warn("no real-time priority: it takes CAP_SYS_NICE, and a kernel without CONFIG_RT_GROUP_SCHED or kernel.sched_rt_runtime_us=-1", "error", err)
	}
	id := uintptr(uid)
	for _, c := range []struct {
		name    string
		number  uintptr
		a, b, c uintptr
	}{
		{"setgroups", unix.SYS_SETGROUPS, 0, 0, 0},
		{"setresgid", unix.SYS_SETRESGID, id, id, id},
		{"setresuid", unix.SYS_SETRESUID, id, id, id},
		{"prctl(PR_SET_NO_NEW_PRIVS)", unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1, 0},
	} {
		if _, _, e := unix.RawSyscall(c.number, c.a, c.b, c.c); e != 0 {
			return fmt.Errorf("become user %d: %s: %w", uid, c.name, e)
		}
	}
	return nil
}
