// Package atomicfile replaces files by renaming a temporary file. Readers, and the successor of a killed process, find
// the old or the new contents.
package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Options are all optional.
type Options struct {
	// Mode is set regardless of the umask. Without it, only the owner has access.
	Mode *os.FileMode
	// Durable makes the new contents survive a power failure.
	Durable bool
	// TempName is the name of the temporary file, in the directory of the final one. It must be a name that the
	// directory's readers ignore. The default is the final name with the suffix ".new".
	TempName string
	// Unique appends a random number to TempName. Without it, writes with one TempName must not overlap. With it, each
	// crash can leave a file behind.
	Unique bool
}

// Write replaces the contents of path by data.
func Write(path string, data []byte, o Options) error {
	p, err := Prepare(path, Bytes(data), o)
	if err != nil {
		return err
	}
	return p.Commit()
}

// Bytes returns an argument for Prepare that writes data.
func Bytes(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

// Pending is a complete temporary file. The caller must call Commit or Discard.
type Pending struct {
	path    string
	temp    string // "" after Commit or Discard
	durable bool
}

// Prepare writes the temporary file for path, and leaves none if it fails. The writer is not buffered.
func Prepare(path string, write func(io.Writer) error, o Options) (*Pending, error) {
	f, err := createTemp(path, o)
	if err != nil {
		return nil, err
	}
	p := &Pending{path: path, temp: f.Name(), durable: o.Durable}
	err = write(f)
	if err == nil && o.Mode != nil {
		err = f.Chmod(*o.Mode)
	}
	if err == nil && o.Durable {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		p.Discard()
		return nil, err
	}
	return p, nil
}

func createTemp(path string, o Options) (*os.File, error) {
	dir, name := filepath.Dir(path), o.TempName
	if name == "" {
		name = filepath.Base(path) + ".new"
	}
	if o.Unique {
		return os.CreateTemp(dir, name)
	}
	return os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
}

// TempPath returns the path of the temporary file.
func (p *Pending) TempPath() string { return p.temp }

// Commit renames the temporary file, or removes it if that fails.
func (p *Pending) Commit() error {
	if err := os.Rename(p.temp, p.path); err != nil {
		p.Discard()
		return err
	}
	p.temp = "" // the name may be another writer's from now on
	if p.durable {
		return SyncDir(filepath.Dir(p.path))
	}
	return nil
}

// Discard removes the temporary file. It does nothing after Commit.
func (p *Pending) Discard() {
	if p.temp != "" {
		os.Remove(p.temp)
		p.temp = ""
	}
}

// SyncDir makes the renames, links and removals in a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
