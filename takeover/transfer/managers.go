package transfer

import (
	"encoding/json"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// managers returns the managedFields for the copy of a stored object, or nil if Calico's API server has recorded none.
//
// The API server makes the creator of an object the manager of all its fields. A server-side apply could then not
// remove a field, such as a policy's rules, and would report each change as a conflict.
func managers(stored *unstructured.Unstructured) []metav1.ManagedFieldsEntry {
	var inner struct{ ManagedFields []metav1.ManagedFieldsEntry }
	if json.Unmarshal([]byte(stored.GetAnnotations()["projectcalico.org/metadata"]), &inner) != nil {
		return nil
	}
	version := v3.SchemeGroupVersion.String()
	entries := slices.DeleteFunc(inner.ManagedFields, func(f metav1.ManagedFieldsEntry) bool {
		return f.APIVersion != version || f.FieldsV1 == nil || f.Subresource != ""
	})
	if len(entries) == 0 {
		return nil
	}
	// The API server drops a manager without fields, so the mark of a copy keeps the spec, but none of its fields.
	var onlySpec metav1.FieldsV1
	_ = json.Unmarshal([]byte(`{"f:spec":{}}`), &onlySpec) // cannot fail: the text is stored unparsed
	return append(entries, metav1.ManagedFieldsEntry{
		Manager: takeover.CopyManager, Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: version, FieldsType: "FieldsV1", FieldsV1: &onlySpec,
	})
}
