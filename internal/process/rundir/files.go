package rundir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/process/atomicfile"
)

// Create creates a private directory with mode 0700. It changes the mode of an existing directory only if that is
// empty, as kubelet creates it for a hostPath: other programs may depend on a directory with files. The entries in
// ignore do not count.
func Create(path string, ignore ...string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	err := os.Mkdir(path, 0o700)
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	st, err := os.Stat(path)
	if err != nil || st.Mode().Perm()&0o077 == 0 {
		return err
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return slices.Contains(ignore, e.Name()) })
	if len(entries) > 0 {
		return fmt.Errorf("%s has mode %04o and holds %s: use another directory, or chmod it to 0700 if only the agent uses it",
			path, st.Mode().Perm(), entries[0].Name())
	}
	return os.Chmod(path, 0o700)
}

// Remove removes a directory with its contents, and reports whether it removed anything. The lock file goes last. A
// mount point is emptied and stays.
func Remove(path string) (removed bool, err error) {
	entries, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	var errs []error
	for _, e := range entries {
		if e.Name() != LockFile {
			errs, removed = append(errs, os.RemoveAll(filepath.Join(path, e.Name()))), true
		}
	}
	if err := os.Remove(filepath.Join(path, LockFile)); !errors.Is(err, fs.ErrNotExist) {
		errs = append(errs, err)
	}
	if err := os.Remove(path); !errors.Is(err, unix.EBUSY) && !errors.Is(err, unix.EROFS) {
		errs, removed = append(errs, err), true
	}
	return removed, errors.Join(errs...)
}

// Save replaces a state file atomically, so that an agent that is killed leaves the old or the new contents. It does
// not sync, because state files do not survive a reboot. Calls for one path must not overlap.
func Save(path string, data []byte) error {
	return atomicfile.Write(path, data, atomicfile.Options{})
}

// SaveDurable replaces a file atomically, with mode 0600. After it succeeds, the contents survive a power failure. It is
// for files outside the run directory. Calls for one path must not overlap.
func SaveDurable(path string, data []byte) error {
	return atomicfile.Write(path, data, atomicfile.Options{Durable: true})
}

// SaveList saves a state file with one value per line.
func SaveList[T fmt.Stringer](path string, values []T) error {
	var text strings.Builder
	for _, v := range values {
		text.WriteString(v.String() + "\n")
	}
	return Save(path, []byte(text.String()))
}

// LoadList returns the values of a file written by SaveList. It skips values that parse rejects. A missing file is an
// empty list, as after a boot.
func LoadList[T any](path string, parse func(string) (T, error)) []T {
	data, _ := os.ReadFile(path)
	var values []T
	for s := range strings.FieldsSeq(string(data)) {
		if v, err := parse(s); err == nil {
			values = append(values, v)
		}
	}
	return values
}

// SaveJSON saves a state file in JSON.
func SaveJSON(path string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return Save(path, data)
}

// LoadJSON reads a file written by SaveJSON.
func LoadJSON(path string, value any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, value)
}
