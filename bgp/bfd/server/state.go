package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp/bfd"
	"github.com/causeway-net/causeway/bgp/bfd/control"
)

// The file by which one process leaves its sessions to the next. It is written when something
// changed, and touched while sessions are kept, so that the next process knows for how long the
// peers have heard nothing. It must not survive a reboot: nor do the clock and the sessions.
const (
	stateName = "sessions.json"
	touchTime = 250 * time.Millisecond
)

// saved is one session in the file.
type saved struct {
	control.Wanted
	Port    uint16    `json:"port"`
	Since   time.Time `json:"since"`
	Session bfd.Saved `json:"session"`
	// MultihopPort is control.Session.MultihopPort.
	MultihopPort bool `json:"multihopPort,omitempty"`
}

// uptime is a clock that all processes share and nobody sets.
func uptime() time.Time {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) // fails for no clock that exists
	return time.Unix(t.Unix())
}

func writeState(dir string, sessions []saved) error {
	b, err := json.Marshal(sessions)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, stateName)
	if err := os.WriteFile(path+".new", b, 0o600); err != nil {
		return err
	}
	return errors.Join(touch(path+".new"), os.Rename(path+".new", path))
}

// touch dates the file by uptime.
func touch(path string) error { return os.Chtimes(path, time.Time{}, uptime()) }

// readState returns what the process before left, and how long ago it was there.
func readState(dir string) (sessions []saved, age time.Duration, err error) {
	path := filepath.Join(dir, stateName)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, nil
	}
	if err != nil {
		return nil, 0, err
	}
	st, err := os.Stat(path)
	if err != nil {
		return nil, 0, err
	}
	if err := json.Unmarshal(b, &sessions); err != nil {
		return nil, 0, fmt.Errorf("%s: %w", path, err)
	}
	return sessions, uptime().Sub(st.ModTime()), nil
}

// resume makes the session that was saved go on. One whose peer must have given up meanwhile begins
// anew: what followed from that is done, and is no failure of now.
func (v saved) resume(age time.Duration, jitter func() float64) *bfd.Session {
	s := bfd.Resume(v.Session, time.Now(), jitter)
	if v.Session.State == bfd.Up && (age < 0 || age > s.PeerDetection()) {
		fresh := bfd.New(v.Session.LocalDiscr, v.Session.Timers, jitter)
		return fresh
	}
	return s
}
