package convert

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// types has the Go type of each kind of api/v3.
var types = sync.OnceValue(func() map[string]reflect.Type {
	scheme := runtime.NewScheme()
	if err := v3.AddToScheme(scheme); err != nil {
		panic(err) // two types have one name
	}
	return scheme.KnownTypes(v3.SchemeGroupVersion)
})

// Unknown returns the sorted paths of the fields in a stored object's spec that api/v3 lacks, such as
// ".spec.ingress[0].newMatch". Causeway ignores them, and ToV3 drops them.
func Unknown(stored *unstructured.Unstructured) []string {
	o := stored.DeepCopy()
	View(o)
	return prune(o)
}

// prune removes the null fields and unknown fields of a converted object's spec. It returns the paths of the latter.
func prune(o *unstructured.Unstructured) []string {
	t, ok := types()[o.GetKind()]
	if !ok {
		return nil
	}
	unknown := pruneValue(".spec", specOf(o), jsonFields(t)["spec"])
	slices.Sort(unknown)
	return unknown
}

func pruneValue(path string, value any, t reflect.Type) (unknown []string) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return nil
	}
	if list, ok := value.([]any); ok && t.Kind() == reflect.Slice {
		for i, item := range list {
			unknown = append(unknown, pruneValue(fmt.Sprintf("%s[%d]", path, i), item, t.Elem())...)
		}
	}
	if object, ok := value.(map[string]any); ok && t.Kind() == reflect.Struct {
		fields := jsonFields(t)
		for name, field := range object {
			switch {
			case field == nil && fields[name] == reflect.TypeFor[v3.Domains]():
				object[name] = []any{} // without the field the rule would match every address
			case field == nil:
				delete(object, name)
			case fields[name] == nil:
				delete(object, name)
				unknown = append(unknown, path+"."+name)
			default:
				unknown = append(unknown, pruneValue(path+"."+name, field, fields[name])...)
			}
		}
	}
	return unknown
}

// jsonFields returns the types of a struct's fields by JSON name, including the fields of inlined structs.
func jsonFields(t reflect.Type) map[string]reflect.Type {
	out := map[string]reflect.Type{}
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name != "" || !f.Anonymous {
			out[name] = f.Type
			continue
		}
		for name, inlined := range jsonFields(f.Type) {
			out[name] = inlined
		}
	}
	return out
}
