package removal

import (
	"cmp"
	"context"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/detect"
)

const (
	operatorGroup = "operator.tigera.io"
	operatorName  = "tigera-operator"
	rbacGroup     = "rbac.authorization.k8s.io"
)

func v1(group, resource string) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: group, Version: "v1", Resource: resource}
}

var (
	crds        = v1("apiextensions.k8s.io", "customresourcedefinitions")
	deployments = v1("apps", "deployments")
)

// names are those of Calico's manifests and of Kubespray. The operator's objects are recognised by their owner.
var names = []string{
	"calico-node", "calico-typha", "calico-kube-controllers", "calico-cni-plugin", "calico-config", "calico-tier-getter",
	"calico-apiserver", "calico-api", "calico-crds", "calico-apiserver-access-crds", "calico-apiserver-delegate-auth",
	"calico-apiserver-auth-reader", "calico-apiserver-webhook-reader", "calico-webhook-reader", "calico-webhooks",
	"calico-extension-apiserver-auth-access", "calico-apiserver-extension-apiserver-auth-access",
}

// kinds are searched by name and by owner. The order within a group is the order of deletion.
var kinds = []struct {
	resource   schema.GroupVersionResource
	namespaced bool
	group      Group
}{
	{v1("admissionregistration.k8s.io", "validatingwebhookconfigurations"), false, Workloads},
	{v1("admissionregistration.k8s.io", "mutatingwebhookconfigurations"), false, Workloads},
	{v1("apps", "daemonsets"), true, Workloads},
	{deployments, true, Workloads},
	{v1("policy", "poddisruptionbudgets"), true, Rest},
	{v1("", "services"), true, Rest},
	{v1("", "configmaps"), true, Rest},
	{v1(rbacGroup, "clusterrolebindings"), false, Rest},
	{v1(rbacGroup, "clusterroles"), false, Rest},
	{v1(rbacGroup, "rolebindings"), true, Rest},
	{v1(rbacGroup, "roles"), true, Rest},
	{v1("", "serviceaccounts"), true, Rest},
}

func isOperators(r metav1.OwnerReference) bool {
	return strings.HasPrefix(r.APIVersion, operatorGroup+"/")
}

func ownedByOperator(o *unstructured.Unstructured) bool {
	return slices.ContainsFunc(o.GetOwnerReferences(), isOperators)
}

// Find returns the objects of Calico's installation that still exist, in the order of deletion.
func Find(ctx context.Context, client *detect.Client, calico takeover.Calico) ([]Object, error) {
	f := finder{client: client}
	f.add(ctx, deployments, Operator, "", "metadata.name="+operatorName, func(*unstructured.Unstructured) bool { return true })
	namespaces := []string{calico.Namespace, metav1.NamespaceSystem, "calico-apiserver"}
	slices.Sort(namespaces)

	// The APIService precedes its pods. Without them it would break API discovery, and with that namespace deletion.
	f.add(ctx, v1("apiregistration.k8s.io", "apiservices"), Workloads, "", "metadata.name=v3.projectcalico.org", func(o *unstructured.Unstructured) bool {
		return detect.Field(o, "spec", "service", "name") != "" // the APIService of Causeway's CRDs has none
	})
	calicos := func(o *unstructured.Unstructured) bool {
		return ownedByOperator(o) || slices.Contains(names, o.GetName()) || o.GetName() == calico.DaemonSet
	}
	for _, k := range kinds {
		if !k.namespaced {
			f.add(ctx, k.resource, k.group, "", "", calicos)
			continue
		}
		for _, namespace := range slices.Compact(slices.Clone(namespaces)) {
			f.add(ctx, k.resource, k.group, namespace, "", calicos)
		}
	}
	// The operator's CRDs stay: the uninstall hook of its Helm chart fails without them (rancher/rke2#7393).
	var settings []schema.GroupVersionResource
	f.add(ctx, crds, Rest, "", "", func(o *unstructured.Unstructured) bool {
		group := detect.Field(o, "spec", "group")
		if group == operatorGroup {
			settings = append(settings, v1(group, detect.Field(o, "spec", "names", "plural")))
		}
		return group == convert.Stored.Group
	})
	for _, resource := range settings {
		f.add(ctx, resource, Rest, "", "", func(*unstructured.Unstructured) bool { return true })
	}
	slices.SortStableFunc(f.found, func(a, b Object) int { return cmp.Compare(a.Group, b.Group) })
	return f.found, f.err
}

// finder collects objects until a request fails.
type finder struct {
	client *detect.Client
	found  []Object
	err    error
}

func (f *finder) add(ctx context.Context, resource schema.GroupVersionResource, group Group, namespace, fields string, match func(*unstructured.Unstructured) bool) {
	if f.err != nil {
		return
	}
	list := func(ctx context.Context, opt metav1.ListOptions) (*unstructured.UnstructuredList, error) {
		opt.FieldSelector = fields
		return f.client.Dynamic.Resource(resource).Namespace(namespace).List(ctx, opt)
	}
	f.err = detect.EachItem(ctx, resource.Resource, list, func(o *unstructured.Unstructured) {
		if match(o) {
			o.SetManagedFields(nil)
			f.found = append(f.found, Object{o, group, resource})
		}
	})
}
