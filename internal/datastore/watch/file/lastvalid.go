package file

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/process/atomicfile"
)

// The last valid version of a policy stays applied when its file is broken or unreadable. Config.LastValidDir makes
// that hold across a restart: it has one file for each manifest, with the policy documents that are applied.

// loadLastValid restores the objects that a manifest had under the previous agent. It is called before the first read.
func (s *Source) loadLastValid(name string) {
	if s.cfg.LastValidDir == "" || !inFolder(name, "") {
		return
	}
	if data, err := os.ReadFile(filepath.Join(s.cfg.LastValidDir, name)); err == nil {
		s.folder.observe(name, string(data), fingerprint{}, time.Now(), writerTime)
	}
}

// saveLastValid writes the copies of the manifests whose objects changed. It is called before the change is applied.
func (s *Source) saveLastValid() {
	edited := s.folder.edited
	s.folder.edited = map[string]bool{}
	if s.cfg.LastValidDir == "" {
		return
	}
	if !s.pruned && s.startup.done { // manifests that were deleted while no agent ran
		s.pruned = true
		entries, _ := os.ReadDir(s.cfg.LastValidDir)
		for _, e := range entries {
			if s.folder.files[e.Name()] == nil {
				edited[e.Name()] = true
			}
		}
	}
	for name := range edited {
		if !inFolder(name, "") {
			continue
		}
		if err := saveCopy(filepath.Join(s.cfg.LastValidDir, name), policyDocuments(s.folder.file(name))); err != nil {
			s.log.Warn("cannot save the last valid policies of a manifest", "file", name, "error", err)
		}
	}
}

// policyDocuments returns the source text of the policy objects that a file holds.
func policyDocuments(f *file) string {
	texts := map[string]bool{}
	for key, h := range f.held {
		if watch.PolicyObject(key.Kind) || watch.EgressObject(key.Kind) {
			texts[h.text] = true
		}
	}
	var out strings.Builder
	for _, text := range slices.Sorted(maps.Keys(texts)) {
		if !strings.Contains(text, "items") || !strings.Contains(text, "Secret") { // a List may contain one (I7)
			out.WriteString(text + "\n---\n")
		}
	}
	return out.String()
}

// saveCopy replaces a file atomically. It removes the file if the text is empty or cannot be written.
func saveCopy(path, text string) error {
	var err error
	if text != "" {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
		if err == nil {
			err = atomicfile.Write(path, []byte(text), atomicfile.Options{TempName: ".new"})
		}
		if err == nil {
			return nil
		}
	}
	if rerr := os.Remove(path); !errors.Is(rerr, fs.ErrNotExist) {
		return errors.Join(err, rerr)
	}
	return err
}
