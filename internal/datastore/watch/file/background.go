package file

import (
	"os"
	"time"
)

const (
	// largeFile is the size in bytes above which a file is parsed in the background. Parsing this much in small
	// documents takes about 50 ms of CPU time.
	largeFile = 128 << 10
	// largeCount is the number of held objects above which a file counts as large, regardless of its current size.
	largeCount = 1000
)

// readResult is the new state of a file and the time at which it was read.
type readResult struct {
	file *file
	at   time.Time
}

// background reads large files one at a time, so that they do not delay changes of other files. No other code updates a
// file while it is queued.
type background struct {
	queue []postponed     // the first entry is being read
	done  chan readResult // capacity 1, so that a read that outlives Run does not block
}

type postponed struct {
	name  string
	age   time.Duration
	again bool // the file changed during the read and must be read again
}

func (b *background) busy() bool { return len(b.queue) > 0 }

// has reports whether a file is queued. If the file is being read right now, has also schedules another read.
func (b *background) has(name string) bool {
	for i := range b.queue {
		if b.queue[i].name == name {
			b.queue[i].again = i == 0
			return true
		}
	}
	return false
}

// large reports whether a file is slow to parse, or has so many objects that removing them is slow.
func (s *Source) large(name string) bool {
	if f := s.folder.files[name]; f != nil && (len(f.data) > largeFile || len(f.held) > largeCount) {
		return true
	}
	st, err := os.Stat(s.path(name))
	return err == nil && st.Size() > largeFile
}

func (s *Source) postpone(name string, age time.Duration) {
	delete(s.folder.pending, name) // the background read sets it again if needed
	s.later.queue = append(s.later.queue, postponed{name: name, age: age})
	if len(s.later.queue) == 1 {
		s.readLarge()
	}
}

// readLarge starts a goroutine that reads the first queued file.
func (s *Source) readLarge() {
	s.folder.moving = s.later.busy()
	if !s.later.busy() {
		return
	}
	next := s.later.queue[0]
	read := s.reading(next.name, next.age, len(s.later.queue) > 1)
	go func() { s.later.done <- read() }()
}

// finished applies the result of a background read and starts the next one.
func (s *Source) finished(x readResult) {
	last := s.later.queue[0]
	s.later.queue = s.later.queue[1:]
	s.take(x)
	if last.again {
		s.later.queue = append(s.later.queue, postponed{name: last.name})
	}
	s.readLarge()
}
