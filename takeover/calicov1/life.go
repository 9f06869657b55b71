package calicov1

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
)

// lastingFields stay if a file lacks them. Without types a policy can stop denying a direction, the tier needs its own
// rights, and the others are immutable.
var lastingFields = []string{"types", "tier", "cidr", "blockSize"}

// Doubt is the reason for which a copy stays without its original and without a file that defines it.
type Doubt string

func (d Doubt) Error() string { return string(d) }

// WithoutOriginal returns the object that remains of a copy whose original is gone, or nil if the copy must be deleted.
// crd is the UID of the originals' CRD, or "" if that is deleted. o is not modified.
//
// With a Doubt the object keeps its record, but admission no longer guards it. It is then never deleted.
func WithoutOriginal(o *unstructured.Unstructured, crd types.UID, release Release) (*unstructured.Unstructured, Doubt) {
	o = o.DeepCopy()
	r := RecordOf(o)
	file, applied := appliedFile(o)
	var doubt Doubt
	switch {
	case r.Name == "" || o.GetDeletionTimestamp() != nil:
	case file.hasSpec():
		trim(o, file, release.Object != nil)
	case release.Object != nil:
		if fields := unwritten(o, release.Object); len(fields) > 0 {
			doubt = Doubt(fmt.Sprintf("the Helm release %s now defines it, but Helm has not written its other %s", release.Name, strings.Join(fields, ", ")))
		}
	case isBuiltin(o): // uninstalling Calico's chart must not switch off encryption
	default:
		if doubt = deletionDoubt(o, crd, release, applied); doubt == "" {
			return nil, ""
		}
	}
	if doubt == "" {
		o.SetAnnotations(replace(o.GetAnnotations(), marks))
		return o, ""
	}
	dropDumps(o)
	r.Doubt = string(doubt)
	r.CRD = "" // release 0.4.0 then keeps the object too
	o.SetAnnotations(replace(o.GetAnnotations(), []string{originalAnnotation}, map[string]string{recordAnnotation: encode(r)}))
	return o, doubt
}

// deletionDoubt returns "" if the records prove that the original was deleted, and that it was the copy's only definition.
func deletionDoubt(o *unstructured.Unstructured, crd types.UID, release Release, applied bool) Doubt {
	r := RecordOf(o)
	switch {
	case r.Doubt != "":
		return Doubt(r.Doubt)
	case isRestored(o):
		return "it was restored without that original"
	case crd == "" || crd != r.CRD:
		return "the original's CRD was deleted"
	case r.Shared || applied:
		return "it was also written in projectcalico.org/v3"
	case release.Name != "" && release.Forbidden:
		return Doubt(fmt.Sprintf("the Helm release %s may define it, and the copier has no right to read Secrets there", release.Name))
	case release.Name != "" && !release.Found && r.Release != release.Name:
		return Doubt(fmt.Sprintf("the Helm release %s may define it, and its Secrets were not found", release.Name))
	}
	return ""
}

// isRestored reports whether a copy was created from a saved one.
func isRestored(o *unstructured.Unstructured) bool {
	if self := RecordOf(o).Self; self != "" {
		return self != o.GetUID()
	}
	// The copy has just been created, or is from release 0.4.0. Then the copier is one of its managers.
	return !slices.ContainsFunc(o.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool { return f.Manager == Name })
}

// trim removes the copied parts that a file lacks. An apply keeps them, so a rule that the file has dropped would stay.
// inRelease keeps the metadata by which Helm recognises its objects.
func trim(o *unstructured.Unstructured, file fieldSet, inRelease bool) {
	if isBuiltin(o) {
		return
	}
	spec := specOf(o)
	maps.DeleteFunc(spec, func(field string, _ any) bool { return isSurplus(o, field, file.spec()) })
	for field, value := range spec {
		if isCopied(o, field) {
			spec[field] = file.spec()["f:"+field].restrict(value)
		}
	}
	lacks := func(keys []string, defined fieldSet) []string {
		return slices.DeleteFunc(keys, func(key string) bool { return defined.has(key) || inRelease && slices.Contains(helmOwnership, key) })
	}
	o.SetLabels(replace(o.GetLabels(), lacks(listed(o, labelsAnnotation), file.labels())))
	o.SetAnnotations(replace(o.GetAnnotations(), lacks(RecordOf(o).Annotations, file.annotations())))
}

// isSurplus reports whether a field of a copy would be missing if only a file with that spec defined the object.
func isSurplus(o *unstructured.Unstructured, field string, spec fieldSet) bool {
	return isCopied(o, field) && !spec.has(field) && !slices.Contains(lastingFields, field) && !Equal(specOf(o)[field], specDefaults[field])
}
