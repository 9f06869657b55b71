// Package store keeps a node's flow segments in a directory of fixed size. It merges them into longer periods as they
// age. Segments that cannot be written stay in memory.
package store

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

const (
	// MaxBytes is the default size of a store.
	MaxBytes = 64 << 20
	// maxUnsaved limits the encoded segments in memory.
	maxUnsaved = 4 << 20
	// reserve is the free space that the store leaves to the journal and to pods, or a quarter of a small file system.
	reserve   = 128 << 20
	blockSize = 4096
	// A file's name has the numbers of the first and the last appended segment in it, and its period. The numbers reveal
	// the files that a merged file replaces, also after a crash or a change of the clock.
	nameFormat = "%d-%d-%d-%d.flows"
)

// part is one segment. It is immutable, and has a file unless segment or data is set.
type part struct {
	first, last uint64
	from, to    flows.Millis
	size        int64
	segment     *flows.Segment
	data        []byte
}

func (p *part) name() string { return fmt.Sprintf(nameFormat, p.first, p.last, p.from, p.to) }
func (p *part) saved() bool  { return p.segment == nil && p.data == nil }

// Store is safe for concurrent use, but calls of Sync and Compact must not overlap. Append, View and Usage never wait
// for the disk.
type Store struct {
	dir      string
	maxBytes int64

	mu       sync.Mutex
	parts    []*part // oldest first
	next     uint64
	views    int
	obsolete []string // files to remove when no view is open
}

// Open lists the directory, which need not exist.
func Open(dir string, maxBytes int64) (*Store, error) {
	s := &Store{dir: dir, maxBytes: maxBytes}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var found []*part
	for _, e := range entries {
		p := new(part)
		_, _ = fmt.Sscanf(e.Name(), nameFormat, &p.first, &p.last, &p.from, &p.to) // the comparison below checks the result
		if info, err := e.Info(); err == nil && e.Name() == p.name() {
			p.size, found = info.Size(), append(found, p)
		} else if strings.HasSuffix(e.Name(), ".flows.new") {
			s.obsolete = append(s.obsolete, e.Name())
		}
	}
	slices.SortFunc(found, func(a, b *part) int { return cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(b.last, a.last)) })
	for _, p := range found {
		if p.last < s.next {
			s.obsolete = append(s.obsolete, p.name())
		} else {
			s.parts, s.next = append(s.parts, p), p.last+1
		}
	}
	return s, nil
}

// Append adds a segment, which must not be changed afterwards. Sync writes it.
func (s *Store) Append(segment *flows.Segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parts = append(s.parts, &part{first: s.next, last: s.next, from: segment.From, to: segment.To, segment: segment})
	s.next++
}

// Usage returns the period of the segments and the size of the files. All are 0 in an empty store.
func (s *Store) Usage() (from, to flows.Millis, bytes int64) {
	parts := s.list()
	if len(parts) == 0 {
		return 0, 0, 0
	}
	return parts[0].from, parts[len(parts)-1].to, size(parts, true)
}

// size returns the size of the saved or of the unsaved parts, in whole blocks.
func size(parts []*part, saved bool) (bytes int64) {
	for _, p := range parts {
		if p.saved() == saved {
			bytes += (p.size + blockSize - 1) / blockSize * blockSize
		}
	}
	return bytes
}

func (s *Store) list() []*part {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.parts)
}

// replace replaces consecutive parts.
func (s *Store) replace(old []*part, with ...*part) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.Index(s.parts, old[0])
	s.parts = slices.Replace(s.parts, at, at+len(old), with...)
	for _, p := range old {
		if p.saved() {
			s.obsolete = append(s.obsolete, p.name())
		}
	}
}

// Sync writes the segments that are in memory.
func (s *Store) Sync() (err error) {
	for _, p := range s.list() {
		if p.saved() {
			continue
		}
		next := *p
		next.encode() // also after a failure, so that the memory holds the encoded form
		if err == nil {
			err = s.write(&next)
		}
		s.replace([]*part{p}, &next)
	}
	return err
}

func (p *part) encode() {
	if p.segment != nil {
		p.data, p.segment = p.segment.Encode(), nil
		p.size = int64(len(p.data))
	}
}

func (s *Store) write(p *part) error {
	err := s.makeRoom(p.size)
	if err == nil {
		err = rundir.SaveDurable(filepath.Join(s.dir, p.name()), p.data)
	}
	if err == nil {
		p.data = nil
	}
	return err
}

// makeRoom creates the directory, unless further bytes would use up the reserve.
func (s *Store) makeRoom(bytes int64) error {
	var st unix.Statfs_t
	if unix.Statfs(s.dir, &st) == nil || unix.Statfs(filepath.Dir(s.dir), &st) == nil {
		free, keep := int64(st.Bavail)*int64(st.Bsize), min(reserve, int64(st.Blocks)*int64(st.Bsize)/4)
		if st.Blocks > 0 && free-bytes < keep {
			return fmt.Errorf("the file system of %s has %d KiB free, and %d KiB are left to pods: free some space", s.dir, free>>10, keep>>10)
		}
		if st.Files > 0 && st.Ffree < min(1024, st.Files/4) {
			return fmt.Errorf("the file system of %s has only %d free inodes: remove some files", s.dir, st.Ffree)
		}
	}
	if err := os.Mkdir(s.dir, 0o700); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// load returns a part's segment. If that fails, the result is a segment with a gap.
func (s *Store) load(p *part) (segment *flows.Segment, err error) {
	segment, data := p.segment, p.data
	if p.saved() {
		data, err = os.ReadFile(filepath.Join(s.dir, p.name()))
	}
	if err == nil && segment == nil {
		segment, err = flows.Decode(data)
	}
	if err != nil {
		segment = &flows.Segment{From: p.from, To: p.to, Gaps: []flows.Gap{{Kind: flows.Damaged, From: p.from.Time(), To: p.to.Time(), Detail: err.Error()}}}
	}
	return segment, err
}
