package file

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/calico/meaning"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// Result holds the accepted objects and the problems that Check found.
type Result struct {
	Accepted []watch.Sourced // sorted by kind, namespace and name
	Problems []model.Problem // truncated in length and number
	// Content has the objects of Accepted as they were read, except Secrets (I7).
	Content   map[model.Object]map[string]any
	Converted []Converted
	// Changed are the fields of Accepted that earlier releases enforced differently. They are no faults.
	Changed []model.Problem
	// Skipped counts the objects and files that CheckRepository has skipped, by kind.
	Skipped KindCounts
}

// KindCounts has a number of objects for each kind.
type KindCounts map[string]int

// String returns the counts as "ConfigMap (2), Service (1)".
func (c KindCounts) String() string {
	var counts []string
	for _, kind := range slices.Sorted(maps.Keys(c)) {
		counts = append(counts, fmt.Sprintf("%s (%d)", kind, c[kind]))
	}
	return strings.Join(counts, ", ")
}

// Check reads files and directories as one datastore. It returns the objects that would be applied on the node
// opt.Node, or on any node if that is empty. Unlike a Source, it rejects objects that exceed a limit of their CRD or
// have an ambiguous number, and it converts Installations and MetalLB's objects.
func Check(paths []string, opt watch.Options) (Result, error) {
	c := newChecker(opt)
	for _, path := range paths {
		if err := c.readDatastore(filepath.Clean(path)); err != nil {
			return Result{}, err
		}
	}
	return c.result(), nil
}

// checker collects the files of one check.
type checker struct {
	*folder
	unread []model.Problem // of files that have no objects
}

func newChecker(opt watch.Options) *checker {
	opt.KeepContent = true
	return &checker{folder: newFolder(opt)}
}

func (c *checker) readFile(path string) {
	data, _, err := readFile(path)
	if err != nil {
		c.unreadable(path, err, time.Now())
		return
	}
	c.add(path, data)
}

func (c *checker) add(name, data string) {
	if blank(data) {
		c.unread = append(c.unread, model.Problem{
			Object: model.Object{Kind: model.KindFile, Name: name}, Source: name, Message: "is empty; if it should not be, save it again", Ignored: true,
		})
	}
	c.observe(name, data, fingerprint{}, time.Now(), settleTime) // treat the file as completely written
}

// readDatastore reads a file, or a directory as an agent does.
func (c *checker) readDatastore(path string) error {
	if !isDir(path) {
		_, err := os.Stat(path)
		if err == nil {
			c.readFile(path)
		}
		return err
	}
	names, others, _, err := list(path)
	if err != nil {
		return err
	}
	others = withoutIPAM(others)
	if len(names) == 0 && len(others) == 0 {
		return fmt.Errorf("%s: %w", path, errEmpty)
	}
	c.unread = append(c.unread, notRead(path, path+"/", others)...)
	for _, name := range names {
		c.readFile(filepath.Join(path, name))
	}
	return nil
}

func (c *checker) result() Result {
	d, opt := c.folder, c.opt
	in := d.joined.input()
	reviewed := newReview(d)
	in.Problems = slices.Concat(in.Problems, reviewed.problems, c.unread)
	out := Result{Problems: watch.Build(in, opt).Problems, Content: map[model.Object]map[string]any{}, Converted: reviewed.converted}
	type version struct {
		object model.Object
		source string
	}
	refused := map[version]bool{}
	for _, p := range out.Problems {
		if !p.Ignored {
			refused[version{p.Object, p.Source}] = true
		}
	}
	for _, o := range d.joined.all() {
		if o.Valid() && !refused[version{o.Key, o.Source}] {
			out.Accepted = append(out.Accepted, o)
			if o.Key.Kind != watch.KindSecret {
				out.Content[o.Key] = reviewed.content[o.Object]
				out.Changed = append(out.Changed, changes(o, out.Content[o.Key], opt)...)
			}
		}
	}
	out.Problems = truncateList(out.Problems)
	truncateTexts(out.Problems)
	return out
}

// changes returns the result of meaning.Changes for an accepted object.
func changes(o watch.Sourced, content map[string]any, opt watch.Options) []model.Problem {
	if !watch.PolicyObject(o.Key.Kind) || o.Key.Kind == watch.KindNode {
		return nil
	}
	typed, err := Manifest{Key: o.Key, Content: content}.Typed(opt)
	if err != nil {
		return []model.Problem{{Object: o.Key, Source: o.Source, Message: "cannot be compared with earlier releases: " + err.Error()}}
	}
	out := meaning.Changes(typed)
	for i := range out {
		out[i].Source = o.Source
	}
	return out
}

// blank reports whether text has only comments, blank lines and document markers, as after a failed export.
func blank(text string) bool {
	for line := range yamlLines(text) {
		if line = strings.TrimSpace(line); line != "" && line != "---" && line[0] != '#' {
			return false
		}
	}
	return true
}

// errEmpty is the error for a directory without manifests.
var errEmpty = errors.New("contains no manifest; put this node's Node and an IPPool there, in files that end in .yaml, .yml or .json")

func withoutIPAM(entries []fs.DirEntry) []fs.DirEntry {
	out := make([]fs.DirEntry, 0, len(entries))
	for _, e := range entries {
		if e.Name() != ipamFolder {
			out = append(out, e)
		}
	}
	return out
}
