package file

import (
	"cmp"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/watch"
)

// joined is what all files say together. Of an object in two files, the one in the first file by
// compareNames is in force.
type joined struct {
	files   map[string]*file          // the folder's
	holders map[model.Object][]string // names of the files that hold an object, sorted
	several map[model.Object]bool     // objects with more than one holder
	faulty  map[string]bool           // names of files with problems
	// shown are the objects that a snapshot is made of: those of its kinds, and those with
	// problems, which it lists.
	shown   map[model.Object]watch.Sourced
	changed map[model.Object]bool // see takeChanged
	stale   bool                  // input answers otherwise than when it was last called
}

func newJoined(files map[string]*file) *joined {
	return &joined{
		files: files, holders: map[model.Object][]string{}, several: map[model.Object]bool{}, faulty: map[string]bool{},
		shown: map[model.Object]watch.Sourced{}, changed: map[model.Object]bool{},
	}
}

// take learns what has changed in a file, which is among files already; before is nil for a new one.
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

// shrunk is m after so many changes. A map keeps the memory of the most that it held, and so is made again when more
// has changed than is left.
func shrunk[V any](m map[model.Object]V, changes int) map[model.Object]V {
	if changes <= max(len(m), largeCount) {
		return m
	}
	out := make(map[model.Object]V, len(m)) // maps.Clone copies the empty room, too
	maps.Copy(out, m)
	return out
}

// hold notes whether f holds an object.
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
		j.several[k], j.stale = true, true
	} else if j.several[k] {
		delete(j.several, k)
		j.stale = true
	}
}

// inForce is the version of an object that counts; false: no file holds one.
func (j *joined) inForce(k model.Object) (watch.Sourced, bool) {
	names := j.holders[k]
	if len(names) == 0 {
		return watch.Sourced{}, false
	}
	h := j.files[names[0]].held[k]
	return watch.Sourced{Object: h.object, Source: h.source}, true
}

// choose notes which version of an object is in force.
func (j *joined) choose(k model.Object) {
	j.changed[k] = true
	was, before := j.shown[k]
	o, ok := j.inForce(k)
	if ok = ok && (watch.InSnapshot(k.Kind) || len(o.Problems) > 0); ok {
		j.shown[k] = o
	} else {
		delete(j.shown, k)
	}
	j.stale = j.stale || before != ok || was != o && ok
}

// takeChanged returns the objects of which another version may be in force than when it was last called.
func (j *joined) takeChanged() map[model.Object]bool {
	changed := j.changed
	j.changed = map[model.Object]bool{} // a map does not shrink
	return changed
}

// input is what a snapshot is made of.
func (j *joined) input() watch.Input {
	j.stale = false
	in := watch.Input{Objects: sorted(j.shown)}
	for _, name := range slices.SortedFunc(maps.Keys(j.faulty), compareNames) {
		in.Problems = append(in.Problems, j.files[name].problems...)
	}
	for k := range j.several {
		var first *held
		for _, name := range j.holders[k] {
			h := j.files[name].held[k]
			if first == nil {
				first = &h
			} else if first.live && h.live { // otherwise it is only moving
				in.Problems = append(in.Problems, model.Problem{
					Object: k, Source: h.source,
					Message: "is not in force, because it stands in " + first.source + " too; remove one of them",
				})
			}
		}
	}
	truncateTexts(in.Problems)
	return in
}

// all are the objects in force.
func (j *joined) all() []watch.Sourced {
	all := make(map[model.Object]watch.Sourced, len(j.holders))
	for k := range j.holders {
		all[k], _ = j.inForce(k)
	}
	return sorted(all)
}

func sorted(objects map[model.Object]watch.Sourced) []watch.Sourced {
	return slices.SortedFunc(maps.Values(objects), func(a, b watch.Sourced) int { return compareKey(a.Key, b.Key) })
}

func compareKey(a, b model.Object) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}
