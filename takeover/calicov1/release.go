package calicov1

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
)

const (
	helmName      = "meta.helm.sh/release-name"
	helmNamespace = "meta.helm.sh/release-namespace"
	helmManagedBy = "app.kubernetes.io/managed-by"
	// fluxNamespace is the namespace of a HelmRelease. Flux stores the release there by default.
	fluxNamespace = "helm.toolkit.fluxcd.io/namespace"
)

// helmOwnership has the annotations and the label that Helm adds to its objects.
var helmOwnership = []string{helmName, helmNamespace, helmManagedBy}

// chartLabels differ between the versions of a chart, or between a chart and its stored objects.
var chartLabels = []string{"helm.sh/chart", "app.kubernetes.io/version", helmManagedBy}

// selectedKinds are the kinds that policies select by their labels.
var selectedKinds = []string{v3.KindNetworkSet, v3.KindGlobalNetworkSet, v3.KindHostEndpoint}

// ReleaseID identifies a Helm release.
type ReleaseID struct {
	Namespace, Name string
	// Storage has the namespaces that can hold its Secrets. Other namespaces are ignored: a tenant could forge a release there.
	Storage []string
}

// ReleaseOf returns the Helm release that an original or a copy belongs to, or the zero value.
func ReleaseOf(o *unstructured.Unstructured) ReleaseID {
	o = o.DeepCopy()
	_, _ = convert.Metadata(o.Object) // a damaged annotation is reported for the original
	id := ReleaseID{Namespace: o.GetAnnotations()[helmNamespace], Name: o.GetAnnotations()[helmName]}
	if id.Namespace == "" || id.Name == "" {
		return ReleaseID{}
	}
	id.Storage = []string{id.Namespace}
	if flux := o.GetLabels()[fluxNamespace]; flux != "" && flux != id.Namespace {
		id.Storage = []string{flux, id.Namespace}
	}
	return id
}

// String returns NAMESPACE/NAME, or "" for the zero value.
func (id ReleaseID) String() string {
	if id.Name == "" {
		return ""
	}
	return id.Namespace + "/" + id.Name
}

// Release has the facts that a Helm release has stored about a copy. Helm's client-side apply adopts an existing object
// without writing it, so the copy has no record of such a file.
type Release struct {
	Name      string // ReleaseID.String; empty if the copy belongs to no release
	Forbidden bool   // the copier may not read Secrets
	Found     bool
	// Object is the copy's definition in projectcalico.org/v3 in the newest revision, or nil. It is never written to the
	// copy: the release's Secret is writable by users who have no right to write the copy.
	Object *unstructured.Unstructured
}

// unwritten returns the fields and labels in which a copy differs from a release's object.
func unwritten(o, object *unstructured.Unstructured) (paths []string) {
	have, want := specOf(o), specOf(object)
	for field, value := range want {
		unset := field == "disabled" && value == false && have[field] == nil
		if !unset && !Equal(value, have[field]) {
			paths = append(paths, ".spec."+field)
		}
	}
	for field := range have {
		if isSurplus(o, field, fieldsOf(want)) && !isBuiltin(o) {
			paths = append(paths, ".spec."+field)
		}
	}
	slices.Sort(paths)
	if slices.Contains(selectedKinds, o.GetKind()) {
		copied := o.GetLabels()
		maps.DeleteFunc(copied, func(key, _ string) bool {
			_, wanted := object.GetLabels()[key]
			return !wanted && !slices.Contains(listed(o, labelsAnnotation), key)
		})
		if !maps.Equal(replace(copied, chartLabels), replace(object.GetLabels(), chartLabels)) {
			paths = append(paths, ".metadata.labels")
		}
	}
	return paths
}
