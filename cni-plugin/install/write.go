package install

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/causeway-net/causeway/internal/process/atomicfile"
)

// writeFile writes a file beside its place, makes it durable and moves it there. The name
// it has meanwhile begins with a dot and has no ending that a runtime looks for.
func writeFile(path string, content []byte, mode os.FileMode) error {
	return writeFileIf(path, content, mode, func() error { return nil })
}

// errChanged means that another program wrote a file since it was read.
var errChanged = errors.New("another program changed the file meanwhile")

// replaceFile is writeFile for a configuration that other installers also edit. It fails with errChanged unless the
// file still has the content old, or is still missing. The mode stays.
//
// The installers take no lock, so the comparison is the last step before the rename. RENAME_EXCHANGE would close the
// remaining gap, but it makes the Multus daemon exit if the file is its readinessindicatorfile.
func replaceFile(path string, old, content []byte) error {
	mode := os.FileMode(0o644)
	if st, err := os.Stat(path); err == nil {
		mode = st.Mode().Perm()
	}
	return writeFileIf(path, content, mode, func() error {
		if now, _ := os.ReadFile(path); !bytes.Equal(now, old) || (now == nil) != (old == nil) {
			return fmt.Errorf("%s: %w", path, errChanged)
		}
		return nil
	})
}

func writeFileIf(path string, content []byte, mode os.FileMode, precondition func() error) error {
	options := atomicfile.Options{Mode: &mode, Durable: true, TempName: "." + filepath.Base(path) + ".new-", Unique: true}
	next, err := atomicfile.Prepare(path, atomicfile.Bytes(content), options)
	if err != nil {
		return err
	}
	defer next.Discard()
	if err := precondition(); err != nil {
		return err
	}
	return next.Commit()
}
