package calicov1

import (
	"cmp"
	"crypto/sha256"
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
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
)

const (
	argoCompare  = "argocd.argoproj.io/compare-options"
	argoSync     = "argocd.argoproj.io/sync-options"
	argoTracking = "argocd.argoproj.io/tracking-id"
	// fluxLabel is not copied. Flux applies a file only if that changes the object, and the copy must record the apply.
	fluxLabel = "kustomize.toolkit.fluxcd.io/namespace"
)

// specDefaults are values that the API server adds to a spec.
var specDefaults = map[string]any{"tier": v3.DefaultTier, "stagedAction": "Set", "defaultAction": "Deny", "assignmentMode": "Automatic"}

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
	o.SetLabels(replace(o.GetLabels(), []string{fluxLabel}))
	o.SetAnnotations(copiedAnnotations(o))
	if specOf(o)["disabled"] == false {
		delete(specOf(o), "disabled") // `causewayctl uninstall` must be able to disable a pool
	}
	return o, nil
}

// copiedAnnotations returns the annotations that a copy gets from o. They include Helm's, which name the release.
func copiedAnnotations(o *unstructured.Unstructured) map[string]string {
	copied := replace(o.GetAnnotations(), append([]string{corev1.LastAppliedConfigAnnotation, argoTracking}, marks...))
	if labels := o.GetLabels(); labels["app.kubernetes.io/instance"]+labels["argocd.argoproj.io/instance"] != "" {
		// Argo CD can track its objects by these labels, and would prune the copy.
		return replace(copied, nil, map[string]string{argoCompare: "IgnoreExtraneous", argoSync: "Prune=false,Delete=false"})
	}
	return copied
}

// Desired returns the copy of an original. have is the present object of projectcalico.org/v3, or nil. crd and release are
// the values for Record.CRD and Record.Release. The arguments are not modified.
func Desired(original, have *unstructured.Unstructured, crd types.UID, release string) (*unstructured.Unstructured, error) {
	from, err := toV3(original)
	if err != nil {
		return nil, err
	}
	if unknown := convert.Unknown(original); len(unknown) > 0 && !mergesFields(from.GetKind()) {
		return nil, fmt.Errorf("%s: Causeway has no such field; remove it", strings.Join(unknown, ", "))
	}
	last := RecordOf(have)
	existed := have != nil && last.Name == ""
	switch {
	case have == nil:
		have = from.DeepCopy()
	case last.UID != original.GetUID() && tierOf(have) != tierOf(from):
		return nil, fmt.Errorf(".spec.tier: %w (%s); rename or delete one of the two", ErrOtherTier, tierOf(have))
	case from.GetKind() != v3.KindIPPool || !rangeOf(from).cidr.IsValid(): // a mistyped pool must not delete the copy
	case have.GetDeletionTimestamp() != nil:
		return nil, fmt.Errorf("its copy is being deleted, and waits for the finalizers %v; use another name", have.GetFinalizers())
	case last.Name != "" && last.UID != original.GetUID() && rangeOf(have) != rangeOf(from):
		return nil, ErrOtherRange
	case rangeOf(have).cidr == rangeOf(from).cidr:
		specOf(from)["cidr"] = specOf(have)["cidr"] // the CRD also refuses another spelling
	}
	maps.DeleteFunc(last.Overridden, func(field string, value any) bool { return !Equal(value, specOf(from)[field]) })

	out := have.DeepCopy()
	dropDumps(out)
	file, applied := appliedFile(out)
	setSpec(out, from, last.Overridden)
	// A file can change labels while it moves, such as a chart's version. They stay until the original's change.
	sameMetadata := last.Metadata == metadataDigest(from)
	adopted := sameMetadata && ReleaseOf(have).String() != ReleaseOf(from).String() // by another Helm release
	if !file.hasSpec() || !sameMetadata {
		setMetadata(out, from)
	}
	if file.differs(have, out) && !isBuiltin(out) {
		dropApplied(out)
	}
	setMarks(out, from, Record{
		Name: original.GetName(), UID: original.GetUID(), CRD: crd, Overridden: last.Overridden,
		Shared: last.Shared || existed || applied || adopted, Release: release,
	})
	disown(out)
	return out, nil
}

// Revives reports whether an original defines the range of a pool that is being deleted.
func Revives(original, have *unstructured.Unstructured) bool {
	return have != nil && have.GetKind() == v3.KindIPPool && have.GetDeletionTimestamp() != nil && rangeOf(original) == rangeOf(have)
}

// setSpec replaces the fields that o has from its original.
func setSpec(o, from *unstructured.Unstructured, overridden map[string]any) {
	spec := specOf(o)
	maps.DeleteFunc(spec, func(field string, value any) bool {
		if mergesFields(o.GetKind()) {
			return field != "blockSize" && isCopied(o, field) // a pool's blockSize is immutable
		}
		return !Equal(value, specDefaults[field])
	})
	for field, value := range specOf(from) {
		if overridden[field] == nil {
			spec[field] = value
		}
	}
	o.Object["spec"] = spec
}

// isCopied reports whether a field of the spec is from the original.
func isCopied(o *unstructured.Unstructured, field string) bool {
	return !mergesFields(o.GetKind()) || slices.Contains(listed(o, fieldsAnnotation), field)
}

// setMetadata replaces the labels and annotations that o has from its original.
func setMetadata(o, from *unstructured.Unstructured) {
	o.SetLabels(replace(o.GetLabels(), listed(o, labelsAnnotation), from.GetLabels()))
	o.SetAnnotations(replace(o.GetAnnotations(), RecordOf(o).Annotations, from.GetAnnotations()))
}

func metadataDigest(o *unstructured.Unstructured) string {
	sum := sha256.Sum256([]byte(encode([]any{o.GetLabels(), o.GetAnnotations()})))
	return fmt.Sprintf("%x", sum[:8])
}

// setMarks completes the record, and stores it.
func setMarks(o, from *unstructured.Unstructured, r Record) {
	fields := []string{"*"}
	if mergesFields(o.GetKind()) {
		fields = slices.DeleteFunc(slices.Sorted(maps.Keys(specOf(from))), func(f string) bool { return r.Overridden[f] != nil })
	}
	r.Copy = Key(o)
	r.Self = o.GetUID()
	r.Annotations = slices.Sorted(maps.Keys(from.GetAnnotations()))
	r.Metadata = metadataDigest(from)
	o.SetAnnotations(replace(o.GetAnnotations(), nil, map[string]string{
		originalAnnotation: strings.TrimPrefix(o.GetNamespace()+"/"+r.Name, "/"),
		fieldsAnnotation:   strings.Join(fields, ","),
		labelsAnnotation:   strings.Join(slices.Sorted(maps.Keys(from.GetLabels())), ","),
		recordAnnotation:   encode(r),
	}))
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
