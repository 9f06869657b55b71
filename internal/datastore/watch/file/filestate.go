package file

import (
	"fmt"
	"maps"
	"strings"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// file is the state of one manifest file: its content and the objects accepted from it. It is immutable except for the
// field changes. Each observation returns a new value, which any goroutine may compute.
type file struct {
	opt   watch.Options
	name  string
	state state
	data  string
	print fingerprint
	err   error     // the read error to report, if any
	since time.Time // when this content or state was first observed
	due   time.Time // when the file must be evaluated again even if unchanged; zero means never

	raw      []rawDocument
	open     bool                 // the last document has no end marker and may be incomplete
	parsed   map[string]*document // cache of parsed documents, by their text
	held     map[model.Object]held
	problems []model.Problem
	// changes lists the objects that differ from the previous state. joined.take consumes and clears it.
	changes []model.Object
}

type state uint8

const (
	present state = iota
	absent        // the file was deleted
	unknown       // the file or its directory is unreadable; its objects are kept
)

// held is the last valid version of an object from a file.
type held struct {
	object *watch.Object
	source string
	text   string // its source document
	live   bool   // the current content still defines the object, validly or not
}

// same reports whether h and o are equal except for their text.
func (h held) same(o held) bool {
	return h.object == o.object && h.source == o.source && h.live == o.live
}

// observed returns the state of the file after data was read from it. age is how long the file is known to be
// unchanged.
func (f *file) observed(data string, sum fingerprint, now time.Time, age time.Duration) *file {
	if f.state == present && f.print == sum && f.data == data {
		return f
	}
	next := &file{opt: f.opt, name: f.name, state: present, since: now.Add(-age), print: sum, data: data, raw: f.raw, open: f.open}
	if f.data != data || f.raw == nil {
		next.raw, next.open = split(data)
	}
	return next.decide(f, now, false)
}

// missed returns the state of the file after its deletion.
func (f *file) missed(now time.Time) *file {
	if f.state == absent {
		return f
	}
	next := &file{opt: f.opt, name: f.name, state: absent, since: now}
	return next.decide(f, now, false)
}

// unread returns the state of the file after a failed read. err is reported as a problem unless it is nil.
func (f *file) unread(err error, now time.Time) *file {
	if f.state == unknown && fmt.Sprint(f.err) == fmt.Sprint(err) {
		return f
	}
	next := &file{opt: f.opt, name: f.name, state: unknown, err: err, since: now}
	return next.decide(f, now, false)
}

// settled evaluates an unchanged file again if f.due has passed. moving delays removals (folder.moving, awaitsWriter).
func (f *file) settled(now time.Time, moving bool) *file {
	if f.due.IsZero() || f.due.After(now) {
		return f
	}
	next := *f
	return next.decide(f, now, moving)
}

// decide computes the objects, problems and changes of the new state f from the previous state, and returns f.
func (f *file) decide(before *file, now time.Time, moving bool) *file {
	b := evaluation{file: f, before: before, now: now, quiet: now.Sub(f.since), moving: moving, next: make(map[model.Object]held, len(before.held))}
	b.decide()
	f.held, f.problems, f.parsed, f.due = b.next, b.problems, b.parsed, b.due
	f.changes = nil
	for k, h := range f.held {
		if old, ok := before.held[k]; !ok || !h.same(old) {
			f.changes = append(f.changes, k)
		}
	}
	for k := range before.held {
		if _, ok := f.held[k]; !ok {
			f.changes = append(f.changes, k)
		}
	}
	return f
}

// evaluation computes which objects a file holds after one observation.
type evaluation struct {
	file   *file
	before *file // the previous state
	now    time.Time
	quiet  time.Duration // time since the file last changed
	moving bool

	next     map[model.Object]held
	parsed   map[string]*document
	problems []model.Problem
	due      time.Time
	unclear  bool            // part of the file is unparsable or incomplete, so nothing is removed
	mistyped map[string]bool // names of objects whose kind is probably misspelled
}

func (b *evaluation) decide() {
	f := b.file
	b.parsed = make(map[string]*document, len(f.raw))
	if f.state == unknown {
		if f.err != nil {
			b.note(model.Object{}, f.name, model.Problem{Message: fmt.Sprintf("cannot be read: %v; its objects stay applied", f.err)})
		}
		maps.Copy(b.next, b.before.held)
		return
	}
	for i, raw := range f.raw {
		if wait := b.tailWait(i); wait > b.quiet {
			b.wait(wait)
			b.unclear = true
			break
		}
		b.document(i, raw)
	}
	for k, h := range b.before.held {
		if _, ok := b.next[k]; ok {
			continue
		}
		switch {
		case b.quiet < settleTime:
			b.wait(settleTime)
		case b.moving:
			b.wait(b.quiet + settleTime)
		case !b.unclear && !b.mistyped[k.Name]:
			continue // remove the object
		}
		h.live = false
		b.next[k] = h
	}
}

// wait schedules another evaluation for the time at which the file has been unchanged for quiet.
func (b *evaluation) wait(quiet time.Duration) {
	if at := b.file.since.Add(quiet); b.due.IsZero() || at.Before(b.due) {
		b.due = at
	}
}

// tailWait returns how long the file must be unchanged before document i is applied. It is 0 except for a new last
// document without an end marker, which a writer may not have finished.
func (b *evaluation) tailWait(i int) time.Duration {
	f := b.file
	if i != len(f.raw)-1 || !f.open {
		return 0
	}
	text := f.raw[i].text
	if _, known := b.before.parsed[text]; known {
		return 0
	}
	wait := tailTime
	if strings.HasPrefix(f.name, ipamFolder+"/") {
		wait = 0
	}
	if !strings.HasSuffix(f.data, "\n") && !strings.HasSuffix(text, "}") || wait > 0 && len(f.data) > largeFile { // a large file takes longer to write
		wait = settleTime
	}
	for _, h := range b.before.held {
		switch {
		case h.text == text:
			return 0
		case wait > 0 && strings.HasPrefix(h.text, text):
			wait = settleTime
		}
	}
	return wait
}

// document parses document i, unless it is cached, and records its objects and problems.
func (b *evaluation) document(i int, raw rawDocument) {
	f := b.file
	doc := b.before.parsed[raw.text]
	inBlocks := strings.HasPrefix(f.name, blockFolder)
	if doc == nil || doc.broken { // errors contain line numbers, which may have changed
		doc = parse(raw, b.file.opt, inBlocks)
	}
	b.parsed[raw.text] = doc
	source := fmt.Sprintf("%s document %d", f.name, i+1)
	b.unclear = b.unclear || doc.broken
	for _, p := range doc.problems {
		b.note(model.Object{}, source, p)
	}
	for _, v := range doc.versions {
		b.version(v, source+v.item, raw.text, inBlocks)
	}
}

func (b *evaluation) version(v version, source, text string, inBlocks bool) {
	old, wasHeld := b.before.held[v.key]
	_, twice := b.next[v.key]
	switch {
	case v.mistyped:
		if b.mistyped == nil {
			b.mistyped = map[string]bool{}
		}
		b.mistyped[v.key.Name] = true
	case v.foreign:
	case v.key.Kind == "" || v.key.Name == "":
	case twice:
		b.note(v.key, source, model.Problem{Message: "is already defined in this file; remove one of them"})
		return
	case strings.HasPrefix(b.file.name, keyFolder) != (v.key.Kind == watch.KindWireGuardKeys):
		b.note(v.key, source, model.Problem{Message: "is misplaced; the directory " + strings.TrimSuffix(keyFolder, "/") + " holds the agents' WireGuardKeys and nothing else"})
		return
	case strings.HasPrefix(b.file.name, portFolder) != (v.key.Kind == watch.KindEgressPorts):
		b.note(v.key, source, model.Problem{Message: "is misplaced; the directory " + strings.TrimSuffix(portFolder, "/") + " holds the agents' EgressPorts and nothing else"})
		return
	case inBlocks != (v.key.Kind == v3.KindIPAMBlock):
		msg := "belongs in the directory " + strings.TrimSuffix(blockFolder, "/") + ", where IPAM keeps its blocks"
		if inBlocks {
			msg = "does not belong in " + strings.TrimSuffix(blockFolder, "/") + ", which is reserved for IPAM; move it to the manifests"
		}
		b.note(v.key, source, model.Problem{Message: msg})
		return
	}
	var last *watch.Object
	if wasHeld && !v.foreign && v.key.Name != "" {
		last = old.object
	}
	object, problems := watch.Succeed(last, v.object, v.problems)
	switch {
	case v.valid():
		b.next[v.key] = held{object: object, source: source, text: text, live: true}
	case last != nil:
		old.live = true
		b.next[v.key] = old
	}
	for _, p := range problems {
		b.note(v.key, source, p)
	}
}

// note records a problem. A problem of an object without kind or name is attributed to the file.
func (b *evaluation) note(key model.Object, source string, p model.Problem) {
	p.Object, p.Source = key, source
	if p.Object.Kind == "" || p.Object.Name == "" {
		p.Object = model.Object{Kind: model.KindFile, Name: b.file.name}
	}
	b.problems = append(b.problems, p)
}
