package calicov1

import (
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
)

const calicoctl = "calicoctl"

// otherManagers are the field managers that apply no files: Calico's programs, and edits by
// hand. libcalico-go sets no User-Agent, so most of Calico's writes have Go's default.
var otherManagers = []string{
	"Go-http-client", "calico", "calico-ipam", "calico-node", "calico-felix", "calico-typha", "kube-controllers", "apiserver",
	"operator", "before-first-apply", "kubectl-patch", "kubectl-edit", Name,
}

// writer returns the tool that writes a stored object. It is empty for Calico and for the clients of its API server.
func writer(o *unstructured.Unstructured) string {
	view := o.DeepCopy()
	convert.View(view)
	if manager := fileManager(o.GetManagedFields()); manager != "" {
		return manager
	}
	inner, direct := innerMetadata(o)
	switch labels := view.GetLabels(); {
	case strings.Contains(view.GetAnnotations()[corev1.LastAppliedConfigAnnotation], convert.Stored.String()):
		return "kubectl"
	case isDefault(o), labels["projectcalico.org/created-by"] != "", labels["app.kubernetes.io/managed-by"] == "tigera-operator":
		return ""
	case o.GetKind() == v3.KindFelixConfiguration && strings.HasPrefix(o.GetName(), "node."): // calico-node creates these
		return ""
	case direct:
		return "an unknown client"
	case len(inner.ManagedFields) == 0 && inner.Annotations[corev1.LastAppliedConfigAnnotation] == "":
		return calicoctl // a write through the API server has one of these
	}
	return ""
}

// isDefault reports whether Calico creates an object of this name itself.
func isDefault(o *unstructured.Unstructured) bool {
	return isBuiltin(o) || o.GetKind() == v3.KindIPPool && (o.GetName() == "default-ipv4-ippool" || o.GetName() == "default-ipv6-ippool")
}

// hasNoFile reports whether o is a pool or a default configuration that no file of projectcalico.org/v3 defines. Users patch
// these by hand, and `kubectl patch ippool` selects crd.projectcalico.org: discovery sorts the groups of CRDs by name.
func hasNoFile(o *unstructured.Unstructured) bool {
	inner, _ := innerMetadata(o)
	return mergesFields(o.GetKind()) && (o.GetKind() == v3.KindIPPool || isBuiltin(o)) &&
		fileManager(inner.ManagedFields) == "" && inner.Annotations[corev1.LastAppliedConfigAnnotation] == ""
}

// innerMetadata returns the metadata that libcalico-go has stored. direct is set if another client wrote the object.
func innerMetadata(o *unstructured.Unstructured) (inner metav1.ObjectMeta, direct bool) {
	err := json.Unmarshal([]byte(o.GetAnnotations()["projectcalico.org/metadata"]), &inner)
	return inner, err != nil
}

// fileManager returns a tool that has applied a file with a spec, or "".
func fileManager(fields []metav1.ManagedFieldsEntry) string {
	for _, f := range fields {
		if ownsSpec(f) && !slices.Contains(otherManagers, f.Manager) {
			return f.Manager
		}
	}
	return ""
}

// selectOriginals returns the stored objects that stay in crd.projectcalico.org/v1, and the tools that write them.
func selectOriginals(objects []*unstructured.Unstructured, installer takeover.Installer) (kept map[*unstructured.Unstructured]bool, writers []string) {
	kept = map[*unstructured.Unstructured]bool{}
	tiers := map[string]bool{}
	if installer == takeover.Kubespray {
		writers = []string{calicoctl}
	}
	for _, o := range objects {
		if w := writer(o); w != "" {
			kept[o], tiers[tierOf(o)], writers = true, true, append(writers, w)
		}
	}
	slices.Sort(writers)
	for _, o := range objects {
		// calicoctl reads the Tier of each policy.
		kept[o] = kept[o] || hasNoFile(o) || o.GetKind() == v3.KindTier && (tiers[o.GetName()] || isBuiltin(o)) && slices.Contains(writers, calicoctl)
	}
	return kept, slices.Compact(writers)
}
