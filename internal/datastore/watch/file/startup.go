package file

import (
	"os"
	"slices"
	"time"
)

// startup is the phase before the directory was read completely. A running agent keeps the objects of a file that is
// being written. A new agent has none to keep, so it must not apply the directory without them (I2, I3).
type startup struct {
	done     bool
	complete map[string]bool // files that were read completely once; later writes are handled as usual
	pending  []string        // why policy is incomplete, sorted
	writing  bool            // a file is being written: nothing is published
	logged   bool
}

// checkStartup finds the manifests that may have more content than was read. After writerTime only policy still waits,
// and only for files without a document.
func (s *Source) checkStartup(now time.Time) {
	st := &s.startup
	if st.done {
		return
	}
	var pending []string
	manifests, overdue := 0, now.Sub(s.started) >= writerTime
	for name, f := range s.folder.files {
		if !inFolder(name, "") || f.state != present {
			continue
		}
		manifests++
		if st.complete[name] = st.complete[name] || overdue && len(f.raw) > 0 || s.readCompletely(f, now); !st.complete[name] {
			pending = append(pending, "file "+name+" (being written)")
		}
	}
	writing := len(pending) > 0 && !overdue
	if manifests == 0 { // a mount point without its file system
		pending = append(pending, "directory "+s.cfg.Dir+" (no readable manifest)")
	}
	if s.later.busy() && !overdue {
		pending = append(pending, "large files (being read)")
	}
	slices.Sort(pending)
	if writing && !st.logged && now.Sub(s.started) > 2*settleTime {
		st.logged = true
		s.log.Warn("waiting for manifests that are being written", "files", pending)
	}
	s.stale = s.stale || !slices.Equal(pending, st.pending) || writing != st.writing
	st.pending, st.writing, st.done = pending, writing, len(pending) == 0
}

// readCompletely reports whether all documents of a file are held and no writer is adding more.
func (s *Source) readCompletely(f *file, now time.Time) bool {
	// The age of an empty file counts where a writer cannot be detected.
	if !f.due.IsZero() || f.data == "" && now.Sub(f.since) < settleTime || openForWriting(s.path(f.name)) {
		return false
	}
	st, err := os.Stat(s.path(f.name)) // last: a writer may have finished since the file was read
	return err == nil && printOf(st) == f.print
}
