package last

import (
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// storedTypes are the root types of everything that is stored or sent with a part of internal/model in it.
var storedTypes = map[string]any{
	"snapshot.json": file{},

	"egress-clients.json": egressLine{},
	"egress-config.json":  model.EgressConfig{},

	"policy.json header":    policyHead{},
	"policy.json tier":      model.Tier{},
	"policy.json policy":    model.Policy{},
	"policy.json namespace": model.Namespace{},
	"policy.json account":   model.ServiceAccount{},
	"policy.json endpoint":  model.PolicyEndpoint{},
	"policy.json set":       model.NetworkSet{},
	"policy.json node":      model.PolicyNode{},
	"policy.json service":   model.ServiceEndpoints{},
	"policy.json host":      model.HostPolicy{},

	"journal ep":  model.Endpoint{},
	"journal key": model.AttachmentKey{},

	"agent.sock policy":  model.PolicyID{},
	"agent.sock problem": model.Problem{},
	"agent.sock route":   model.RouteReasons{},
	"agent.sock service": model.ServiceRoute{},
}

// collectKeys adds the path of every JSON key below typ to keys. It fails the test for a field whose key is not set
// by a tag.
func collectKeys(t *testing.T, keys map[string]bool, path string, typ reflect.Type) {
	switch kind := typ.Kind(); {
	case typ == reflect.TypeFor[text](), typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()): // JSON strings
	case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		collectKeys(t, keys, path, typ.Elem())
	case kind == reflect.Struct:
		for f := range typ.Fields() {
			switch name, _, _ := strings.Cut(f.Tag.Get("json"), ","); {
			case name == "-", !f.IsExported() && !f.Anonymous:
			case name != "":
				keys[path+"."+name] = true
				collectKeys(t, keys, path+"."+name, f.Type)
			case f.Anonymous && f.Type.Kind() == reflect.Struct: // inlined, so its type name is no key
				collectKeys(t, keys, path, f.Type)
			default:
				t.Errorf("%s.%s is stored under its Go name; add a json tag", typ, f.Name)
			}
		}
	}
}

// TestStoredKeys checks that every stored field has a json tag, and that the keys are those in testdata/keys.txt.
func TestStoredKeys(t *testing.T) {
	keys := map[string]bool{}
	for name, value := range storedTypes {
		collectKeys(t, keys, name+" ", reflect.TypeOf(value))
	}
	for _, key := range readLines(t, "testdata/keys.txt") {
		if !keys[key] {
			t.Errorf("the key %q is gone, but other releases read and write it; restore its json tag", key)
		}
		delete(keys, key)
	}
	if len(keys) > 0 {
		t.Errorf("add these new keys to testdata/keys.txt:\n%s", strings.Join(slices.Sorted(maps.Keys(keys)), "\n"))
	}
}

func readLines(t *testing.T, path string) []string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(data)), "\n")
}

// leaves returns the scalar values of a JSON document by path.
func leaves(t *testing.T, document string) map[string]any {
	t.Helper()
	out := map[string]any{}
	var walk func(path string, value any)
	walk = func(path string, value any) {
		switch v := value.(type) {
		case map[string]any:
			for key, item := range v {
				walk(path+"."+key, item)
			}
		case []any:
			for i, item := range v {
				walk(fmt.Sprintf("%s[%d]", path, i), item)
			}
		default:
			out[path] = v
		}
	}
	var root any
	if err := json.Unmarshal([]byte(document), &root); err != nil {
		t.Fatal(err)
	}
	walk("", root)
	return out
}

// checkPreserved checks that got has every value of the fixture at the same path. It may have newer keys too.
func checkPreserved(t *testing.T, fixture, got []string) {
	t.Helper()
	have := map[string]any{}
	for _, line := range got {
		maps.Copy(have, leaves(t, line))
	}
	for _, line := range fixture {
		for path, want := range leaves(t, line) {
			if value, ok := have[path]; !ok || value != want {
				t.Errorf("%s is %v after loading and saving, want %v", path, value, want)
			}
		}
	}
}

// TestSnapshotFixtures loads and saves a snapshot that the Keeper of each release wrote. Every field of that release
// is set, except the passwords, which are never stored.
func TestSnapshotFixtures(t *testing.T) {
	for _, release := range []string{"3af8cfb", "0035af7"} {
		t.Run(release, func(t *testing.T) {
			path := "testdata/snapshot-" + release + ".json"
			snap, err := Load(path, "n1")
			if err != nil {
				t.Fatal(err)
			}
			saved, err := encode("n1", snap)
			if err != nil {
				t.Fatal(err)
			}
			checkPreserved(t, readLines(t, path), []string{string(saved)})
		})
	}
}

// TestPolicyFixture loads and saves a file that the PolicyKeeper of release 0.2.0 wrote. It has one line of each
// type, with every field set. TestPolicyOfRelease covers release 0.1.0.
func TestPolicyFixture(t *testing.T) {
	const path = "testdata/policy-0035af7.json"
	loaded, err := LoadPolicy(path, "n1")
	if err != nil {
		t.Fatal(err)
	}
	update, err := loaded.Update()
	if err != nil {
		t.Fatal(err)
	}
	saved := watch.NewPolicyMemory()
	if err := saved.Keep(update); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, line := range saved.Lines() {
		lines = append(lines, string(line))
	}
	checkPreserved(t, readLines(t, path)[1:], lines)
}
