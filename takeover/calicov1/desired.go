package calicov1

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/takeover"
	"github.com/causeway-net/causeway/internal/takeover/convert"
)

const (
	helmRelease = "meta.helm.sh/release-name"
	argoCompare = "argocd.argoproj.io/compare-options"
	argoSync    = "argocd.argoproj.io/sync-options"
	argoKeep    = "Prune=false,Delete=false"
)

// toolAnnotations mark an object as a deployment tool's own, so they are not copied.
var toolAnnotations = []string{corev1.LastAppliedConfigAnnotation, helmRelease, "meta.helm.sh/release-namespace", "argocd.argoproj.io/tracking-id"}

// specDefaults are the values that the API server adds to the spec of a policy or a Tier.
var specDefaults = map[string]any{"tier": v3.DefaultTier, "stagedAction": "Set", "defaultAction": "Deny"}

// ErrOtherTier is returned for a new original that would replace a policy of another tier. Its writer may lack the rights for that.
var ErrOtherTier = errors.New("projectcalico.org/v3 has a policy of this name in another tier")

// ErrOtherRange is returned for a pool that was deleted and created again with other immutable fields.
var ErrOtherRange = errors.New("its copy has the cidr or blockSize of a deleted original")

// CopyKey returns the Key of an original's copy.
func CopyKey(original *unstructured.Unstructured) string {
	if o, err := toV3(original); err == nil {
		return Key(o)
	}
	return Key(original)
}

func toV3(original *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	o, err := convert.ToV3(original)
	if err != nil {
		return nil, err
	}
	// Admission has authorized the stored name. The annotation must not select another policy.
	if prefix := tierOf(o) + "."; strings.TrimPrefix(o.GetName(), prefix) != strings.TrimPrefix(original.GetName(), prefix) {
		return nil, fmt.Errorf("the annotation projectcalico.org/metadata has the name %q, which is another policy's; remove the annotation", o.GetName())
	}
	o.SetCreationTimestamp(metav1.Time{})
	if specOf(o)["disabled"] == false {
		delete(specOf(o), "disabled") // `causewayctl uninstall` must be able to disable a pool
	}
	return o, nil
}

// Desired returns the copy of an original. have is the present object of projectcalico.org/v3, or nil. crd is the UID of
// the original's CRD. The arguments are not modified.
func Desired(original, have *unstructured.Unstructured, crd types.UID) (*unstructured.Unstructured, error) {
	from, err := toV3(original)
	if err != nil {
		return nil, err
	}
	if unknown := convert.Unknown(original); len(unknown) > 0 && !mergesFields(from.GetKind()) {
		return nil, fmt.Errorf("%s: Causeway has no such field; remove it", strings.Join(unknown, ", "))
	}
	last := RecordOf(have)
	switch {
	case have == nil:
		have = from.DeepCopy()
		dropToolAnnotations(have)
	case have.GetDeletionTimestamp() != nil:
		return nil, fmt.Errorf("its copy is being deleted, and waits for the finalizers %v; use another name", have.GetFinalizers())
	case last.UID != original.GetUID() && tierOf(have) != tierOf(from):
		return nil, fmt.Errorf(".spec.tier: %w (%s); rename or delete one of the two", ErrOtherTier, tierOf(have))
	case from.GetKind() != v3.KindIPPool || !rangeOf(from).cidr.IsValid(): // a mistyped pool must not delete the copy
	case last.Name != "" && last.UID != original.GetUID() && rangeOf(have) != rangeOf(from):
		return nil, ErrOtherRange
	case rangeOf(have).cidr == rangeOf(from).cidr:
		specOf(from)["cidr"] = specOf(have)["cidr"] // the CRD also refuses another spelling
	}
	maps.DeleteFunc(last.Overridden, func(field string, value any) bool { return !Equal(value, specOf(from)[field]) })
	out := have.DeepCopy()
	setMetadata(out, from, Record{Name: original.GetName(), UID: original.GetUID(), CRD: crd, Overridden: last.Overridden})

	spec := specOf(out)
	maps.DeleteFunc(spec, func(field string, value any) bool {
		if mergesFields(out.GetKind()) {
			// A pool's blockSize is immutable.
			return field != "blockSize" && slices.Contains(listed(have, fieldsAnnotation), field)
		}
		return !Equal(value, specDefaults[field])
	})
	for field, value := range specOf(from) {
		if last.Overridden[field] == nil {
			spec[field] = value
		}
	}
	out.Object["spec"] = spec
	if !mergesFields(out.GetKind()) && !Equal(spec, specOf(have)) {
		dropClaims(out)
	}
	return out, nil
}

// setMetadata replaces the labels and annotations that o has from its original, and stores the record.
func setMetadata(o, from *unstructured.Unstructured, r Record) {
	dropToolAnnotations(from)
	dropRecord(from)
	copied := from.GetAnnotations()
	if labels := from.GetLabels(); labels["app.kubernetes.io/instance"]+labels["argocd.argoproj.io/instance"] != "" {
		// Argo CD can track its objects by these labels, and would prune the copy.
		copied = replace(copied, nil, map[string]string{argoCompare: "IgnoreExtraneous", argoSync: argoKeep})
	}
	o.SetLabels(replace(o.GetLabels(), listed(o, labelsAnnotation), from.GetLabels()))
	fields := []string{"*"}
	if mergesFields(o.GetKind()) {
		fields = slices.DeleteFunc(slices.Sorted(maps.Keys(specOf(from))), func(f string) bool { return r.Overridden[f] != nil })
	}
	r.Copy, r.Annotations = Key(o), slices.Sorted(maps.Keys(copied))
	o.SetAnnotations(replace(o.GetAnnotations(), RecordOf(o).Annotations, copied, map[string]string{
		originalAnnotation: strings.TrimPrefix(o.GetNamespace()+"/"+r.Name, "/"),
		fieldsAnnotation:   strings.Join(fields, ","),
		labelsAnnotation:   strings.Join(slices.Sorted(maps.Keys(from.GetLabels())), ","),
		recordAnnotation:   encode(r),
	}))
}

// Outlives reports whether a copy stays after the deletion of its original. The built-in tiers and the configurations
// "default" stay: uninstalling Calico's chart must not switch off encryption. A copy also stays if a file of
// projectcalico.org/v3 was applied to it, so that a repository can change an apiVersion without a gap.
func Outlives(o *unstructured.Unstructured) bool {
	annotations := o.GetAnnotations()
	return isBuiltin(o) || slices.ContainsFunc(toolAnnotations, func(a string) bool { return annotations[a] != "" }) || isApplied(o)
}

// isApplied reports whether a server-side apply has written the spec.
func isApplied(o *unstructured.Unstructured) bool {
	return slices.ContainsFunc(o.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool {
		return f.Operation == metav1.ManagedFieldsOperationApply && ownsSpec(f)
	})
}

// dropClaims removes the marks by which Outlives recognises a file of projectcalico.org/v3, whose spec was replaced.
func dropClaims(o *unstructured.Unstructured) {
	dropToolAnnotations(o)
	fields := o.GetManagedFields()
	for i := range fields {
		if ownsSpec(fields[i]) {
			fields[i].Operation = metav1.ManagedFieldsOperationUpdate
		}
	}
	o.SetManagedFields(fields)
}

// Released returns a copy as an ordinary object of projectcalico.org/v3.
func Released(o *unstructured.Unstructured) *unstructured.Unstructured {
	o = o.DeepCopy()
	if o.GetAnnotations()[argoSync] == argoKeep && Outlives(o) && !isBuiltin(o) { // Argo CD now has a file for it
		o.SetAnnotations(replace(o.GetAnnotations(), []string{argoSync, argoCompare}))
	}
	if isApplied(o) { // that file must be able to change and remove the copied fields
		o.SetManagedFields(slices.DeleteFunc(o.GetManagedFields(), func(f metav1.ManagedFieldsEntry) bool {
			return f.Manager == Name || f.Manager == takeover.CopyManager
		}))
	}
	dropRecord(o)
	return o
}

func dropRecord(o *unstructured.Unstructured) {
	o.SetAnnotations(replace(o.GetAnnotations(), []string{originalAnnotation, fieldsAnnotation, labelsAnnotation, recordAnnotation}))
}

func dropToolAnnotations(o *unstructured.Unstructured) {
	o.SetAnnotations(replace(o.GetAnnotations(), toolAnnotations))
}

// replace returns m without the keys in remove and with the entries of add. An empty result is nil.
func replace(m map[string]string, remove []string, add ...map[string]string) map[string]string {
	out := map[string]string{}
	maps.Copy(out, m)
	maps.DeleteFunc(out, func(key, _ string) bool { return slices.Contains(remove, key) })
	for _, more := range add {
		maps.Copy(out, more)
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

func listed(o *unstructured.Unstructured, annotation string) []string {
	return strings.Split(o.GetAnnotations()[annotation], ",")
}

func ownsSpec(f metav1.ManagedFieldsEntry) bool {
	return strings.Contains(encode(f.FieldsV1), `"f:spec"`)
}

func specOf(o *unstructured.Unstructured) map[string]any {
	if spec, ok := o.Object["spec"].(map[string]any); ok {
		return spec
	}
	return map[string]any{}
}

func tierOf(o *unstructured.Unstructured) string {
	tier, _ := specOf(o)["tier"].(string)
	return cmp.Or(tier, v3.DefaultTier)
}

// poolRange has the immutable fields of a pool.
type poolRange struct {
	cidr      netip.Prefix
	blockSize int64
}

func rangeOf(pool *unstructured.Unstructured) (r poolRange) {
	text, _ := specOf(pool)["cidr"].(string)
	r.cidr, _ = netip.ParsePrefix(text) // the API server refuses a copy with an invalid one
	r.blockSize, _ = specOf(pool)["blockSize"].(int64)
	r.blockSize = cmp.Or(r.blockSize, int64(r.cidr.Addr().BitLen()-6)) // 26 or 122
	return r
}

// Equal compares two JSON values, regardless of the Go types of their numbers.
func Equal(a, b any) bool { return encode(a) == encode(b) }

func encode(value any) string {
	text, _ := json.Marshal(value) // cannot fail: the content was decoded from JSON
	return string(text)
}
