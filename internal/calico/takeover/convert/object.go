package convert

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// metadataAnnotation holds an object's labels, annotations and, for policies, name
// (libcalico-go/lib/backend/k8s/resources/resources.go, ConvertK8sResourceToCalicoResource).
const metadataAnnotation = "projectcalico.org/metadata"

// tieredKinds are stored as TIER.NAME up to Calico 3.31.
var tieredKinds = []string{v3.KindNetworkPolicy, v3.KindGlobalNetworkPolicy, v3.KindStagedNetworkPolicy, v3.KindStagedGlobalNetworkPolicy}

// Metadata converts the apiVersion, kind, labels and annotations of a stored object in place. It returns the name that
// the user gave, if Calico has recorded it. After an error the labels and annotations are unchanged.
//
// It replaces nested maps and does not modify them, because YAML anchors can share them between objects.
func Metadata(object map[string]any) (userName string, err error) {
	object["apiVersion"] = v3.SchemeGroupVersion.String()
	name, _ := object["kind"].(string)
	if kind, ok := storedKind(name); ok {
		object["kind"] = kind.Kind
	}
	meta, _ := object["metadata"].(map[string]any)
	annotations, _ := meta["annotations"].(map[string]any)
	text, _ := annotations[metadataAnnotation].(string)
	if text == "" {
		return "", nil
	}
	var inner struct {
		Name                string
		Labels, Annotations map[string]any
	}
	if err := json.Unmarshal([]byte(text), &inner); err != nil {
		return "", fmt.Errorf("annotation %s: %w; correct or remove it", metadataAnnotation, err)
	}
	meta, annotations = maps.Clone(meta), maps.Clone(annotations)
	delete(annotations, metadataAnnotation)
	meta["annotations"] = annotations
	for field, add := range map[string]map[string]any{"labels": inner.Labels, "annotations": inner.Annotations} {
		if add != nil {
			outer, _ := meta[field].(map[string]any)
			merged := map[string]any{}
			maps.Copy(merged, outer)
			maps.Copy(merged, add)
			meta[field] = merged
		}
	}
	object["metadata"] = meta
	return inner.Name, nil
}

// View converts a stored object in place, for a client that reads it where it is. The object keeps its identity: name,
// UID and resourceVersion. Unknown fields stay. A damaged metadata annotation is ignored.
//
// A policy keeps its stored name, because two policies can have the same user's name. Calico 3.32 renames
// "default.NAME" by creating "NAME" and then deleting the old object.
func View(o *unstructured.Unstructured) {
	_, _ = Metadata(o.Object)
	o.SetManagedFields(nil)
	convertSpec(o)
	if o.GetKind() == v3.KindIPAMBlock {
		describeBlock(o, o.GetGeneration())
	}
}

// ToV3 returns an object for Causeway's CRDs that means the same as a stored one. It has the user's name, and no
// status. Of the server's metadata only creationTimestamp stays. Fields that api/v3 lacks are dropped: see Unknown.
func ToV3(stored *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	id := strings.TrimPrefix(stored.GetNamespace()+"/"+stored.GetName(), "/")
	kind, ok := storedKind(stored.GetKind())
	if !ok || stored.GetAPIVersion() != Stored.String() {
		return nil, fmt.Errorf("%s %s of %s is not an object that Calico stores in %s", stored.GetKind(), id, stored.GetAPIVersion(), Stored)
	}
	in := stored.DeepCopy()
	name, err := Metadata(in.Object)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", kind.CalicoKind, id, err)
	}
	convertSpec(in)

	out := newObject(kind.Kind, in.GetName())
	if slices.Contains(tieredKinds, kind.Kind) {
		out.SetName(cmp.Or(name, policyName(in)))
	}
	out.SetNamespace(in.GetNamespace())
	out.SetCreationTimestamp(in.GetCreationTimestamp())
	if labels := in.GetLabels(); len(labels) > 0 {
		out.SetLabels(labels)
	}
	annotations := in.GetAnnotations()
	if strings.Contains(annotations[corev1.LastAppliedConfigAnnotation], Stored.String()) {
		delete(annotations, corev1.LastAppliedConfigAnnotation)
	}
	if len(annotations) > 0 {
		out.SetAnnotations(annotations)
	}
	out.Object["spec"] = specOf(in)
	prune(out)
	convertPolicy(out)
	if kind.Kind == v3.KindIPAMBlock {
		describeBlock(out, 1)
		if Deleted(out) {
			// The copy has no owner, so that the controller deletes it.
			delete(specOf(out), "deleted")
			delete(specOf(out), "affinity")
		}
	}
	return out, nil
}

// Deleted reports whether Calico has begun to delete an IPAMBlock, BlockAffinity or IPAMHandle. It then treats the
// object as absent.
func Deleted(o *unstructured.Unstructured) bool {
	mark, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "deleted")
	return mark == true || mark == "true"
}

// policyName returns the name that Calico shows for a policy without a recorded name. A name with a further dot keeps its
// prefix, because the rest would name another tier.
func policyName(o *unstructured.Unstructured) string {
	if tier, _ := specOf(o)["tier"].(string); (tier == "" || tier == v3.DefaultTier) && strings.Count(o.GetName(), ".") == 1 {
		return strings.TrimPrefix(o.GetName(), v3.DefaultTier+".")
	}
	return o.GetName()
}

func newObject(kind, name string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": v3.SchemeGroupVersion.String(), "kind": kind, "metadata": map[string]any{"name": name}, "spec": map[string]any{},
	}}
}

// specOf returns the object's spec, and adds an empty one if there is none.
func specOf(o *unstructured.Unstructured) map[string]any {
	spec, ok := o.Object["spec"].(map[string]any)
	if !ok {
		spec = map[string]any{}
		o.Object["spec"] = spec
	}
	return spec
}

// convertSpec converts the fields that Calico stores in another form.
func convertSpec(o *unstructured.Unstructured) {
	spec := specOf(o)
	switch o.GetKind() {
	case v3.KindBlockAffinity:
		spec["deleted"] = Deleted(o)
	case v3.KindTier:
		if o.GetName() == v3.DefaultTier && spec["order"] == nil {
			spec["order"] = int64(v3.DefaultTierOrder)
		}
	case v3.KindIPPool:
		convertPool(spec)
	}
	if slices.Contains(tieredKinds, o.GetKind()) {
		convertTypes(spec)
	}
}

// convertTypes sets the directions of a policy that was applied to Calico's CRD directly, without calicoctl or the API
// server. Felix applies a policy without types to both directions (felix/calc/policy_sorter.go), so it also denies the
// direction that has no rules. In projectcalico.org/v3 the default depends on the rules.
func convertTypes(spec map[string]any) {
	if list, ok := spec["types"].([]any); spec["types"] != nil && (!ok || len(list) > 0) {
		return
	}
	directions := []any{string(v3.PolicyTypeIngress)}
	if spec["preDNAT"] != true { // Felix has no egress chain for these
		directions = append(directions, string(v3.PolicyTypeEgress))
	}
	spec["types"] = directions
}

// convertPool converts the fields of Calico's API v1, which pools of old clusters still have, and an empty selector.
func convertPool(spec map[string]any) {
	if ipip, ok := spec["ipip"].(map[string]any); ok {
		switch {
		case ipip["enabled"] != true:
			spec["ipipMode"] = string(v3.EncapNever)
		case ipip["mode"] == "cross-subnet":
			spec["ipipMode"] = string(v3.EncapCrossSubnet)
		default:
			spec["ipipMode"] = string(v3.EncapAlways)
		}
	}
	if spec["nat-outgoing"] == true {
		spec["natOutgoing"] = true
	}
	if uses, _ := spec["allowedUses"].([]any); spec["nodeSelector"] == "" && slices.Contains(uses, any(string(v3.IPPoolAllowedUseLoadBalancer))) {
		delete(spec, "nodeSelector") // it means all(), which the CRD requires of such a pool
	}
	delete(spec, "ipip")
	delete(spec, "nat-outgoing")
}
