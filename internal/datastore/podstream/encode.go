package podstream

import (
	"encoding/binary"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
)

// A record is its type, an ID and the fields below. Numbers are varints, and a text has its length in front. Templates,
// nodes and pods have separate IDs. An ID is reused when nothing refers to it, which bounds the receiver's memory.
const (
	recordTemplate = iota + 1 // JSON text
	recordNode                // name
	recordPod                 // template ID, node ID, name suffix, UID, creation time minus that of the chunk's previous pod, status
	recordStatus              // status
	recordDelete
)

// A status is one byte and the addresses. Bit 0 is set for a terminating pod. Two bits for each address follow, which
// are an index of addressSizes.
var addressSizes = [...]int{0, 4, 16}

// chunkSize is the size in bytes at which a new chunk begins. One frame carries one chunk.
const chunkSize = 64 << 10

// records collects encoded records in chunks.
type records struct {
	chunks  [][]byte
	last    []byte
	created int64 // of the previous pod in last
}

func (r *records) begin(kind byte, id uint64) {
	if len(r.last) >= chunkSize {
		*r = records{chunks: append(r.chunks, r.last)}
	}
	r.last = binary.AppendUvarint(append(r.last, kind), id)
}

func (r *records) text(s string) {
	r.last = append(binary.AppendUvarint(r.last, uint64(len(s))), s...)
}

func (r *records) pod(p *sentPod) {
	r.begin(recordPod, p.id)
	r.last = binary.AppendUvarint(binary.AppendUvarint(r.last, p.template.id), p.node.id)
	r.text(p.nameSuffix)
	r.text(p.uid)
	r.last = binary.AppendVarint(r.last, p.created-r.created)
	r.created = p.created
	r.status(p.status)
}

func (r *records) status(s status) {
	flags := len(r.last)
	r.last = append(r.last, 0)
	if s.terminating {
		r.last[flags] = 1
	}
	for i, a := range s.addresses {
		if a.Is4() {
			r.last[flags] |= 1 << (1 + 2*i)
		} else if a.Is6() {
			r.last[flags] |= 2 << (1 + 2*i)
		}
		r.last = append(r.last, a.AsSlice()...)
	}
}

// take returns the chunks and empties r.
func (r *records) take() [][]byte {
	chunks := r.chunks
	if len(r.last) > 0 {
		chunks = append(chunks, r.last)
	}
	*r = records{}
	return chunks
}

// idPool allocates small numbers.
type idPool struct {
	next uint64
	free []uint64
}

func (p *idPool) get() (id uint64) {
	if n := len(p.free); n > 0 {
		id, p.free = p.free[n-1], p.free[:n-1]
		return id
	}
	p.next++
	return p.next - 1
}

func (p *idPool) put(id uint64) { p.free = append(p.free, id) }

// dictionary numbers the texts that pods share.
type dictionary struct {
	kind    byte // of the record that defines an entry
	entries map[string]*entry
	ids     idPool
}

type entry struct {
	id         uint64
	text       string
	references int
}

// acquire returns the entry of a text, and writes the definition of a new one.
func (d *dictionary) acquire(text string, out *records) *entry {
	e := d.entries[text]
	if e == nil {
		e = &entry{id: d.ids.get(), text: text}
		d.entries[text] = e
		out.begin(d.kind, e.id)
		out.text(text)
	}
	e.references++
	return e
}

func (d *dictionary) release(e *entry) {
	e.references--
	if e.references == 0 {
		delete(d.entries, e.text)
		d.ids.put(e.id)
	}
}

type sentPod struct {
	id             uint64
	template, node *entry
	identity
	status
}

func (p *sentPod) equalExceptStatus(other *sentPod) bool {
	return p.template == other.template && p.node == other.node && p.identity == other.identity
}

// encoder holds all pods, and encodes each change once for all receivers.
type encoder struct {
	pods             map[string]*sentPod // by Key
	ids              idPool
	templates, nodes dictionary
	changes          records
}

func newEncoder() *encoder {
	return &encoder{
		pods:      map[string]*sentPod{},
		templates: dictionary{kind: recordTemplate, entries: map[string]*entry{}},
		nodes:     dictionary{kind: recordNode, entries: map[string]*entry{}},
	}
}

// Key returns "NAMESPACE/NAME".
func Key(p *corev1.Pod) string { return p.Namespace + "/" + p.Name }

// set adds, updates or removes a pod. It writes no record if the transmitted fields are unchanged.
func (e *encoder) set(obj *corev1.Pod) {
	key := Key(obj)
	if !relevant(obj) {
		e.remove(key)
		return
	}
	p := podOf(obj)
	text, _ := json.Marshal(p.template) // strings and numbers cannot fail
	// The new entries are acquired before the old ones are released, so that an unchanged entry keeps its ID.
	now := &sentPod{identity: p.identity, status: p.status}
	now.template = e.templates.acquire(string(text), &e.changes)
	now.node = e.nodes.acquire(p.Node, &e.changes)
	old := e.pods[key]
	e.pods[key] = now
	if old == nil {
		now.id = e.ids.get()
	} else {
		now.id = old.id
		e.templates.release(old.template)
		e.nodes.release(old.node)
	}
	switch {
	case old == nil || !old.equalExceptStatus(now):
		e.changes.pod(now)
	case old.status != now.status:
		e.changes.begin(recordStatus, now.id)
		e.changes.status(now.status)
	}
}

func (e *encoder) remove(key string) {
	p := e.pods[key]
	if p == nil {
		return
	}
	delete(e.pods, key)
	e.templates.release(p.template)
	e.nodes.release(p.node)
	e.ids.put(p.id)
	e.changes.begin(recordDelete, p.id)
}

// snapshot returns the records that give a new receiver all pods.
func (e *encoder) snapshot() [][]byte {
	var out records
	for _, d := range []*dictionary{&e.templates, &e.nodes} {
		for _, entry := range d.entries {
			out.begin(d.kind, entry.id)
			out.text(entry.text)
		}
	}
	for _, p := range e.pods {
		out.pod(p)
	}
	return out.take()
}
