package file

import (
	"os"
	"slices"
	"time"
)

// startup is the phase before the directory was read completely. A running agent keeps the objects of a file that is
// being written. A new agent has none to keep, so it must not apply the directory without them (I2, I3).
type startup struct {
	done    bool
	pending []string // why policy is incomplete, sorted
	writing bool     // a file is being written
}

// checkStartup finds the manifests that may have more content than was read.
func (s *Source) checkStartup(now time.Time) {
	if s.startup.done {
		return
	}
	next, manifests := startup{}, 0
	overdue := now.Sub(s.started) >= writerTime
	for name, f := range s.folder.files {
		if !inFolder(name, "") || f.state != present {
			continue
		}
		manifests++
		empty := len(f.raw) == 0
		switch {
		case overdue && !empty:
			continue
		case openForWriting(s.path(name)), f.data == "" && now.Sub(f.since) < settleTime:
			next.writing = !overdue
		case overdue || f.due.IsZero() && s.unchanged(f): // after the test for a writer, which may just have finished
			continue
		}
		next.pending = append(next.pending, "file "+name+" (being written)")
	}
	if manifests == 0 { // a mount point without its file system
		next.pending = append(next.pending, "directory "+s.cfg.Dir+" (no readable manifest)")
	}
	if s.later.busy() && !overdue {
		next.pending = append(next.pending, "large files (being read)")
	}
	slices.Sort(next.pending)
	next.done = len(next.pending) == 0
	if !slices.Equal(next.pending, s.startup.pending) || next.writing != s.startup.writing {
		s.stale = true
		if next.writing {
			s.log.Warn("waiting for manifests that are being written", "files", next.pending)
		}
	}
	s.startup = next
}

// unchanged reports whether a file is as it was read.
func (s *Source) unchanged(f *file) bool {
	st, err := os.Stat(s.path(f.name))
	return err == nil && printOf(st) == f.print
}
