package file

import (
	"errors"
	"fmt"
	"io/fs"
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
}

// Check reads files and directories as one datastore. It returns the objects that would be applied on the node
// opt.Node, or on any node if that is empty. Unlike a Source, it rejects objects that exceed a limit of their CRD or
// have an ambiguous number, and it converts Installations and MetalLB's objects.
func Check(paths []string, opt watch.Options) (Result, error) {
	opt.KeepContent = true
	d := newFolder(opt)
	now := time.Now()
	var left []model.Problem
	read := func(path string) {
		data, sum, err := readFile(path)
		if err != nil {
			d.unreadable(path, err, now)
			return
		}
		if blank(data) {
			left = append(left, model.Problem{
				Object: model.Object{Kind: model.KindFile, Name: path}, Source: path, Message: "is empty; if it should not be, save it again", Ignored: true,
			})
		}
		d.observe(path, data, sum, now, settleTime) // treat the file as completely written
	}
	for _, path := range paths {
		path = filepath.Clean(path)
		if !isDir(path) {
			if _, err := os.Stat(path); err != nil {
				return Result{}, err
			}
			read(path)
			continue
		}
		names, others, _, err := list(path)
		if err != nil {
			return Result{}, err
		}
		others = withoutIPAM(others)
		if len(names) == 0 && len(others) == 0 {
			return Result{}, fmt.Errorf("%s: %w", path, errEmpty)
		}
		left = append(left, notRead(path, path+"/", others)...)
		for _, name := range names {
			read(filepath.Join(path, name))
		}
	}
	in := d.joined.input()
	reviewed := newReview(d)
	in.Problems = slices.Concat(in.Problems, reviewed.problems, left)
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
	return out, nil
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
