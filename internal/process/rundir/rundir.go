// Package rundir owns the agent's run directory: its lock, the handover between two agents, and the state files that
// the next agent reads. The directory must not survive a reboot.
package rundir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Names of files in the directory.
const (
	AgentSocket = "agent.sock"
	CNISocket   = "cni.sock"
	LockFile    = "agent.lock"
	// startedFile exists once an agent has configured BGP peers.
	startedFile = "started"
)

// ErrLocked means that another agent holds the directory's lock.
var ErrLocked = errors.New("an agent runs on this node")

// Dir is a run directory whose lock this process holds.
type Dir struct {
	path      string
	lock      *os.File
	log       *slog.Logger
	restarted bool
	started   atomic.Bool // startedFile should exist
	// leftover has the sockets of the previous agent, by name. This agent replaces them at some time during its start.
	leftover map[string]os.FileInfo

	yields  *os.File      // the lock on yieldsFile; nil if this agent does not yield
	yielded chan struct{} // closed when another agent takes over
}

// Lock locks the directory, or returns ErrLocked. The kernel releases the lock when the process exits.
func Lock(path string, log *slog.Logger) (*Dir, error) {
	f, err := lockFile(filepath.Join(path, LockFile))
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, fmt.Errorf("%w: %w", ErrLocked, err)
	}
	if err != nil {
		return nil, err
	}
	d := &Dir{path: path, lock: f, log: log, yielded: make(chan struct{}), leftover: map[string]os.FileInfo{}}
	for _, name := range []string{AgentSocket, CNISocket} {
		if socket, err := os.Lstat(d.Path(name)); err == nil {
			d.leftover[name] = socket
		}
	}
	if _, err = os.Stat(d.Path(startedFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.Close()
		return nil, err
	}
	d.restarted = err == nil
	d.started.Store(d.restarted)
	return d, nil
}

// Close releases the lock.
func (d *Dir) Close() {
	d.lock.Close()
	if d.yields != nil {
		d.yields.Close()
	}
}

// Path returns the path of a file in the directory.
func (d *Dir) Path(name ...string) string { return filepath.Join(d.path, filepath.Join(name...)) }

// Restarted reports whether a previous agent has configured BGP peers since the host booted. The peers may then still
// hold this node's routes, and the kernel may hold theirs.
func (d *Dir) Restarted() bool { return d.restarted }

// MarkStarted makes Restarted true for the next agent.
func (d *Dir) MarkStarted() {
	if !d.started.Swap(true) {
		d.writeStarted()
	}
}

// Inherit makes Restarted true, because Calico's BGP daemon has run on this host. No part of the agent may be running.
func (d *Dir) Inherit() {
	d.restarted = true
	d.MarkStarted()
}

// Reset removes the state of earlier agents, except the entries in keep. No part of the agent may be running.
func (d *Dir) Reset(keep ...string) error {
	entries, err := os.ReadDir(d.path)
	errs := []error{err}
	for _, e := range entries {
		if name := e.Name(); name != LockFile && !slices.Contains(keep, name) {
			errs = append(errs, os.RemoveAll(d.Path(name)))
		}
	}
	d.restarted = false
	d.started.Store(false)
	return errors.Join(errs...)
}

func (d *Dir) writeStarted() {
	if err := errors.Join(os.MkdirAll(d.path, 0o700), os.WriteFile(d.Path(startedFile), nil, 0o600)); err != nil {
		d.log.Error("cannot record that the agent has started; the next agent will not use BGP graceful restart", "error", err)
	}
}

func (d *Dir) String() string { return "run folder" }

// Run watches the directory until ctx is cancelled. It returns an error if the lock or a socket is removed or replaced.
// The agent must then restart: its sockets are unreachable, and a container cannot recreate a mounted directory.
func (d *Dir) Run(ctx context.Context) error {
	seen := map[string]os.FileInfo{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(500 * time.Millisecond):
		}
		if d.successorWaits() {
			d.log.Info("another agent takes over")
			close(d.yielded)
			<-ctx.Done()
			return nil
		}
		err := d.checkFiles(seen)
		if err == nil || ctx.Err() != nil {
			continue
		}
		if d.started.Load() {
			d.writeStarted()
		}
		return fmt.Errorf("%w: it was removed or replaced; the agent exits so that it is restarted", err)
	}
}

// checkFiles returns an error if the lock or a socket is no longer the file recorded in seen.
func (d *Dir) checkFiles(seen map[string]os.FileInfo) error {
	held, err := d.lock.Stat()
	if err != nil {
		return err
	}
	seen[LockFile] = held
	for _, name := range []string{LockFile, AgentSocket, CNISocket} {
		now, err := os.Lstat(d.Path(name))
		before := seen[name]
		switch {
		case before == nil && err == nil && !d.isLeftover(name, now):
			seen[name] = now
		case before == nil: // not created yet
		case err != nil:
			return err
		case !os.SameFile(before, now):
			return fmt.Errorf("%s is a different file", d.Path(name))
		}
	}
	return nil
}

// isLeftover also compares the times, because a new socket can get the inode number of the old one.
func (d *Dir) isLeftover(name string, file os.FileInfo) bool {
	old := d.leftover[name]
	return old != nil && os.SameFile(old, file) && old.ModTime().Equal(file.ModTime())
}
