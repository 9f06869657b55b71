// Package pid1 has the code that the init processes of test/lab's nodes and test/cluster's machines share. Each is PID
// 1 of a PID namespace: it starts processes, reaps children, and serves requests on a Unix socket.
package pid1

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Call sends request to the init process at the Unix socket path and decodes its reply. Each is one JSON object.
func Call(ctx context.Context, path string, request, reply any) error {
	var d net.Dialer
	c, err := d.DialContext(ctx, "unix", path)
	if err != nil {
		return err
	}
	defer c.Close()
	stop := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if err := json.NewEncoder(c).Encode(request); err != nil {
		return err
	}
	if err := json.NewDecoder(c).Decode(reply); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return err
	}
	return nil
}

// Serve handles one request per connection until Accept fails.
func Serve[Request, Reply any](l net.Listener, answer func(*Request) *Reply) error {
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			var q Request
			if json.NewDecoder(c).Decode(&q) == nil {
				_ = json.NewEncoder(c).Encode(answer(&q))
			}
		}()
	}
}

// Start starts a process whose output goes to logs/name.log.
func Start(logs, name string, argv, env []string, cloneflags uintptr) (pid int, err error) {
	log, err := os.OpenFile(filepath.Join(logs, name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	null, err := os.Open(os.DevNull)
	if err != nil {
		return 0, err
	}
	defer null.Close()
	resetIgnoredSignals()
	child, err := os.StartProcess(argv[0], argv, &os.ProcAttr{
		Dir: "/", Env: env, Files: []*os.File{null, log, log}, Sys: &syscall.SysProcAttr{Setsid: true, Cloneflags: cloneflags},
	})
	if err != nil {
		return 0, err
	}
	defer child.Release()
	return child.Pid, nil
}

// resetIgnoredSignals gives children the default action for SIGHUP and SIGINT, which nohup(1) and a shell's background
// jobs ignore. execve(2) keeps an ignored signal ignored, but resets a handled one.
func resetIgnoredSignals() {
	for _, s := range []os.Signal{unix.SIGHUP, unix.SIGINT} {
		if signal.Ignored(s) {
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
}

// Reap reaps all children, including orphans, and never returns. It calls ended with mu held. A caller that holds mu
// from Start until it has recorded the PID cannot miss an exit.
func Reap(mu *sync.Mutex, ended func(pid int, exit string)) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGCHLD)
	for ; ; <-signals {
		mu.Lock()
		for {
			var ws syscall.WaitStatus
			pid, err := syscall.Wait4(-1, &ws, syscall.WNOHANG, nil)
			if errors.Is(err, unix.EINTR) {
				continue
			}
			if err != nil || pid <= 0 {
				break
			}
			exit := fmt.Sprintf("exit status %d", ws.ExitStatus())
			if ws.Signaled() {
				exit = "signal: " + ws.Signal().String()
			}
			ended(pid, exit)
		}
		mu.Unlock()
	}
}

// Unmount detaches all mounts at and below dir. Inherited copies of namespace mounts would keep those namespaces alive.
func Unmount(dir string) error {
	b, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return err
	}
	for _, line := range slices.Backward(strings.Split(string(b), "\n")) { // topmost mount first
		f := strings.Fields(line)
		if len(f) < 5 || f[4] != dir && !strings.HasPrefix(f[4], dir+"/") {
			continue
		}
		if err := unix.Unmount(f[4], unix.MNT_DETACH); err != nil && err != unix.EINVAL && err != unix.ENOENT {
			return fmt.Errorf("unmount %s: %w", f[4], err)
		}
	}
	return nil
}

// Overlay mounts an overlayfs on dir. The existing content stays visible, and writes go to a directory under layers.
func Overlay(layers, dir string) error {
	upper, work := filepath.Join(layers, dir, "upper"), filepath.Join(layers, dir, "work")
	if err := errors.Join(os.MkdirAll(upper, 0o755), os.MkdirAll(work, 0o755)); err != nil {
		return err
	}
	if err := unix.Mount("overlay", dir, "overlay", 0, fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", dir, upper, work)); err != nil {
		return fmt.Errorf("overlay on %s: %w", dir, err)
	}
	return nil
}
