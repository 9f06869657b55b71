package rundir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// An agent started with --yield advertises the host until another agent starts, such as the DaemonSet's after a boot.
// The new agent takes over routes and links as it does after an upgrade.
//
// The two agents signal their roles with file locks. A lock ends with its process, so a successor that dies while it
// waits does not stop the running agent.
const (
	// yieldsFile is locked by an agent that yields, before it locks the directory.
	yieldsFile = "agent.yields"
	// nextFile is locked by an agent that waits for the directory.
	nextFile = "agent.next"
	// handoverTimeout limits the wait for the yielding agent to exit.
	handoverTimeout = time.Minute
)

// ErrYielded means that an agent started with --yield gives way to another agent.
var ErrYielded = errors.New("another agent runs on this host, and this one has --yield")

// Acquire locks the directory. If the lock's holder yields, Acquire waits for it to exit. With yields set, the caller
// is such a holder, and Acquire returns ErrYielded if another agent runs.
func Acquire(ctx context.Context, path string, yields bool, log *slog.Logger) (*Dir, error) {
	if !yields {
		return await(ctx, path, log)
	}
	marker, err := lockFile(filepath.Join(path, yieldsFile))
	if err != nil {
		return nil, asYielded(err)
	}
	d, err := Lock(path, log)
	if err != nil {
		marker.Close()
		return nil, asYielded(err)
	}
	d.yields = marker
	return d, nil
}

// Yielded returns a channel that Run closes when another agent waits for the directory. The caller must then exit.
func (d *Dir) Yielded() <-chan struct{} { return d.yielded }

func asYielded(err error) error {
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrYielded
	}
	return err
}

func await(ctx context.Context, path string, log *slog.Logger) (*Dir, error) {
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	var next *os.File
	defer func() { next.Close() }() // a nil file only returns an error
	for {
		d, err := Lock(path, log)
		if !errors.Is(err, ErrLocked) {
			return d, err
		}
		if !isLocked(filepath.Join(path, yieldsFile)) {
			return Lock(path, log) // the holder may have exited since the first attempt
		}
		if next == nil {
			// The holder tests this lock by taking it briefly, so an attempt can fail.
			if next, _ = lockFile(filepath.Join(path, nextFile)); next != nil {
				log.Info("waiting for the running agent to yield")
			}
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%w; it has --yield, but did not exit in time", err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// successorWaits reports whether this agent yields and another one waits for the directory.
func (d *Dir) successorWaits() bool { return d.yields != nil && isLocked(d.Path(nextFile)) }

// lockFile opens and locks a file. The error wraps EWOULDBLOCK if another process holds the lock.
func lockFile(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

// isLocked reports whether another process holds a file's lock.
func isLocked(path string) bool {
	f, err := lockFile(path)
	if err == nil {
		f.Close()
	}
	return errors.Is(err, unix.EWOULDBLOCK)
}
