package store

import (
	"bufio"
	"errors"
	"os"
	"path/filepath"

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
	if err = flows.WriteLog(w, report); err == nil {
		err = w.Flush()
	}
	if err != nil {
		_ = f.Truncate(size) // leaves no partial line
	}
	return errors.Join(err, f.Close())
}
