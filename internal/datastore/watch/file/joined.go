package file

import (
	"cmp"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// joined merges the objects of all files. If several files define an object, the first file by compareNames wins.
type joined struct {
	files      map[string]*file          // shared with folder
	holders    map[model.Object][]string // sorted names of the files that define each object
	duplicates map[model.Object]bool     // objects defined in more than one file
	faulty     map[string]bool           // names of files with problems
	// shown holds the input of watch.Build: objects of the kinds in a snapshot, and objects of any kind with problems.
	shown   map[model.Object]watch.Sourced
	changed map[model.Object]bool // see takeChanged
	stale   bool                  // the result of input has changed since its last call
}

func newJoined(files map[string]*file) *joined {
	return &joined{
		files: files, holders: map[model.Object][]string{}, duplicates: map[model.Object]bool{}, faulty: map[string]bool{},
		shown: map[model.Object]watch.Sourced{}, changed: map[model.Object]bool{},
	}
}

// take applies and clears f.changes. f must already be in j.files. before is its previous state, or nil for a new file.
func (j *joined) take(f, before *file) {
	if before == nil {
		before = &file{}
	}
	if !slices.Equal(f.problems, before.problems) {
		j.stale = true
	}
	if len(f.problems) > 0 {
		j.faulty[f.name] = true
	} else {
		delete(j.faulty, f.name)
	}
	for _, k := range f.changes {
		j.hold(k, f)
		j.choose(k)
	}
	j.holders, j.shown = shrunk(j.holders, len(f.changes)), shrunk(j.shown, len(f.changes))
	f.changes = nil
}

// shrunk returns a compact copy of m if changes exceeds its size and largeCount, and otherwise m. Go maps do not
// release memory when entries are deleted.
func shrunk[V any](m map[model.Object]V, changes int) map[model.Object]V {
	if changes <= max(len(m), largeCount) {
		return m
	}
	out := make(map[model.Object]V, len(m)) // maps.Clone would keep the capacity
	maps.Copy(out, m)
	return out
}

// hold updates holders and duplicates for the object k and the file f.
func (j *joined) hold(k model.Object, f *file) {
	names := j.holders[k]
	i, was := slices.BinarySearchFunc(names, f.name, compareNames)
	switch _, is := f.held[k]; {
	case is && !was:
		names = slices.Insert(names, i, f.name)
	case was && !is:
		names = slices.Delete(names, i, i+1)
	}
	if len(names) == 0 {
		delete(j.holders, k)
	} else {
		j.holders[k] = names
	}
	if len(names) > 1 {
		j.duplicates[k], j.stale = true, true
	} else if j.duplicates[k] {
		delete(j.duplicates, k)
		j.stale = true
	}
}

// effective returns the winning version of an object, or false if no file defines it.
func (j *joined) effective(k model.Object) (watch.Sourced, bool) {
	names := j.holders[k]
	if len(names) == 0 {
		return watch.Sourced{}, false
	}
	h := j.files[names[0]].held[k]
	return watch.Sourced{Object: h.object, Source: h.source}, true
}

// choose marks an object as changed and updates shown with its winning version.
func (j *joined) choose(k model.Object) {
	j.changed[k] = true
	was, before := j.shown[k]
	o, ok := j.effective(k)
	if ok = ok && (watch.InSnapshot(k.Kind) || len(o.Problems) > 0); ok {
		j.shown[k] = o
	} else {
		delete(j.shown, k)
	}
	j.stale = j.stale || before != ok || was != o && ok
}

// takeChanged returns the objects that may have changed since its last call.
func (j *joined) takeChanged() map[model.Object]bool {
	changed := j.changed
	j.changed = map[model.Object]bool{} // clear would keep the memory
	return changed
}

// input returns the objects and problems for watch.Build, and resets stale. The objects have no order.
func (j *joined) input() watch.Input {
	j.stale = false
	in := watch.Input{Objects: slices.AppendSeq(make([]watch.Sourced, 0, len(j.shown)), maps.Values(j.shown))}
	for _, name := range slices.SortedFunc(maps.Keys(j.faulty), compareNames) {
		in.Problems = append(in.Problems, j.files[name].problems...)
	}
	for k := range j.duplicates {
		var first *held
		for _, name := range j.holders[k] {
			h := j.files[name].held[k]
			if first == nil {
				first = &h
			} else if first.live && h.live { // otherwise the object is being moved between files
				in.Problems = append(in.Problems, model.Problem{
					Object: k, Source: h.source,
					Message: "is not applied, because it is defined in " + first.source + " too; remove one of them",
				})
			}
		}
	}
	truncateTexts(in.Problems)
	return in
}

// all returns the winning version of every object, sorted.
func (j *joined) all() []watch.Sourced {
	all := make(map[model.Object]watch.Sourced, len(j.holders))
	for k := range j.holders {
		all[k], _ = j.effective(k)
	}
	return slices.SortedFunc(maps.Values(all), func(a, b watch.Sourced) int { return compareKey(a.Key, b.Key) })
}

func compareKey(a, b model.Object) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}
