package store

import (
	"bufio"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/causeway-net/causeway/flows"
)

const (
	logName = "flows.log"
	// maxLogBytes is the size from which the log is renamed to flows.log.1.
	maxLogBytes = 16 << 20
)

// Log appends a report to flows.log as JSON lines. Calls must not overlap.
func (s *Store) Log(report *flows.Report) error {
	const lineBytes = 1024 // an estimate
	if err := s.makeRoom(int64(len(report.Records)) * lineBytes); err != nil {
		return err
	}
	path := filepath.Join(s.dir, logName)
	var size int64
	if info, err := os.Stat(path); err == nil {
		size = info.Size()
	}
	if size >= maxLogBytes {
		if err := os.Rename(path, path+".1"); err != nil {
			return err
		}
		size = 0
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(f, 1<<16)
	err = flows.WriteLog(w, report)
	if err == nil {
		err = w.Flush()
	}
	if err != nil {
		_ = f.Truncate(size) // leaves no partial line
	}
	return errors.Join(err, f.Close())
}

// HasLog reports whether flows.log or flows.log.1 exists.
func (s *Store) HasLog() bool {
	found, _ := filepath.Glob(filepath.Join(s.dir, logName+"*")) // the pattern is valid
	return len(found) > 0
}

// expireLog renames the log when its first line is half a retention old, and removes the renamed log after the other half.
func (s *Store) expireLog(now time.Time) error {
	path := filepath.Join(s.dir, logName)
	var err error
	if logAge(path+".1", now) > flows.Retention {
		err = os.Remove(path + ".1")
	}
	switch age := logAge(path, now); {
	case age > flows.Retention:
		return errors.Join(err, os.Remove(path))
	case age > flows.Retention/2:
		return errors.Join(err, os.Rename(path, path+".1"))
	}
	return err
}

// logAge returns the age of a log's first record, or 0 if the file does not exist.
func logAge(path string, now time.Time) time.Duration {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	for lines := json.NewDecoder(f); ; {
		var line struct {
			End int64 `json:"end_time"`
		}
		if lines.Decode(&line) != nil {
			break
		}
		if line.End != 0 { // a gap has no such key
			return now.Sub(time.Unix(line.End, 0))
		}
	}
	info, err := f.Stat()
	if err != nil {
		return 0
	}
	return now.Sub(info.ModTime())
}
