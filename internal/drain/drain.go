// Package drain tracks whether traffic should be moved away from this node, and why: causewayctl drain, the Node's
// annotation, a host shutdown, or an uninstall. bgp/gobgp performs the BGP graceful shutdown.
package drain

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"
)

// Reason is the source of a drain request. Its text appears in the status.
type Reason string

// The sources of a drain request.
const (
	Command    Reason = "causewayctl drain"
	Annotation Reason = "the Node's annotation"
	Shutdown   Reason = "the shutdown of the host"
	Uninstall  Reason = "causewayctl uninstall"
)

// ConvergenceDelay is how long peers get to move traffic to other paths after the drain was advertised. It covers a few rounds
// of BGP updates in a fabric without an advertisement delay. It must fit into the agent's
// terminationGracePeriodSeconds of 15, of which in-flight CNI requests take up to 5.
const ConvergenceDelay = 5 * time.Second

// Config configures a Drain.
type Config struct {
	Log *slog.Logger // required
	// File exists while a Command drain is active, so that the drain survives an agent restart. It must not survive a
	// reboot, which returns the node to service. Required.
	File string
	// Changed is called with the first reason when a drain starts, and with "" when the last reason is cleared. Calls
	// are serialized. Required.
	Changed func(Reason)
	// Replaced reports whether this agent is stopping because a new agent replaces it. Optional.
	Replaced func() bool
}

// Drain holds the active drain requests.
type Drain struct {
	cfg Config

	notifyMu sync.Mutex // held while Changed is called

	mu      sync.Mutex
	reasons []Reason  // guarded by mu
	since   time.Time // start of the drain; guarded by mu
}

// New returns a Drain, and restores a Command drain from cfg.File. It does not call cfg.Changed.
func New(cfg Config) (*Drain, error) {
	d := &Drain{cfg: cfg}
	st, err := os.Stat(cfg.File)
	switch {
	case err == nil:
		d.reasons, d.since = []Reason{Command}, st.ModTime()
		cfg.Log.Info("drain", "reason", string(Command), "asked", true, "since", d.since)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("drain: %w", err)
	}
	return d, nil
}

// SetCommand starts or stops the Command drain and records that in Config.File.
func (d *Drain) SetCommand(on bool) error {
	var err error
	if on {
		var f *os.File
		if f, err = os.OpenFile(d.cfg.File, os.O_CREATE|os.O_WRONLY, 0o600); err == nil {
			err = f.Close()
		}
	} else if err = os.Remove(d.cfg.File); errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err != nil {
		return fmt.Errorf("cannot save the drain state, so it is unchanged: %w", err)
	}
	d.Set(Command, on)
	return nil
}

// Set adds or clears a reason.
func (d *Drain) Set(r Reason, on bool) {
	d.notifyMu.Lock()
	defer d.notifyMu.Unlock()
	d.mu.Lock()
	i, was := slices.Index(d.reasons, r), len(d.reasons)
	switch {
	case on == (i >= 0):
		d.mu.Unlock()
		return
	case on:
		if was == 0 {
			d.since = time.Now()
		}
		d.reasons = append(slices.Clone(d.reasons), r)
	default:
		d.reasons = slices.Delete(slices.Clone(d.reasons), i, i+1)
	}
	left := len(d.reasons)
	d.mu.Unlock()
	d.cfg.Log.Info("drain", "reason", string(r), "asked", on, "reasons", left)
	switch {
	case was == 0:
		d.cfg.Changed(r)
	case left == 0:
		d.cfg.Changed("")
	}
}

// Reasons returns the active reasons and the time when the drain started. There are none if the node is in service.
func (d *Drain) Reasons() ([]Reason, time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.reasons, d.since
}

// ShouldWithdraw is called when the agent stops. It reports whether peers should drop the node's routes immediately, instead
// of keeping them for the next agent (graceful restart).
//
// It returns true if the host is shutting down, according to the Node (internal/datastore/node) or to systemd's job list, and
// during an uninstall. It also returns true for a drained node, unless the agent is only being replaced: pods may still run there.
func (d *Drain) ShouldWithdraw() bool {
	host := hostJobs()
	if host.shutdown {
		d.Set(Shutdown, true)
	}
	reasons, _ := d.Reasons()
	switch {
	case len(reasons) == 0:
		return false
	case slices.Contains(reasons, Shutdown), slices.Contains(reasons, Uninstall):
		return true
	case host.restart:
		return false
	}
	return d.cfg.Replaced == nil || !d.cfg.Replaced()
}
