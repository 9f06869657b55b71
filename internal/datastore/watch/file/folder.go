package file

import (
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// How long a file must stand unchanged before what it no longer says is believed.
const (
	// settleTime is for what would remove an object, and for a last document that
	// looks cut off.
	settleTime = 500 * time.Millisecond
	// tailTime is for the last document of a file otherwise: its writer may be between
	// two lines of it. A file that a rename has replaced is exempt, as are all in blockFolder.
	tailTime = 100 * time.Millisecond
)

// blockFolder is where IPAM keeps its blocks, one to a file named <block>.yaml.
const blockFolder = ipamFolder + "/blocks/"

// ipamFolder is IPAM's own.
const ipamFolder = "ipam"

// folder is what a manifest folder says, as far as it can be believed. It reads no file and
// no clock: it is told what was seen and when.
//
// Invariant: an object once valid stays in force until a valid newer version of it takes
// its place, or until its file has stood for settleTime and is well-formed without it.
//
// A change of one file costs what that file holds, and not what the others do (I8).
type folder struct {
	opt     watch.Options
	files   map[string]*file // by slash-separated name relative to the folder
	pending map[string]*file // those with a due time
	joined  *joined
	edited  map[string]bool // names of files whose objects changed since saveLastValid
	// moving: a file is being read to which an object may have moved from another one, so that
	// none is removed.
	moving bool
}

func newFolder(opt watch.Options) *folder {
	files := map[string]*file{}
	return &folder{opt: opt, files: files, pending: map[string]*file{}, joined: newJoined(files), edited: map[string]bool{}}
}

func (d *folder) file(name string) *file {
	if f := d.files[name]; f != nil {
		return f
	}
	return &file{opt: d.opt, name: name, state: unknown}
}

// observe notes what a file holds. age is for how long it is known to have been so.
func (d *folder) observe(name, data string, print fingerprint, now time.Time, age time.Duration) {
	d.put(d.file(name).observed(data, print, now, age))
}

// missing notes that a file is gone.
func (d *folder) missing(name string, now time.Time) {
	if f, ok := d.files[name]; ok {
		d.put(f.missed(now))
	}
}

// unreadable notes that nothing is known of a file now; err, if not nil, is reported.
func (d *folder) unreadable(name string, err error, now time.Time) {
	d.put(d.file(name).unread(err, now))
}

// settle lets time pass. The caller has just looked at all files that waiting names.
func (d *folder) settle(now time.Time) {
	for _, name := range d.waiting(now) {
		d.put(d.files[name].settled(now, d.moving))
	}
}

// waiting names the files that are due.
func (d *folder) waiting(now time.Time) []string {
	var out []string
	for name, f := range d.pending {
		if !f.due.After(now) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// next is when settle has something to do, or the zero time.
func (d *folder) next() time.Time {
	var next time.Time
	for _, f := range d.pending {
		if next.IsZero() || f.due.Before(next) {
			next = f.due
		}
	}
	return next
}

// put takes the next state of a file, which was made of the one that is known.
func (d *folder) put(f *file) {
	if before := d.files[f.name]; before != f {
		d.files[f.name] = f
		if len(f.changes) > 0 {
			d.edited[f.name] = true
		}
		d.joined.take(f, before)
	}
	if f.due.IsZero() {
		delete(d.pending, f.name)
	} else {
		d.pending[f.name] = f
	}
	if f.state != present && f.err == nil && len(f.held) == 0 {
		delete(d.files, f.name)
	}
}

// holds reports whether any file under prefix, and not deeper, keeps an object in force.
func (d *folder) holds(prefix string) bool {
	for name, f := range d.files {
		if inFolder(name, prefix) && len(f.held) > 0 {
			return true
		}
	}
	return false
}

// inFolder reports whether the file name is in the folder that prefix names ("" or
// blockFolder).
func inFolder(name, prefix string) bool {
	rest, ok := strings.CutPrefix(name, prefix)
	return ok && !strings.Contains(rest, "/")
}
