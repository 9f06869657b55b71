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

	"github.com/causeway-net/causeway/felix/dnspolicy/cache"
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
	if s.absent = errors.Is(err, fs.ErrNotExist); s.absent {
		return nil
	} else if err != nil {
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
		if err = json.Unmarshal(line, &r); err == nil {
			err = restore(r)
		}
		if err != nil && failed == nil {
			failed = fmt.Errorf("%s: line %d: %w", s.path, n, err)
		}
	}
}

func (s *stateFile) write(path string, flags int, records []cache.Record) error {
	f, err := os.OpenFile(path, os.O_WRONLY|flags, 0o600)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(f)
	lines := json.NewEncoder(out)
	if flags&os.O_CREATE != 0 {
		err = lines.Encode(header{stateVersion, s.boot})
	}
	for i := 0; i < len(records) && err == nil; i++ {
		err = lines.Encode(&records[i])
	}
	return cmp.Or(err, out.Flush(), f.Close())
}

func (s *stateFile) add(records []cache.Record) error {
	if s.records += len(records); len(records) == 0 {
		return nil
	}
	return s.write(s.path, os.O_APPEND, records)
}

func (s *stateFile) replace(records []cache.Record) error {
	s.records, s.absent = len(records), false
	next := s.path + ".new"
	err := s.write(next, os.O_CREATE|os.O_TRUNC, records)
	if err == nil {
		err = os.Rename(next, s.path)
	}
	if err != nil {
		os.Remove(next)
	}
	return err
}

func (s *stateFile) remove() error {
	if s.absent {
		return nil
	}
	if err := os.Remove(s.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	s.records, s.absent = 0, true
	return nil
}
