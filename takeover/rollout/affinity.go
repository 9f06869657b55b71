package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// addedAffinity on the Installation records that it had no affinity before the takeover.
const addedAffinity = "causeway-net.github.io/takeover-added-affinity"

var (
	installations = schema.GroupVersionResource{Group: "operator.tigera.io", Version: "v1", Resource: "installations"}
	daemonSets    = appsv1.SchemeGroupVersion.WithResource("daemonsets")
)

func isExclusion(e corev1.NodeSelectorRequirement) bool {
	return e.Key == takeover.Label && e.Operator == corev1.NodeSelectorOpDoesNotExist
}

// isEmptyTerm reports whether t has no requirement. Such a term matches no node.
func isEmptyTerm(t corev1.NodeSelectorTerm) bool {
	return len(t.MatchExpressions)+len(t.MatchFields) == 0
}

// withExclusion returns a copy of a that matches no labelled node. Terms are alternatives, so each gets the requirement.
func withExclusion(a *corev1.Affinity) *corev1.Affinity {
	exclusion := corev1.NodeSelectorRequirement{Key: takeover.Label, Operator: corev1.NodeSelectorOpDoesNotExist}
	if a = a.DeepCopy(); a == nil {
		a = &corev1.Affinity{}
	}
	if a.NodeAffinity == nil {
		a.NodeAffinity = &corev1.NodeAffinity{}
	}
	required := &a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if *required == nil {
		*required = &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{exclusion}}}}
	}
	terms := (*required).NodeSelectorTerms
	for i, t := range terms {
		if !isEmptyTerm(t) && !slices.ContainsFunc(t.MatchExpressions, isExclusion) {
			terms[i].MatchExpressions = append(t.MatchExpressions, exclusion)
		}
	}
	return a
}

// withoutExclusion is the inverse of withExclusion.
func withoutExclusion(a *corev1.Affinity) *corev1.Affinity {
	if a == nil || a.NodeAffinity == nil || a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return a
	}
	a = a.DeepCopy()
	terms := a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
	for i, t := range terms {
		terms[i].MatchExpressions = slices.DeleteFunc(t.MatchExpressions, isExclusion)
		if isEmptyTerm(terms[i]) && !isEmptyTerm(t) { // it matched all other nodes
			a.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution = nil
		}
	}
	if equality.Semantic.DeepEqual(a.NodeAffinity, &corev1.NodeAffinity{}) {
		a.NodeAffinity = nil
	}
	if *a == (corev1.Affinity{}) {
		return nil
	}
	return a
}

func hasExclusion(a *corev1.Affinity) bool { return equality.Semantic.DeepEqual(a, withExclusion(a)) }

// setAffinity adds the exclusion to calico-node or removes it, and reports whether that changed the object. The object is
// unstructured, so that the update keeps the fields of newer Kubernetes versions.
func (r *Rollout) setAffinity(ctx context.Context, exclude bool) (changed bool, err error) {
	client, name := r.dynamic.Resource(daemonSets).Namespace(r.calico.Namespace), r.calico.DaemonSet
	path, operator := []string{"spec", "template", "spec", "affinity"}, r.calico.Installer.HasOperator()
	if operator {
		client, name, path = r.dynamic.Resource(installations), "default", append([]string{"spec", "calicoNodeDaemonSet"}, path...)
	}
	o, err := client.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return false, err
	}
	var actual *corev1.Affinity
	if fields, _, _ := unstructured.NestedMap(o.Object, path...); fields != nil {
		actual = &corev1.Affinity{}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(fields, actual); err != nil {
			return false, fmt.Errorf("%s %s, .%s: %w", o.GetKind(), name, strings.Join(path, "."), err)
		}
	}
	var desired *corev1.Affinity
	switch {
	case exclude && operator && actual == nil:
		// The Installation's affinity replaces the operator's own, which excludes virtual nodes in some clouds.
		ds, err := r.calicoDaemonSet(ctx)
		if err != nil {
			return false, err
		}
		desired = withExclusion(ds.Spec.Template.Spec.Affinity)
		annotate(o, addedAffinity, "true")
	case exclude:
		desired = withExclusion(actual)
	case o.GetAnnotations()[addedAffinity] == "":
		desired = withoutExclusion(actual)
	default:
		unstructured.RemoveNestedField(o.Object, "metadata", "annotations", addedAffinity)
	}
	if equality.Semantic.DeepEqual(actual, desired) {
		return false, nil
	}
	if desired == nil {
		removeField(o.Object, path)
	} else if fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(desired); err != nil {
		return false, err
	} else if err := unstructured.SetNestedMap(o.Object, fields, path...); err != nil {
		return false, err
	}
	_, err = client.Update(ctx, o, metav1.UpdateOptions{})
	return err == nil, err
}

// removeField removes a field, and the parents below the top level that become empty.
func removeField(object map[string]any, path []string) {
	for ; len(path) > 1; path = path[:len(path)-1] {
		unstructured.RemoveNestedField(object, path...)
		if parent, _, _ := unstructured.NestedMap(object, path[:len(path)-1]...); len(parent) > 0 {
			return
		}
	}
}

func annotate(o *unstructured.Unstructured, key, value string) {
	annotations := o.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[key] = value
	o.SetAnnotations(annotations)
}

// requireAffinity fails if calico-node can run on a labelled node.
func (r *Rollout) requireAffinity(ctx context.Context) error {
	ds, err := r.calicoDaemonSet(ctx)
	if err != nil || hasExclusion(ds.Spec.Template.Spec.Affinity) {
		return err
	}
	return fmt.Errorf("DaemonSet %s/%s lacks the node affinity that keeps it off taken nodes; applying Calico's manifest or chart "+
		"can remove it. Restore it with %s", ds.Namespace, ds.Name, r.hint("start"))
}
