package uninstall

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

const (
	nameLabel      = "app.kubernetes.io/name"
	componentLabel = "app.kubernetes.io/component"
	rbacGroup      = "rbac.authorization.k8s.io"
)

func componentLabels(component string) map[string]string {
	return map[string]string{nameLabel: "causeway", componentLabel: component}
}

func componentSelector(components string) metav1.ListOptions {
	return metav1.ListOptions{LabelSelector: nameLabel + "=causeway," + componentLabel + " in (" + components + ")"}
}

// hasOwnName reports whether o has a name from Causeway's manifests. Kustomize can add a prefix and a suffix. A label
// alone is not enough, because Kustomize also adds it to the user's objects.
func hasOwnName(o metav1.Object) bool {
	return slices.ContainsFunc([]string{"causeway-agent", "causeway-controller", "causeway-bfd"}, func(name string) bool {
		return strings.Contains(o.GetName(), name)
	})
}

func isLabelled(o metav1.Object) bool { return o.GetLabels()[nameLabel] == "causeway" }

func isComponent(o metav1.Object) bool { return isLabelled(o) && hasOwnName(o) }

func isPolicy(o metav1.Object) bool {
	return isLabelled(o) && strings.Contains(o.GetName(), "causeway-")
}

// kind is a resource of which the installation has objects.
type kind struct {
	resource   schema.GroupVersionResource
	namespaced bool
	owns       func(metav1.Object) bool
}

func v1(group, resource string) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: group, Version: "v1", Resource: resource}
}

// The kinds are in the order of deletion.
var (
	workloadKinds = []kind{
		{v1("apps", "deployments"), true, isComponent},
		{v1("apps", "daemonsets"), true, isComponent},
	}
	admissionKinds = []kind{
		{v1("admissionregistration.k8s.io", "validatingadmissionpolicybindings"), false, isPolicy},
		{v1("admissionregistration.k8s.io", "validatingadmissionpolicies"), false, isPolicy},
	}
	secrets = kind{v1("", "secrets"), true, func(o metav1.Object) bool { return isLabelled(o) && o.GetName() == "causeway-announce" }}
	// configMaps has only Helm's records. The roles of deploy/operator.yaml and the Lease have no labels.
	configMaps = kind{v1("", "configmaps"), true, func(metav1.Object) bool { return false }}
	otherKinds = []kind{
		{v1("policy", "poddisruptionbudgets"), true, isComponent},
		{v1("flowcontrol.apiserver.k8s.io", "flowschemas"), false, isComponent},
		{v1("flowcontrol.apiserver.k8s.io", "prioritylevelconfigurations"), false, isComponent},
		{v1("coordination.k8s.io", "leases"), true, func(o metav1.Object) bool { return strings.TrimSuffix(o.GetName(), "-v1") == "causeway-controller" }},
		{v1(rbacGroup, "clusterrolebindings"), false, isComponent},
		{v1(rbacGroup, "clusterroles"), false, func(o metav1.Object) bool { return isComponent(o) || o.GetName() == "causeway-operator-nodes" }},
		{v1(rbacGroup, "rolebindings"), true, isComponent},
		{v1(rbacGroup, "roles"), true, func(o metav1.Object) bool { return isComponent(o) || o.GetName() == "causeway-operator" }},
		secrets, configMaps,
		{v1("", "serviceaccounts"), true, isComponent},
	}
)

// object is an object of the installation.
type object struct {
	*unstructured.Unstructured
	kind kind
}

// findObjects searches the agents' namespace, and kube-system, where the controller has a Role.
func (p *Plan) findObjects(ctx context.Context) error {
	for _, k := range slices.Concat(workloadKinds, admissionKinds, otherKinds) {
		namespaces := []string{""}
		if k.namespaced {
			namespaces = slices.Compact([]string{p.namespace, metav1.NamespaceSystem})
		}
		for _, namespace := range namespaces {
			// Only the metadata is listed, so that the content of other Secrets is not read.
			list, err := p.client.Metadata.Resource(k.resource).Namespace(namespace).List(ctx, metav1.ListOptions{})
			if err != nil {
				return err
			}
			for i := range list.Items {
				if !k.owns(&list.Items[i]) {
					continue
				}
				o, err := p.client.Dynamic.Resource(k.resource).Namespace(namespace).Get(ctx, list.Items[i].Name, metav1.GetOptions{})
				if err == nil {
					p.objects = append(p.objects, object{o, k})
				} else if !apierrors.IsNotFound(err) {
					return err
				}
			}
		}
	}
	return nil
}

// deleter returns a step that deletes the objects of the given kinds.
func (p *Plan) deleter(kinds []kind) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, k := range kinds {
			for _, o := range p.objects {
				if o.kind.resource != k.resource {
					continue
				}
				if err := p.client.Delete(ctx, k.resource, o); err != nil {
					return fmt.Errorf("%s %s: %w", o.GetKind(), key(o), err)
				}
			}
		}
		return nil
	}
}
