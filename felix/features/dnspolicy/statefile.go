package dnspolicy

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/internal/process/atomicfile"
)

const (
	stateFileName = "dns-cache.jsonl"
	stateVersion  = 1
)

// header is the first line of the file. Each further line is a cache.Record.
type header struct {
	Version int    `json:"version"`
	Boot    string `json:"boot"`
}

// stateFile stores the cache for the next agent. It is not synced, because a reboot ends all clients. It is not in the
// run directory, whose removal must not cut connections.
type stateFile struct {
	path, boot string
	records    int  // in the file; 0 before the first rewrite
	absent     bool // the file is known not to exist
}

func bootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, entries get one more lifetime after a reboot
	return string(bytes.TrimSpace(id))
}

// load calls restore for each record. It skips invalid records, and returns the first error.
func (s *stateFile) load(restore func(cache.Record) error) (failed error) {
	f, err := os.Open(s.path)
	s.absent = errors.Is(err, fs.ErrNotExist)
	if s.absent {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	in := bufio.NewReader(f)
	var h header
	switch line, _ := in.ReadBytes('\n'); {
	case len(line) == 0: // after a power failure
		return nil
	case json.Unmarshal(line, &h) != nil || h.Version != stateVersion:
		return fmt.Errorf("%s: line 1 is not a header of version %d", s.path, stateVersion)
	case h.Boot != s.boot:
		return nil
	}
	for n := 2; ; n++ {
		line, err := in.ReadBytes('\n')
		if errors.Is(err, io.EOF) { // a crash can leave a partial line, whose answer was not released
			return failed
		} else if err != nil {
			return err
		}
		var r cache.Record
		err = json.Unmarshal(line, &r)
		if err == nil {
			err = restore(r)
		}
		if err != nil && failed == nil {
			failed = fmt.Errorf("%s: line %d: %w", s.path, n, err)
		}
	}
}

// writeLines writes a header, unless it is nil, and the records.
func writeLines(w io.Writer, h *header, records []cache.Record) (err error) {
	out := bufio.NewWriter(w)
	lines := json.NewEncoder(out)
	if h != nil {
		err = lines.Encode(h)
	}
	for i := 0; i < len(records) && err == nil; i++ {
		err = lines.Encode(&records[i])
	}
	return cmp.Or(err, out.Flush())
}

// add appends records. It fails if the file is missing, because a new file needs a header.
func (s *stateFile) add(records []cache.Record) error {
	if len(records) == 0 {
		return nil
	}
	s.records += len(records)
	f, err := os.OpenFile(s.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	return cmp.Or(writeLines(f, nil, records), f.Close())
}

func (s *stateFile) replace(records []cache.Record) error {
	s.records = len(records)
	s.absent = false
	write := func(w io.Writer) error { return writeLines(w, &header{stateVersion, s.boot}, records) }
	next, err := atomicfile.Prepare(s.path, write, atomicfile.Options{})
	if err != nil {
		return err
	}
	return next.Commit()
}

func (s *stateFile) remove() error {
	if s.absent {
		return nil
	}
	if err := os.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.records = 0
	s.absent = true
	return nil
}
