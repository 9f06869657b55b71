package file

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"
)

// maxFile bounds what is read of one file, in bytes.
const maxFile = 32 << 20

// identity tells a folder from another one at the same path.
type identity struct{ dev, ino uint64 }

// fingerprint changes when a file does.
type fingerprint struct {
	dev, ino     uint64
	size         int64
	mtime, ctime int64 // nanoseconds
}

// list names the manifests in a folder, and returns its other entries.
func list(path string) (names []string, others []fs.DirEntry, id identity, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, nil, identity{}, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return nil, nil, identity{}, err
	}
	entries, err := f.ReadDir(-1)
	if err != nil {
		return nil, nil, identity{}, err
	}
	names = make([]string, 0, len(entries))
	for _, e := range entries {
		if isManifest(e.Name()) && !e.IsDir() {
			names = append(names, e.Name())
		} else {
			others = append(others, e)
		}
	}
	slices.Sort(names)
	return names, others, identityOf(st), nil
}

func isDir(path string) bool {
	st, err := os.Stat(path)
	return err == nil && st.IsDir()
}

func isLink(path string) bool {
	st, err := os.Lstat(path)
	return err == nil && st.Mode()&fs.ModeSymlink != 0
}

// readTime bounds the reading of a file that lets its readers wait.
const readTime = 100 * time.Millisecond

func readFile(path string) (string, fingerprint, error) {
	// Without blocking, should it be a pipe.
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return "", fingerprint{}, err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return "", fingerprint{}, err
	}
	if !st.Mode().IsRegular() {
		return "", fingerprint{}, errors.New("it is not a regular file")
	}
	data, err := readBounded(f)
	if err != nil {
		return "", fingerprint{}, err
	}
	if len(data) > maxFile {
		return "", fingerprint{}, fmt.Errorf("it has more than %d bytes; split it", maxFile)
	}
	s, err := text(data)
	if err != nil {
		return "", fingerprint{}, err
	}
	// The print from before the read: a write meanwhile shows as another one.
	return s, printOf(st), nil
}

// readBounded reads at most maxFile+1 bytes. A file of /proc can be regular by its mode and still block its readers, as
// kmsg does. Such a file supports a deadline, and other files need none.
func readBounded(f *os.File) ([]byte, error) {
	_ = f.SetReadDeadline(time.Now().Add(readTime))
	return io.ReadAll(io.LimitReader(f, maxFile+1))
}

func identityOf(st fs.FileInfo) identity {
	sys := st.Sys().(*syscall.Stat_t)
	return identity{dev: uint64(sys.Dev), ino: sys.Ino}
}

func printOf(st fs.FileInfo) fingerprint {
	sys := st.Sys().(*syscall.Stat_t)
	return fingerprint{
		dev: uint64(sys.Dev), ino: sys.Ino, size: st.Size(),
		mtime: st.ModTime().UnixNano(), ctime: ctime(sys),
	}
}
