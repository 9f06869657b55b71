package file

import (
	"fmt"
	"strings"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/watch"
)

// file is what is known and believed of one file of the folder. It is immutable, but for changes:
// whatever is seen of it makes its next state, which may take place in any goroutine.
type file struct {
	opt   watch.Options
	name  string
	state state
	data  string
	print fingerprint
	err   error     // why it cannot be read, if that is to be reported
	since time.Time // when this was first seen
	due   time.Time // when time alone will change what is believed; zero: never

	raw      []rawDocument
	open     bool                 // the last of raw is not closed by a mark
	parsed   map[string]*document // by text: those of data and of what is held
	held     map[model.Object]held
	problems []model.Problem
	// changes are the objects that the state before held otherwise; nil when the folder has taken them.
	changes []model.Object
}

type state uint8

const (
	present state = iota
	absent        // the file is gone
	unknown       // it cannot be read, or its folder cannot: it keeps what it holds
)

// held is an object in force because of a file.
type held struct {
	object *watch.Object
	source string
	text   string // the document it came from
	live   bool   // the file as it is now has a version of it, valid or not
}

// same reports whether two say the same to the outside.
func (h held) same(o held) bool {
	return h.object == o.object && h.source == o.source && h.live == o.live
}

// observed is the next state of a file that holds data. age is for how long it is known to have been so.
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

// missed is the next state of a file that is gone.
func (f *file) missed(now time.Time) *file {
	if f.state == absent {
		return f
	}
	next := &file{opt: f.opt, name: f.name, state: absent, since: now}
	return next.decide(f, now, false)
}

// unread is the next state of a file of which nothing is known; err, if not nil, is reported.
func (f *file) unread(err error, now time.Time) *file {
	if f.state == unknown && fmt.Sprint(f.err) == fmt.Sprint(err) {
		return f
	}
	next := &file{opt: f.opt, name: f.name, state: unknown, err: err, since: now}
	return next.decide(f, now, false)
}

// settled is the next state of a file that is as it was. moving holds back removals (folder.moving, awaitsWriter).
func (f *file) settled(now time.Time, moving bool) *file {
	if f.due.IsZero() || f.due.After(now) {
		return f
	}
	next := *f
	return next.decide(f, now, moving)
}

// decide sets what is believed of f, which is new and follows before.
func (f *file) decide(before *file, now time.Time, moving bool) *file {
	b := belief{file: f, before: before, now: now, quiet: now.Sub(f.since), moving: moving, next: make(map[model.Object]held, len(before.held))}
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

// belief is one decision about one file.
type belief struct {
	file   *file
	before *file // its state before: what it held
	now    time.Time
	quiet  time.Duration // for how long the file has been as it is
	moving bool

	next     map[model.Object]held
	parsed   map[string]*document
	problems []model.Problem
	due      time.Time
	unclear  bool            // the file may say more than was understood
	mistyped map[string]bool // names of objects whose kind is perhaps a slip of the pen
}

func (b *belief) decide() {
	f := b.file
	b.parsed = make(map[string]*document, len(f.raw))
	if f.state == unknown {
		if f.err != nil {
			b.note(model.Object{}, f.name, model.Problem{Message: fmt.Sprintf("cannot be read: %v; what it held stays in force", f.err)})
		}
		for k, h := range b.before.held {
			b.next[k] = h
		}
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
			continue // gone
		}
		h.live = false
		b.next[k] = h
	}
}

// wait asks for another decision when the file has been as it is for that long.
func (b *belief) wait(quiet time.Duration) {
	if at := b.file.since.Add(quiet); b.due.IsZero() || at.Before(b.due) {
		b.due = at
	}
}

// tailWait is how long document i must stand before it is believed: 0 except for a last
// document, of which more may be to come, that was not there before.
func (b *belief) tailWait(i int) time.Duration {
	f := b.file
	if i != len(f.raw)-1 || !f.open {
		return 0
	}
	text := f.raw[i].text
	if _, known := b.before.parsed[text]; known {
		return 0
	}
	wait := tailTime
	if strings.HasPrefix(f.name, blockFolder) {
		wait = 0
	}
	if !strings.HasSuffix(f.data, "\n") && !strings.HasSuffix(text, "}") || wait > 0 && len(f.data) > largeFile { // which takes longer to write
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

// document takes in what document i says.
func (b *belief) document(i int, raw rawDocument) {
	f := b.file
	doc := b.before.parsed[raw.text]
	inBlocks := strings.HasPrefix(f.name, blockFolder)
	if doc == nil || doc.broken { // broken: its messages say lines, which may have moved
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

func (b *belief) version(v version, source, text string, inBlocks bool) {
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
		b.note(v.key, source, model.Problem{Message: "stands in this file already; remove one of them"})
		return
	case inBlocks != (v.key.Kind == v3.KindIPAMBlock):
		msg := "belongs in the folder " + strings.TrimSuffix(blockFolder, "/") + ", where IPAM keeps its blocks"
		if inBlocks {
			msg = "does not belong in " + strings.TrimSuffix(blockFolder, "/") + ", which is IPAM's own; move it to the manifests"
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

// note keeps a problem. What has no name is the file's.
func (b *belief) note(key model.Object, source string, p model.Problem) {
	p.Object, p.Source = key, source
	if p.Object.Kind == "" || p.Object.Name == "" {
		p.Object = model.Object{Kind: model.KindFile, Name: b.file.name}
	}
	b.problems = append(b.problems, p)
}
