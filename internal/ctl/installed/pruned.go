package installed

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/model"
)

var (
	daemonSets     = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "daemonsets"}
	helmReleases   = schema.GroupVersionResource{Group: "helm.toolkit.fluxcd.io", Version: "v2", Resource: "helmreleases"}
	kustomizations = schema.GroupVersionResource{Group: "kustomize.toolkit.fluxcd.io", Version: "v1", Resource: "kustomizations"}
	applications   = schema.GroupVersionResource{Group: "argoproj.io", Version: "v1alpha1", Resource: "applications"}
)

func pruned(o, owner *unstructured.Unstructured) []model.Problem {
	return []model.Problem{{
		Object: model.Object{Kind: o.GetKind(), Namespace: o.GetNamespace(), Name: o.GetName()},
		Message: fmt.Sprintf("the %s %s/%s no longer has it, but it stays because pods need it; revert the commit, or run `kubectl causeway uninstall`",
			owner.GetKind(), owner.GetNamespace(), owner.GetName()),
	}}
}

// fluxOwner returns the object of that resource that has applied o, or nil.
func (r *reader) fluxOwner(ctx context.Context, resource schema.GroupVersionResource, o *unstructured.Unstructured) *unstructured.Unstructured {
	labels := o.GetLabels()
	return r.get(ctx, resource, labels[resource.Group+"/namespace"], labels[resource.Group+"/name"])
}

// prunedByFlux reports the agents' DaemonSet, or its HelmRelease, if its Kustomization no longer defines it.
func (r *reader) prunedByFlux(ctx context.Context, o *unstructured.Unstructured) []model.Problem {
	if release := r.fluxOwner(ctx, helmReleases, o); release != nil {
		o = release
	}
	owner := r.fluxOwner(ctx, kustomizations, o)
	if owner == nil {
		return nil
	}
	id := strings.Join([]string{o.GetNamespace(), o.GetName(), o.GroupVersionKind().Group, o.GetKind()}, "_")
	inventory := entries(owner, "inventory", "entries")
	listed := slices.ContainsFunc(inventory, func(e map[string]any) bool { return e["id"] == id })
	// An object stays in the inventory if the admission policy of the chart has refused its deletion.
	refused := slices.ContainsFunc(entries(owner, "conditions"), func(c map[string]any) bool {
		return strings.Contains(fmt.Sprint(c["message"]), "'causeway-helmrelease'")
	})
	_, applied, _ := unstructured.NestedMap(owner.Object, "status", "inventory")
	if refused || applied && !listed {
		return pruned(o, owner)
	}
	return nil
}

// prunedByArgo reports the agents' DaemonSet if its Application no longer defines it.
func (r *reader) prunedByArgo(ctx context.Context, o *unstructured.Unstructured) []model.Problem {
	// The annotation is [NAMESPACE_]APPLICATION:GROUP/KIND:NAMESPACE/NAME.
	name, _, tracked := strings.Cut(o.GetAnnotations()["argocd.argoproj.io/tracking-id"], ":")
	if !tracked {
		return nil
	}
	name = name[strings.LastIndex(name, "_")+1:]
	list, err := r.client.Resource(applications).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name})
	if err != nil {
		r.note(err)
		return nil
	}
	for _, owner := range list.Items {
		for _, e := range entries(&owner, "resources") {
			if e["kind"] == o.GetKind() && e["name"] == o.GetName() && e["requiresPruning"] == true {
				return pruned(o, &owner)
			}
		}
	}
	return nil
}

// entries returns the objects of a list in the status.
func entries(o *unstructured.Unstructured, path ...string) []map[string]any {
	list, _, _ := unstructured.NestedSlice(o.Object, append([]string{"status"}, path...)...)
	var out []map[string]any
	for _, item := range list {
		if entry, ok := item.(map[string]any); ok {
			out = append(out, entry)
		}
	}
	return out
}
