package file

import (
	"time"

	"github.com/fsnotify/fsnotify"
)

// writerTime is how long removals are delayed for an unchanged file that is still open for writing. `command > file`
// truncates the file long before the command prints. The delay is unlimited while the file has no document.
const writerTime = time.Minute

// awaitsWriter reports whether removals are due in a file whose writer has not finished. It is called before the file
// is read: afterwards the writer may just have closed it.
func (f *file) awaitsWriter(path string, now time.Time) bool {
	quiet := now.Sub(f.since)
	return f.state == present && !f.due.IsZero() && quiet >= settleTime && (quiet < writerTime || len(f.raw) == 0) && openForWriting(path)
}

// markDirty records an inotify event. dirty[name] becomes true only if the sole event is a rename over an existing
// file. fsnotify reports IN_MOVED_TO as Create, and no other Create is possible for an existing name.
func (s *Source) markDirty(dirty map[string]bool, name string, op fsnotify.Op) {
	_, earlier := dirty[name]
	dirty[name] = !earlier && op == fsnotify.Create && s.folder.file(name).state == present
}

// acceptTail applies the last document of a file that a rename has replaced, without waiting for more of it.
func (s *Source) acceptTail(name string) {
	f := s.folder.file(name)
	if f.state != present || f.due.IsZero() || s.later.has(name) || openForWriting(s.path(name)) {
		return
	}
	next := *f
	next.open = false
	s.folder.put(next.decide(f, time.Now(), s.folder.moving))
}
