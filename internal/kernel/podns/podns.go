// Package podns reopens the network namespace of an attached pod. The agent must not keep the descriptor of the CNI ADD,
// because that would keep the namespace and its link alive after the pod is gone.
package podns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// ErrNotVisible is returned if a namespace has neither a valid handle nor a visible name.
var ErrNotVisible = errors.New("the agent cannot open the pod's network namespace")

// handleFormat is the text form of a file handle: its type and its bytes.
const handleFormat = "%d:%x"

// Handle returns a file handle of a namespace, which does not keep it alive (name_to_handle_at(2)). It returns "" before
// Linux 6.18.
func Handle(ns *os.File) string {
	h, _, err := unix.NameToHandleAt(int(ns.Fd()), "", unix.AT_EMPTY_PATH)
	if err != nil {
		return ""
	}
	return fmt.Sprintf(handleFormat, h.Type(), h.Bytes())
}

// Dir is where containerd, CRI-O and ip-netns(8) mount network namespaces.
const Dir = "/run/netns"

// Open opens a namespace by its handle, or else by searching dir for its inode. The kernel reuses inodes, so the caller
// must check that the namespace is the expected one.
func Open(handle string, inode uint64, dir string) (*os.File, error) {
	if ns, err := openHandle(handle); err == nil {
		return ns, nil
	}
	entries, _ := os.ReadDir(dir) // a missing directory has no namespaces
	for _, e := range entries {
		var st unix.Stat_t
		if path := filepath.Join(dir, e.Name()); unix.Stat(path, &st) == nil && st.Ino == inode {
			return os.Open(path)
		}
	}
	return nil, ErrNotVisible
}

func openHandle(handle string) (*os.File, error) {
	var (
		kind int32
		data []byte
	)
	if _, err := fmt.Sscanf(handle, handleFormat, &kind, &data); err != nil {
		return nil, err
	}
	own, err := os.Open("/proc/thread-self/ns/net") // selects the file system of namespaces
	if err != nil {
		return nil, err
	}
	defer own.Close()
	fd, err := unix.OpenByHandleAt(int(own.Fd()), unix.NewFileHandle(kind, data), unix.O_RDONLY|unix.O_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "network namespace"), nil
}

// Do runs f on a thread in a network namespace, and then returns the thread to its own namespace.
func Do(ns *os.File, f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		home, err := visit(ns, f)
		if home { // otherwise the runtime ends the thread
			runtime.UnlockOSThread()
		}
		done <- err
	}()
	return <-done
}

// visit implements Do on a locked thread. home reports whether the thread is in its own namespace again.
func visit(ns *os.File, f func() error) (home bool, err error) {
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return true, err
	}
	defer own.Close()
	if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
		return true, fmt.Errorf("enter the pod's network namespace: %w", err)
	}
	err = f()
	return unix.Setns(int(own.Fd()), unix.CLONE_NEWNET) == nil, err
}
