package calicov1

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// onlySpec is a set of managed fields that conflicts with no apply.
const onlySpec = `{"f:spec":{}}`

// fieldSet is a set of fields in the format of managedFields: "f:NAME" is a field, and "v:JSON" an item of a list that is a
// set. A field without children stands for its whole value. nil is the empty set.
type fieldSet map[string]fieldSet

func (s fieldSet) spec() fieldSet        { return s["f:spec"] }
func (s fieldSet) labels() fieldSet      { return s["f:metadata"]["f:labels"] }
func (s fieldSet) annotations() fieldSet { return s["f:metadata"]["f:annotations"] }
func (s fieldSet) has(name string) bool  { return s["f:"+name] != nil }
func (s fieldSet) hasSpec() bool         { return s.has("spec") }

// isDump reports whether an applied file is a saved copy: a backup, or the output of `kubectl get`. No copy has the marks
// of Argo CD and Flux, so a file with these is in a repository.
func (s fieldSet) isDump() bool {
	inRepository := s.annotations().has(argoTracking) || s.labels().has(fluxLabel)
	return s.annotations().has(takeover.CopyBackupAnnotation) || s.annotations().has(recordAnnotation) && !inRepository
}

// names returns the names of the fields at the top of the set.
func (s fieldSet) names() (names []string) {
	for key := range s {
		if name, ok := strings.CutPrefix(key, "f:"); ok {
			names = append(names, name)
		}
	}
	return names
}

func (s fieldSet) add(more fieldSet) {
	for key, children := range more {
		if s[key] == nil {
			s[key] = fieldSet{}
		}
		s[key].add(children)
	}
}

// restrict returns the parts of a value that are in the set. It modifies the value.
func (s fieldSet) restrict(value any) any {
	if len(s) == 0 {
		return value
	}
	switch value := value.(type) {
	case map[string]any:
		maps.DeleteFunc(value, func(name string, _ any) bool { return !s.has(name) })
		for name, child := range value {
			value[name] = s["f:"+name].restrict(child)
		}
	case []any:
		return slices.DeleteFunc(value, func(item any) bool { return s["v:"+encode(item)] == nil })
	}
	return value
}

// differs reports whether a field of the spec or a label in the set has different values in two objects.
func (s fieldSet) differs(a, b *unstructured.Unstructured) bool {
	return slices.ContainsFunc(s.spec().names(), func(field string) bool { return !Equal(specOf(a)[field], specOf(b)[field]) }) ||
		slices.ContainsFunc(s.labels().names(), func(key string) bool { return a.GetLabels()[key] != b.GetLabels()[key] })
}

// fieldsOf returns the fields of a JSON value. A client-side apply replaces whole lists.
func fieldsOf(value any) fieldSet {
	s := fieldSet{}
	children, _ := value.(map[string]any)
	for name, child := range children {
		if child != nil {
			s["f:"+name] = fieldsOf(child)
		}
	}
	return s
}

// lastApplied returns the fields of the last client-side apply, or nil.
func lastApplied(o *unstructured.Unstructured) fieldSet {
	var file any
	if json.Unmarshal([]byte(o.GetAnnotations()[corev1.LastAppliedConfigAnnotation]), &file) != nil {
		return nil
	}
	return fieldsOf(file)
}

func managed(f metav1.ManagedFieldsEntry) (s fieldSet) {
	_ = json.Unmarshal([]byte(encode(f.FieldsV1)), &s) // the API server has validated it
	return s
}

func isApply(f metav1.ManagedFieldsEntry) bool {
	return f.Operation == metav1.ManagedFieldsOperationApply && f.Subresource == ""
}

// applies returns Kubernetes' records of the client-side and server-side applies to o.
func applies(o *unstructured.Unstructured) (sets []fieldSet) {
	if s := lastApplied(o); s != nil {
		sets = append(sets, s)
	}
	for _, f := range o.GetManagedFields() {
		if isApply(f) {
			sets = append(sets, managed(f))
		}
	}
	return sets
}

// appliedFile returns the fields that files of projectcalico.org/v3 define. applied is also set after an apply that does
// not define the object: one without a spec, or one with some marks of a copy. A dump does not count.
func appliedFile(o *unstructured.Unstructured) (file fieldSet, applied bool) {
	file = fieldSet{}
	for _, s := range applies(o) {
		if s.isDump() {
			continue
		}
		applied = true
		if s.hasSpec() && !slices.ContainsFunc(marks, s.annotations().has) {
			file.add(s)
		}
	}
	return file, applied
}

// dropApplied removes the records of the files with a spec. It is called when the original has replaced their values.
func dropApplied(o *unstructured.Unstructured) { dropApplies(o, fieldSet.hasSpec) }

// dropDumps removes the traces of a restore. The copier's next write of the record would make a dump look like a file.
func dropDumps(o *unstructured.Unstructured) {
	dropApplies(o, fieldSet.isDump)
	o.SetAnnotations(replace(o.GetAnnotations(), []string{takeover.CopyBackupAnnotation}))
}

func dropApplies(o *unstructured.Unstructured, match func(fieldSet) bool) {
	if match(lastApplied(o)) {
		o.SetAnnotations(replace(o.GetAnnotations(), []string{corev1.LastAppliedConfigAnnotation}))
	}
	dropManagers(o, func(f metav1.ManagedFieldsEntry) bool { return isApply(f) && match(managed(f)) })
}

// disown removes the managers that a server-side apply of a file would conflict with. Admission guards the copied fields
// instead. The API server makes the copier the manager of each field that it changes, so a second write follows a change.
func disown(o *unstructured.Unstructured) {
	dropManagers(o, func(f metav1.ManagedFieldsEntry) bool {
		if isApply(f) {
			return false
		}
		s := managed(f)
		annotations := slices.DeleteFunc(s.annotations().names(), func(key string) bool { return slices.Contains(marks, key) })
		return len(s.spec().names()) > 0 || f.Manager == Name && len(s.labels().names())+len(annotations) > 0
	})
}

// dropManagers removes entries of managedFields. One entry of the copier stays: the API server ignores an empty list.
func dropManagers(o *unstructured.Unstructured, match func(metav1.ManagedFieldsEntry) bool) {
	entries := o.GetManagedFields()
	if !slices.ContainsFunc(entries, match) {
		return
	}
	entries = slices.DeleteFunc(entries, func(f metav1.ManagedFieldsEntry) bool { return match(f) || f.Manager == Name })
	var fields metav1.FieldsV1
	_ = json.Unmarshal([]byte(onlySpec), &fields) // cannot fail: the text is stored unparsed
	o.SetManagedFields(append(entries, metav1.ManagedFieldsEntry{
		Manager: Name, Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: v3.SchemeGroupVersion.String(), FieldsType: "FieldsV1", FieldsV1: &fields,
	}))
}
