package transfer

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/calicoapi"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/export"
)

// Object is a converted object without the fields that the API server sets.
type Object struct {
	*unstructured.Unstructured
	created  time.Time // of the original
	managers []metav1.ManagedFieldsEntry
}

// kinds returns the kinds that are copied. Causeway reads neither BlockAffinities nor IPAMHandles.
func kinds() []convert.Kind {
	return slices.DeleteFunc(slices.Clone(convert.Kinds), func(k convert.Kind) bool {
		return k.Kind == v3.KindBlockAffinity || k.Kind == v3.KindIPAMHandle
	})
}

// Read returns the objects to copy. They include the settings of calico-node's environment.
func Read(ctx context.Context, client *detect.Client, calico takeover.Calico) ([]Object, error) {
	var resources []string
	for _, k := range kinds() {
		resources = append(resources, k.CalicoResource)
	}
	stored, err := export.ReadResources(ctx, client, resources)
	if err != nil {
		return nil, err
	}
	var converted []*unstructured.Unstructured
	originals := map[key]Object{}
	for _, o := range stored {
		if o.GetKind() == v3.KindIPAMBlock && detect.Field(o, "spec", "deleted") == "true" {
			continue
		}
		c, err := convert.ToV3(o)
		if err != nil {
			return nil, err
		}
		calicoapi.LabelHandles(c)
		c.SetOwnerReferences(owners(o, calico))
		converted, originals[keyOf(c)] = append(converted, c), Object{created: o.GetCreationTimestamp().Time, managers: managers(o)}
	}
	converted, _ = convert.Settings(calico, converted)
	out := make([]Object, len(converted))
	for i, o := range converted {
		out[i] = originals[keyOf(o)]
		out[i].Unstructured = creatable(o)
	}
	return out, nil
}

// owners returns the owner references of a stored object. Those that were set through projectcalico.org/v3 are in an
// annotation. Before Calico 3.28 they had no effect (projectcalico/calico#5715), so an object that is in use can name an
// owner that is gone. The garbage collector would delete its copy.
func owners(stored *unstructured.Unstructured, calico takeover.Calico) []metav1.OwnerReference {
	var inner struct{ OwnerReferences []metav1.OwnerReference }
	err := json.Unmarshal([]byte(stored.GetAnnotations()["projectcalico.org/metadata"]), &inner)
	if err == nil && len(inner.OwnerReferences) > 0 && calico.AtLeast(28) {
		return inner.OwnerReferences
	}
	return stored.GetOwnerReferences()
}

// creatable keeps the labels, annotations and owners, so that Helm and users' controllers still manage the object.
func creatable(o *unstructured.Unstructured) *unstructured.Unstructured {
	out := &unstructured.Unstructured{Object: map[string]any{"apiVersion": o.GetAPIVersion(), "kind": o.GetKind()}}
	if spec := o.Object["spec"]; spec != nil {
		out.Object["spec"] = spec
	}
	out.SetName(o.GetName())
	out.SetNamespace(o.GetNamespace())
	out.SetLabels(o.GetLabels())
	annotations := o.GetAnnotations()
	if strings.Contains(annotations[corev1.LastAppliedConfigAnnotation], convert.Stored.String()) {
		delete(annotations, corev1.LastAppliedConfigAnnotation) // kubectl apply refuses to change an apiVersion
	}
	out.SetAnnotations(annotations)
	// Calico's own objects are deleted next, and the garbage collector would delete their dependents.
	out.SetOwnerReferences(slices.DeleteFunc(o.GetOwnerReferences(), func(r metav1.OwnerReference) bool {
		return strings.Contains(r.APIVersion, "tigera.io/") || strings.Contains(r.APIVersion, v3.SchemeGroupVersion.Group+"/")
	}))
	return out
}
