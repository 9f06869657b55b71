package file

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// isManifest reports whether a file with this name is read. Dot files are skipped, because editors and atomic writers
// use them as temporary files.
func isManifest(base string) bool {
	switch strings.ToLower(filepath.Ext(base)) {
	case ".yaml", ".yml", ".json":
		return !strings.HasPrefix(base, ".")
	}
	return false
}

// compareNames orders the files that define the same object; the first one wins. Names ending in .yaml or .yml come
// first, because other files are often generated from them.
func compareNames(a, b string) int {
	others := func(name string) int {
		if strings.HasSuffix(name, ".yaml") || strings.HasSuffix(name, ".yml") {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(others(a), others(b)), cmp.Compare(a, b))
}

// ignoredSuffixes mark backups, disabled manifests and other files that are skipped without a warning.
var ignoredSuffixes = []string{"~", ".bak", ".backup", ".old", ".orig", ".save", ".swp", ".tmp", ".part", ".disabled", ".off", ".sample", ".example",
	".dist", ".rpmsave", ".rpmnew", ".rpmorig", ".dpkg-old", ".dpkg-new", ".dpkg-dist", ".ucf-dist", ".md", ".sh"}

// packedManifest matches the name of a compressed or encrypted manifest.
var packedManifest = regexp.MustCompile(`(?i)\.(ya?ml|json)\.(gz|bz2|xz|zst|zip|7z|gpg|asc|age|enc|vault)$`)

// skipReason returns a warning for a directory entry that seems to contain manifests but is not read. It returns "" for
// all other entries.
func skipReason(path string, e fs.DirEntry) string {
	name := e.Name()
	if strings.HasPrefix(name, ".") || slices.ContainsFunc(ignoredSuffixes, func(end string) bool { return strings.HasSuffix(strings.ToLower(name), end) }) {
		return ""
	}
	switch {
	case e.IsDir():
		if n := manifestsBelow(path); n > 0 {
			return fmt.Sprintf("is not read: it is a subdirectory, with %d manifests; move them to the parent directory", n)
		}
	case e.Type().IsRegular() && packedManifest.MatchString(name):
		return "is not read, because it is compressed or encrypted; unpack or decrypt it"
	case e.Type().IsRegular() && !isManifest(name) && looksLikeManifest(path):
		return "is not read, because its name does not end in .yaml, .yml or .json; rename it"
	}
	return ""
}

// looksLikeManifest reports whether the first 4 KiB of a file contain "apiVersion" and "kind".
func looksLikeManifest(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	begin := make([]byte, 4096)
	n, err := io.ReadFull(f, begin)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return false
	}
	s, err := text(begin[:n])
	return err == nil && strings.Contains(s, "apiVersion") && strings.Contains(s, "kind")
}

// maxEntries limits the number of entries that manifestsBelow visits.
const maxEntries = 1000

// manifestsBelow counts the manifests in a directory tree.
func manifestsBelow(path string) (count int) {
	seen := 0
	_ = filepath.WalkDir(path, func(_ string, e fs.DirEntry, err error) error {
		if seen++; seen > maxEntries {
			return fs.SkipAll
		}
		if err == nil && e.Type().IsRegular() && isManifest(e.Name()) {
			count++
		}
		return nil // skip unreadable directories
	})
	return count
}

// notRead returns a problem for each entry that has a skipReason. prefix is prepended to the reported file names.
func notRead(dir, prefix string, entries []fs.DirEntry) (out []model.Problem) {
	for _, e := range entries {
		if why := skipReason(filepath.Join(dir, e.Name()), e); why != "" {
			name := prefix + e.Name()
			out = append(out, model.Problem{Object: model.Object{Kind: model.KindFile, Name: name}, Source: name, Message: why})
		}
	}
	return out
}
