package release

import (
	"strings"

	"github.com/causeway-net/causeway/internal/datastore/watch/file"
)

const (
	helmName      = "meta.helm.sh/release-name"
	helmNamespace = "meta.helm.sh/release-namespace"
	helmPolicy    = "helm.sh/resource-policy"
	fluxName      = "kustomize.toolkit.fluxcd.io/name"
	fluxPrune     = "kustomize.toolkit.fluxcd.io/prune"
	argoTracking  = "argocd.argoproj.io/tracking-id"
	argoOptions   = "argocd.argoproj.io/sync-options"
)

var ownerAnnotations = []string{helmName, helmNamespace, helmPolicy, fluxPrune, argoTracking, argoOptions}

// Owner is a Helm release, a Flux Kustomization or an Argo CD Application.
type Owner struct {
	Name string
	// Namespace is set for Helm, whose releases can have the same name in several namespaces.
	Namespace string
}

// OwnerOf returns the owner of an object in the cluster, or the zero Owner.
func OwnerOf(m file.Manifest) Owner {
	if name := annotation(m.Content, helmName); name != "" {
		return Owner{name, annotation(m.Content, helmNamespace)}
	}
	if name := label(m.Content, fluxName); name != "" {
		return Owner{Name: name}
	}
	// The ID is APPLICATION:GROUP/KIND:NAMESPACE/NAME. Operators copy it to other objects, which Argo CD then ignores.
	id := annotation(m.Content, argoTracking)
	if !strings.HasSuffix(id, "/"+m.Key.Name) {
		return Owner{}
	}
	name, _, _ := strings.Cut(id, ":")
	return Owner{Name: name}
}

// Is reports whether the owner has the name and the namespace that a user has given.
func (o Owner) Is(named Owner) bool {
	return o.Name != "" && o.Name == named.Name && (o.Namespace == "" || o.Namespace == named.Namespace)
}

// Kept reports whether an object's owner leaves it in the cluster when the release no longer has it.
func Kept(m file.Manifest) bool {
	helm := annotation(m.Content, helmPolicy) == "keep"
	flux := annotation(m.Content, fluxPrune) == "disabled" || label(m.Content, fluxPrune) == "disabled"
	argo := annotation(m.Content, argoTracking) != "" && strings.Contains(annotation(m.Content, argoOptions), "Prune=false")
	return helm || flux || argo
}
