package egress

import (
	"cmp"
	"slices"
)

// ledger compares the desired objects with those in the kernel. The desired objects are the union of parts, such as one
// pod's. Replacing a part costs as much as it has objects (I8).
type ledger struct {
	parts map[any][]key
	want  map[key]wanted
	have  map[key]object // nil until the kernel was read
	dirty map[key]bool   // want and have may differ
	// inherited are the keys of the previous agent's objects. They stay until the input is complete (I3, I4).
	inherited map[key]bool
}

// wanted is an object with the number of times that parts contain it.
type wanted struct {
	object
	count int
}

func newLedger() *ledger {
	return &ledger{parts: map[any][]key{}, want: map[key]wanted{}, dirty: map[key]bool{}, inherited: map[key]bool{}}
}

// set replaces the objects of a part. part must be comparable.
func (l *ledger) set(part any, objects []object) {
	for _, k := range l.parts[part] {
		if w := l.want[k]; w.count > 1 {
			l.want[k] = wanted{w.object, w.count - 1}
		} else {
			delete(l.want, k)
			l.dirty[k] = true
		}
	}
	delete(l.parts, part)
	for _, o := range objects {
		k := o.key()
		l.want[k], l.dirty[k] = wanted{o, l.want[k].count + 1}, true
		l.parts[part] = append(l.parts[part], k)
	}
}

// observe records all objects of the kernel. Those of the first call are inherited.
func (l *ledger) observe(objects []object) {
	first := l.have == nil
	l.have = make(map[key]object, len(objects))
	for _, o := range objects {
		k := o.key()
		l.have[k], l.dirty[k] = o, true
		if first {
			l.inherited[k] = true
		}
	}
	for k := range l.want {
		l.dirty[k] = true
	}
}

// disinherit permits the removal of the previous agent's objects.
func (l *ledger) disinherit() {
	for k := range l.inherited {
		l.dirty[k] = true
	}
	l.inherited = nil
}

// keeps reports whether the kernel has an object of the previous agent that must stay.
func (l *ledger) keeps(k key) bool { return l.inherited[k] && l.have[k] != nil }

// needs reports whether an object is desired or must stay.
func (l *ledger) needs(k key) bool { return l.want[k].count > 0 || l.keeps(k) }

// change turns old into next. One of them may be nil.
type change struct{ old, next object }

func (c change) key() key { return cmp.Or(c.next, c.old).key() }

// changes returns what must be written, in the order of the kinds. A change is returned again until it is recorded.
func (l *ledger) changes() (out []change) {
	pending := map[key]bool{} // a new map, because iterating over an emptied one costs its former size
	for k := range l.dirty {
		c := change{l.have[k], l.want[k].object}
		if c.next != nil && !satisfies(c.old, c.next) || c.next == nil && c.old != nil && !l.inherited[k] {
			out, pending[k] = append(out, c), true
		}
	}
	l.dirty = pending
	slices.SortFunc(out, func(a, b change) int { return cmp.Compare(a.key().kind, b.key().kind) })
	return out
}

// record notes a change that is in the kernel.
func (l *ledger) record(c change) {
	if c.next == nil {
		delete(l.have, c.key())
	} else {
		l.have[c.key()] = c.next
	}
}
