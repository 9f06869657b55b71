package podstream

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
)

var errTruncated = errors.New("a record is truncated")

// Table holds the pods that one connection has received. It is not safe for concurrent use.
type Table struct {
	templates map[uint64]*template
	nodes     map[uint64]string
	pods      map[uint64]*Pod
	onNode    map[string][]uint64 // IDs of pods
}

// NewTable returns an empty Table.
func NewTable() *Table {
	return &Table{templates: map[uint64]*template{}, nodes: map[uint64]string{}, pods: map[uint64]*Pod{}, onNode: map[string][]uint64{}}
}

// Pods returns the pods in no particular order.
func (t *Table) Pods() iter.Seq[*Pod] { return maps.Values(t.pods) }

// On returns the pods of one node.
func (t *Table) On(node string) (pods []*Pod) {
	for _, id := range t.onNode[node] {
		pods = append(pods, t.pods[id])
	}
	return pods
}

// put stores a pod, or removes the ID if p is nil.
func (t *Table) put(id uint64, p *Pod) {
	if old := t.pods[id]; old != nil {
		delete(t.pods, id)
		t.onNode[old.Node] = slices.DeleteFunc(t.onNode[old.Node], func(other uint64) bool { return other == id })
		if len(t.onNode[old.Node]) == 0 {
			delete(t.onNode, old.Node)
		}
	}
	if p != nil {
		t.pods[id] = p
		t.onNode[p.Node] = append(t.onNode[p.Node], id)
	}
}

// Apply applies Frame.Records, and calls changed for each pod in them. After an error the Table is unusable.
func (t *Table) Apply(records []byte, changed func(p *Pod, deleted bool)) error {
	r := reader{data: records}
	for len(r.data) > 0 {
		kind, id := r.number(), r.number()
		p, err := t.read(&r, kind, id)
		if r.err != nil {
			err = r.err
		}
		switch {
		case err != nil:
			return fmt.Errorf("record of type %d with ID %d: %w", kind, id, err)
		case kind == recordDelete:
			t.put(id, nil)
			changed(p, true)
		case p != nil:
			t.put(id, p)
			changed(p, false)
		}
	}
	return nil
}

// read reads the fields of one record. It returns the record's pod, or nil for a definition.
func (t *Table) read(r *reader, kind, id uint64) (*Pod, error) {
	switch kind {
	case recordTemplate:
		t.templates[id] = &template{}
		return nil, json.Unmarshal(r.text(), t.templates[id])
	case recordNode:
		t.nodes[id] = string(r.text())
		return nil, nil
	case recordPod:
		// The order is that of records.pod.
		p := &Pod{}
		p.template = t.templates[r.number()]
		p.Node = t.nodes[r.number()]
		p.nameSuffix = string(r.text())
		p.uid = string(r.text())
		p.created = r.time()
		p.status = r.status()
		if p.template == nil || p.Node == "" {
			return nil, errors.New("its template or node is not defined")
		}
		return p, nil
	case recordStatus, recordDelete:
		if t.pods[id] == nil {
			return nil, errors.New("the pod is not defined")
		}
		p := *t.pods[id] // a copy, because callers keep the pods that they were given
		if kind == recordStatus {
			p.status = r.status()
		}
		return &p, nil
	}
	return nil, errors.New("the type is unknown")
}

// reader reads the fields of one chunk. After an error its methods return zero values.
type reader struct {
	data    []byte
	created int64 // of the previous pod
	err     error
}

func (r *reader) fail(err error) { r.data, r.err = nil, err }

func (r *reader) bytes(n uint64) (out []byte) {
	if n > uint64(len(r.data)) {
		r.fail(errTruncated)
		return nil
	}
	out, r.data = r.data[:n], r.data[n:]
	return out
}

// skipVarint takes the size that package binary returns.
func (r *reader) skipVarint(size int) {
	if size <= 0 {
		r.fail(errTruncated)
	} else {
		r.data = r.data[size:]
	}
}

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.data)
	r.skipVarint(size)
	return n
}

func (r *reader) time() int64 {
	delta, size := binary.Varint(r.data)
	r.skipVarint(size)
	r.created += delta
	return r.created
}

func (r *reader) text() []byte { return r.bytes(r.number()) }

func (r *reader) status() (s status) {
	flags := r.number()
	s.terminating = flags&1 != 0
	for i := range s.addresses {
		family := int(flags >> (1 + 2*i) & 3)
		if family >= len(addressSizes) {
			r.fail(errors.New("an address family is unknown"))
			break
		}
		s.addresses[i], _ = netip.AddrFromSlice(r.bytes(uint64(addressSizes[family])))
	}
	return s
}
