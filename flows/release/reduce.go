package release

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/internal/model"
)

// Reduce returns the fields of an object that affect traffic, or that show how it was applied. Other annotations and the
// rest of a pod template may be confidential (I7).
func Reduce(key model.Object, object map[string]any) file.Manifest {
	out := pick(object, "apiVersion", "kind", "status.addresses", "metadata.name", "metadata.namespace", "metadata.labels", "metadata.creationTimestamp")
	if path := templatePath(object); path != nil {
		reduceWorkload(out, object, path)
	} else if _, isWorkload := templatePaths[groupKind(object)]; !isWorkload && object["spec"] != nil {
		out["spec"] = object["spec"]
	}
	source := unstructured.Unstructured{Object: object}
	for name, value := range source.GetAnnotations() {
		var last map[string]any
		switch {
		case name == corev1.LastAppliedConfigAnnotation && utiljson.Unmarshal([]byte(value), &last) == nil:
			text, _ := json.Marshal(Reduce(key, last).Content) // it was decoded from JSON
			value = string(text)
		case key.Kind == watch.KindNode && strings.HasPrefix(name, v3.GroupName+"/"):
		case slices.Contains(ownerAnnotations, name):
		default:
			continue
		}
		_ = unstructured.SetNestedField(out, value, "metadata", "annotations", name) // all parents are maps
	}
	var managers []any
	for _, m := range managersOf(object) {
		if key.Kind != watch.KindNode && m.applies() {
			managers = append(managers, m.reduced())
		}
	}
	if len(managers) > 0 {
		_ = unstructured.SetNestedField(out, managers, "metadata", "managedFields")
	}
	return file.Manifest{Key: key, Content: out}
}

func groupKind(object map[string]any) string {
	return (&unstructured.Unstructured{Object: object}).GroupVersionKind().GroupKind().String()
}

// pick returns a new object with the fields at the given paths. It shares their values.
func pick(object map[string]any, paths ...string) map[string]any {
	out := map[string]any{}
	for _, path := range paths {
		fields := strings.Split(path, ".")
		if value, ok, _ := unstructured.NestedFieldNoCopy(object, fields...); ok {
			set(out, value, fields...)
		}
	}
	return out
}

func set(object map[string]any, value any, path ...string) {
	for _, field := range path[:len(path)-1] {
		inner, ok := object[field].(map[string]any)
		if !ok {
			inner = map[string]any{}
			object[field] = inner
		}
		object = inner
	}
	object[path[len(path)-1]] = value
}

func reduceWorkload(out, object map[string]any, path []string) {
	field, _, _ := unstructured.NestedFieldNoCopy(object, path...)
	template, _ := field.(map[string]any)
	if len(path) == 0 {
		out["spec"] = reduceTemplate(template)["spec"]
		return
	}
	if spec, ok := pick(object, "spec.replicas", "spec.paused", "spec.updateStrategy.type", "spec.updateStrategy.rollingUpdate.partition")["spec"]; ok {
		out["spec"] = spec
	}
	set(out, reduceTemplate(template), path...)
}

func reduceTemplate(template map[string]any) map[string]any {
	out := pick(template, "metadata.labels", "spec.serviceAccountName", "spec.serviceAccount", "spec.hostNetwork")
	for _, field := range []string{"initContainers", "containers"} {
		value, _, _ := unstructured.NestedFieldNoCopy(template, "spec", field)
		containers, _ := value.([]any)
		var reduced []any
		for _, c := range containers {
			container, _ := c.(map[string]any)
			reduced = append(reduced, pick(container, "name", "ports"))
		}
		if reduced != nil {
			set(out, reduced, "spec", field)
		}
	}
	return out
}

// clone returns a deep copy with the types of apimachinery's JSON decoder.
func clone(object map[string]any) (out map[string]any) {
	text, _ := json.Marshal(object) // it was decoded from JSON or YAML
	_ = utiljson.Unmarshal(text, &out)
	return out
}

// decodeLoosely is Manifest.Decode for a type without JSON tags.
func decodeLoosely(m file.Manifest, into any) error {
	text, err := json.Marshal(m.Content)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", m.Key, err)
	}
	return nil
}
