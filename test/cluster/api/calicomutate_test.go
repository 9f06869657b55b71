package api_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// candidate is an object that Calico may or may not accept.
type candidate struct {
	*unstructured.Unstructured
	id   string // a hash of the content; it is in the name, or in an annotation if the name is under test
	text []byte // JSON
}

func decodeYAML(t *testing.T, text string) any {
	t.Helper()
	var value any
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	return value
}

func encodeJSON(t *testing.T, value any) []byte {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// newCandidate adds the API version, the namespace and, if it is missing, the name to content.
func newCandidate(t *testing.T, content any) candidate {
	t.Helper()
	c := candidate{Unstructured: &unstructured.Unstructured{Object: content.(map[string]any)}}
	c.SetAPIVersion(v3.SchemeGroupVersion.String())
	c.id = fmt.Sprintf("%.6x", sha256.Sum256(encodeJSON(t, content)))
	switch {
	case c.GetName() != "":
		c.SetAnnotations(map[string]string{"id": c.id})
	case c.GetKind() == v3.KindFelixConfiguration:
		c.SetName("node.o" + c.id)
	default:
		c.SetName("o" + c.id)
	}
	if watch.Namespaced(c.GetKind()) {
		c.SetNamespace("default")
	}
	c.text = encodeJSON(t, c.Object)
	return c
}

// withValue returns parent with value at path. It creates the missing maps and lists.
func withValue(parent any, path []string, value any) any {
	if len(path) == 0 {
		return value
	}
	if path[0] == "0" {
		list, _ := parent.([]any)
		if len(list) == 0 {
			list = []any{nil}
		}
		list[0] = withValue(list[0], path[1:], value)
		return list
	}
	fields, ok := parent.(map[string]any)
	if !ok {
		fields = map[string]any{}
	}
	fields[path[0]] = withValue(fields[path[0]], path[1:], value)
	return fields
}

// mutate returns an object with changes, which are pairs of a path and a value.
func mutate(t *testing.T, kind, spec string, changes ...[2]string) candidate {
	t.Helper()
	content := decodeYAML(t, "{kind: "+kind+", spec: "+spec+"}")
	for _, change := range changes {
		content = withValue(content, strings.Split(change[0], "."), decodeYAML(t, change[1]))
	}
	return newCandidate(t, content)
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

// randomMutation changes two or three fields of a spec. Half of the objects have a rule, because its fields
// depend on each other most.
func randomMutation(t *testing.T, random *rand.Rand) candidate {
	t.Helper()
	f := pick(random, families)
	if random.IntN(2) == 0 {
		f = pick(random, families[:2])
	}
	var changes [][2]string
	for range 2 + random.IntN(2) {
		v := pick(random, f.variables)
		if v.path != "metadata.name" { // each repetition of a name needs another process of calicoctl
			changes = append(changes, [2]string{v.path, pick(random, v.values)})
		}
	}
	return mutate(t, pick(random, f.kinds), pick(random, f.specs), changes...)
}

func randomSelector(t *testing.T, random *rand.Rand) candidate {
	t.Helper()
	text := ""
	for range 1 + random.IntN(4) {
		text += pick(random, selectorTokens)
	}
	return mutate(t, v3.KindNetworkPolicy, "{}", [2]string{"spec.selector", fmt.Sprintf("%q", text)})
}

// candidates returns the corpus and up to n random objects, sorted by id.
func candidates(t *testing.T, seed uint64, n int) []candidate {
	t.Helper()
	var out []candidate
	for _, manifest := range singles() {
		out = append(out, newCandidate(t, decodeYAML(t, manifest)))
	}
	for _, f := range families[1:] { // egress rules have the same fields as ingress rules
		for _, v := range f.variables {
			for _, value := range v.values {
				out = append(out, mutate(t, f.kinds[0], f.specs[0], [2]string{v.path, value}))
			}
		}
	}
	random := rand.New(rand.NewPCG(seed, 0))
	for i := range n {
		if i%8 == 0 {
			out = append(out, randomSelector(t, random))
		} else {
			out = append(out, randomMutation(t, random))
		}
	}
	slices.SortFunc(out, func(a, b candidate) int { return strings.Compare(a.id, b.id) })
	return slices.CompactFunc(out, func(a, b candidate) bool { return a.id == b.id })
}
