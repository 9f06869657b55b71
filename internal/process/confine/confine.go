// Package confine starts the agent's unprivileged children. From its first instruction a child has its own user, only
// the listed capabilities, no_new_privs, and a Landlock domain in which it can open only its binary. It is killed when
// the agent exits. The agent needs CAP_SETUID, CAP_SETGID and CAP_SETPCAP.
package confine

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// Self is the running binary, also after an upgrade has replaced its file.
const Self = "/proc/self/exe"

// Config describes a child. Exe, UID and GID are required.
type Config struct {
	// Exe is an absolute path, or Self.
	Exe  string
	Args []string
	// Env is the whole environment.
	Env []string
	// Files are the descriptors, beginning with 0.
	Files        []*os.File
	UID, GID     int
	Capabilities []uintptr
	// SocketDir is a directory in which the child may create sockets.
	SocketDir *os.File
	Ports     Ports
	// NewNetNS gives the child an empty network namespace. It needs CAP_SYS_ADMIN.
	NewNetNS bool
}

// Process is a running child. The caller must not call Wait.
type Process struct {
	*os.Process
	// NoLandlock is the reason why the child has no Landlock domain, or nil.
	NoLandlock error
	// Ended receives one value when the child has exited.
	Ended <-chan *os.ProcessState
}

// Start starts a child.
func Start(cfg Config) (*Process, error) {
	var p *Process
	started, ended := make(chan error), make(chan *os.ProcessState, 1)
	go func() {
		// The child inherits the reduced rights of this thread, which is therefore never unlocked. The thread must
		// outlive the child, because its exit triggers PR_SET_PDEATHSIG.
		runtime.LockOSThread()
		var err error
		p, err = start(cfg)
		started <- err
		if err == nil {
			state, _ := p.Wait()
			ended <- state
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	p.Ended = ended
	return p, nil
}

func start(cfg Config) (*Process, error) {
	exe, err := os.Open(cfg.Exe)
	if err != nil {
		return nil, fmt.Errorf("Exe: %w", err)
	}
	defer exe.Close()

	// The child's user may lack access to the parent directories, so the path is relative.
	dir, path, name := filepath.Dir(cfg.Exe), "./"+filepath.Base(cfg.Exe), cfg.Exe
	if cfg.Exe == Self {
		dir, path, name = "/", Self, os.Args[0]
	}
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return nil, fmt.Errorf("unshare(CLONE_FS): %w", err)
	}
	if err := unix.Chdir(dir); err != nil {
		return nil, fmt.Errorf("chdir %s: %w", dir, err)
	}
	if err := errors.Join(keepDescriptors(), dropBounding(cfg.Capabilities)); err != nil {
		return nil, err
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("prctl(PR_SET_NO_NEW_PRIVS): %w", err)
	}
	noLandlock := landlock(exe, cfg.SocketDir, cfg.Ports)
	if noLandlock != nil && !errors.Is(noLandlock, errNoLandlock) {
		return nil, noLandlock
	}
	sys := &syscall.SysProcAttr{
		Setpgid:     true, // an operator's Ctrl-C is for the agent
		Pdeathsig:   syscall.SIGKILL,
		Credential:  &syscall.Credential{Uid: uint32(cfg.UID), Gid: uint32(cfg.GID)},
		AmbientCaps: cfg.Capabilities,
	}
	if cfg.NewNetNS {
		sys.Cloneflags = unix.CLONE_NEWNET
	}
	env := append([]string{}, cfg.Env...) // nil would inherit the agent's
	proc, err := os.StartProcess(path, append([]string{name}, cfg.Args...), &os.ProcAttr{Env: env, Files: cfg.Files, Sys: sys})
	if err != nil {
		return nil, fmt.Errorf("start %s as uid %d: %w", name, cfg.UID, err)
	}
	return &Process{Process: proc, NoLandlock: noLandlock}, nil
}

// keepDescriptors sets close-on-exec on the descriptors that this process has inherited, such as systemd's.
func keepDescriptors() error {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return err
	}
	for _, e := range entries {
		if fd, err := strconv.Atoi(e.Name()); err == nil && fd > 2 {
			unix.CloseOnExec(fd)
		}
	}
	return nil
}

// dropBounding removes all capabilities except keep from the calling thread's bounding set.
func dropBounding(keep []uintptr) error {
	for c := uintptr(0); ; c++ {
		has, err := unix.PrctlRetInt(unix.PR_CAPBSET_READ, c, 0, 0, 0)
		if errors.Is(err, unix.EINVAL) {
			return nil // past the last capability of this kernel
		}
		if err != nil {
			return fmt.Errorf("prctl(PR_CAPBSET_READ, %d): %w", c, err)
		}
		if has == 0 || slices.Contains(keep, c) {
			continue
		}
		if err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0); err != nil {
			return fmt.Errorf("prctl(PR_CAPBSET_DROP, %d): %w: the agent needs CAP_SETPCAP", c, err)
		}
	}
}
