package watch

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// PolicyMemory holds the latest version of each policy input, encoded as on disk, so that saving it needs no further
// encoding. It is not safe for concurrent use.
type PolicyMemory struct{ inputs map[model.Object][]byte }

// NewPolicyMemory returns an empty PolicyMemory.
func NewPolicyMemory() *PolicyMemory { return &PolicyMemory{map[model.Object][]byte{}} }

// Keep applies an update. It omits inputs that cannot be encoded, and returns the first such error.
func (m *PolicyMemory) Keep(u *PolicyUpdate) error {
	var first error
	for _, c := range u.changes {
		delete(m.inputs, c.key)
		if c.value == nil {
			continue
		}
		data, err := encodeInput(c.value)
		if err == nil {
			m.inputs[c.key] = data
		} else if first == nil {
			first = err
		}
	}
	return first
}

// Lines returns one line of JSON for each input, for ReadPolicyMemory. The caller must not modify them.
func (m *PolicyMemory) Lines() [][]byte {
	return slices.AppendSeq(make([][]byte, 0, len(m.inputs)), maps.Values(m.inputs))
}

// Len returns the number of inputs.
func (m *PolicyMemory) Len() int { return len(m.inputs) }

// Update returns an update that sets all inputs.
func (m *PolicyMemory) Update() (*PolicyUpdate, error) { return m.Replace(NewPolicyMemory()) }

// Replace returns an update that removes the inputs of was and sets those of m. It is a single update, because a pod
// must never be visible without the policies that select it.
func (m *PolicyMemory) Replace(was *PolicyMemory) (*PolicyUpdate, error) {
	changes := changeSet{}
	for key := range was.inputs {
		changes.remove(key)
	}
	for _, data := range m.inputs {
		t, err := decodeInput(data)
		if err != nil {
			return nil, err
		}
		changes.set(t)
	}
	return &PolicyUpdate{changes: changes.take()}, nil
}

// WithoutDefaults returns u without its HostPolicy if m has one. u comes from a source that has not synced yet, so its
// HostPolicy may hold only defaults, which must not replace the cached settings.
func (m *PolicyMemory) WithoutDefaults(u *PolicyUpdate) *PolicyUpdate {
	out := *u
	host := model.HostPolicy{}.Key()
	if _, known := m.inputs[host]; known {
		out.changes = slices.DeleteFunc(slices.Clone(u.changes), func(c policyChange) bool { return c.key == host })
	}
	return &out
}

// storedTypes maps the keys of policy.json to types. Each line of the file is a JSON object with one of these keys.
var storedTypes = map[string]reflect.Type{
	"tier": reflect.TypeFor[model.Tier](), "policy": reflect.TypeFor[model.Policy](), "namespace": reflect.TypeFor[model.Namespace](),
	"account": reflect.TypeFor[model.ServiceAccount](), "endpoint": reflect.TypeFor[model.PolicyEndpoint](), "set": reflect.TypeFor[model.NetworkSet](),
	"node": reflect.TypeFor[model.PolicyNode](), "service": reflect.TypeFor[model.ServiceEndpoints](), "host": reflect.TypeFor[model.HostPolicy](),
}

// storedKeys is the inverse of storedTypes.
var storedKeys = func() map[reflect.Type]string {
	out := map[reflect.Type]string{}
	for name, t := range storedTypes {
		out[t] = name
	}
	return out
}()

func encodeInput(t model.PolicyInput) ([]byte, error) {
	data, err := json.Marshal(t)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Key(), err)
	}
	return slices.Concat([]byte(`{"`+storedKeys[reflect.TypeOf(t)]+`":`), data, []byte("}")), nil
}

func decodeInput(data []byte) (model.PolicyInput, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(data, &fields); err != nil {
		return nil, err
	}
	for name, value := range fields {
		if of, known := storedTypes[name]; known {
			t := reflect.New(of)
			err := json.Unmarshal(value, t.Interface())
			return t.Elem().Interface().(model.PolicyInput), err
		}
	}
	return nil, fmt.Errorf("unknown type of policy input: %.80s", data)
}

// attachedOnly reports whether t is an endpoint without a Pod object, which earlier releases stored: an unknown pod, or
// an additional interface of a pod.
func attachedOnly(t model.PolicyInput) bool {
	ep, ok := t.(model.PolicyEndpoint)
	return ok && ep.ID.Kind == model.EndpointWorkload && (ep.Unknown || strings.Contains(ep.ID.Name, "/"))
}

// maxLine is the size limit of one encoded input in bytes. A network set can have 100,000 networks.
const maxLine = 16 << 20

// ReadPolicyMemory reads the output of Lines, with a newline after each line.
func ReadPolicyMemory(r io.Reader) (*PolicyMemory, error) {
	m := NewPolicyMemory()
	s := bufio.NewScanner(r)
	s.Buffer(nil, maxLine)
	for s.Scan() {
		t, err := decodeInput(s.Bytes())
		if err != nil {
			return nil, err
		}
		if !attachedOnly(t) {
			m.inputs[t.Key()] = bytes.Clone(s.Bytes())
		}
	}
	return m, s.Err()
}
