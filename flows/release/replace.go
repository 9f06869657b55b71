package release

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/datastore/watch/file"
)

// NewReplacement returns the update of `kubectl replace`, which removes all that the manifest lacks.
func NewReplacement(m file.Manifest, live map[string]any) *Update {
	return &Update{Live: live, Manifest: clone(m.Content), replaces: true}
}

// IsSaved reports whether a manifest is the output of `kubectl get`.
func IsSaved(m file.Manifest) bool {
	o := unstructured.Unstructured{Object: m.Content}
	if m.Stored != nil {
		o.Object = m.Stored
	}
	return o.GetUID() != "" || o.GetResourceVersion() != ""
}

// Lost returns the names of the labels and the paths in the spec that before has and after lacks.
func Lost(before, after map[string]any) (labels, fields []string) {
	had := (&unstructured.Unstructured{Object: before}).GetLabels()
	has := (&unstructured.Unstructured{Object: after}).GetLabels()
	for _, name := range slices.Sorted(maps.Keys(had)) {
		if _, stays := has[name]; !stays && name != corev1.LabelMetadataName { // the API server restores that label
			labels = append(labels, name)
		}
	}
	return labels, lostPaths(".spec", before["spec"], after["spec"])
}

func lostPaths(path string, before, after any) (paths []string) {
	switch before := before.(type) {
	case nil:
	case map[string]any:
		children, _ := after.(map[string]any)
		for _, name := range slices.Sorted(maps.Keys(before)) {
			paths = append(paths, lostPaths(path+"."+name, before[name], children[name])...)
		}
	case []any: // an apply merges some lists, such as a Service's ports
		items, _ := after.([]any)
		if len(items) < len(before) {
			return []string{path}
		}
		for i := range before {
			paths = append(paths, lostPaths(path+"[]", before[i], items[i])...)
		}
	default:
		if after == nil {
			return []string{path}
		}
	}
	return paths
}
