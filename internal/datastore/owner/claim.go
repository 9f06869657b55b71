// Package owner reads the workloads that own persistent addresses: KubeVirt's virtual machines and StatefulSets.
//
// It verifies a pod against its owner's object. No object records who created a pod, and the controllers of both kinds
// accept forged pods as their own. The admission policy causeway-address-owners therefore guards the fields of a Claim.
package owner

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/model"
)

// Claim is a pod's unverified request for persistent addresses. It is part of the agent's file of saved pods.
type Claim struct {
	// Kind is a kind of model.AddressOwner, or empty if the pod's controller has none of them.
	Kind string `json:"kind,omitempty"`
	Name string `json:"name,omitempty"`
	UID  string `json:"uid,omitempty"`
	// MigrationUID stays on a pod after the migration for which it was created.
	MigrationUID string `json:"migrationUID,omitempty"`
	// Annotation is the value of model.AnnotationPersistentAddresses.
	Annotation string `json:"annotation,omitempty"`
}

// ReadClaim returns nil for a pod that has neither the annotation nor a virtual machine.
func ReadClaim(pod metav1.Object) *Claim {
	annotation := pod.GetAnnotations()[model.AnnotationPersistentAddresses]
	ref := metav1.GetControllerOfNoCopy(pod)
	switch {
	case refersTo(ref, kubeVirt.String(), kindInstance):
		return &Claim{Kind: model.KindVirtualMachine, Name: ref.Name, UID: string(ref.UID), MigrationUID: pod.GetLabels()[labelMigration], Annotation: annotation}
	case annotation == "":
		return nil
	case refersTo(ref, "apps/v1", model.KindStatefulSet):
		return &Claim{Kind: model.KindStatefulSet, Name: ref.Name, UID: string(ref.UID), Annotation: annotation}
	}
	return &Claim{Annotation: annotation}
}

// KeepClaim copies the fields that ReadClaim reads to a stripped pod, if the pod has a claim.
func KeepClaim(to *metav1.ObjectMeta, pod metav1.Object) {
	claim := ReadClaim(pod)
	if claim == nil {
		return
	}
	to.OwnerReferences = pod.GetOwnerReferences()
	to.Labels = pod.GetLabels()
	if claim.Annotation != "" {
		metav1.SetMetaDataAnnotation(to, model.AnnotationPersistentAddresses, claim.Annotation)
	}
}

// Equal reports whether two claims, which may be nil, are the same.
func (c *Claim) Equal(other *Claim) bool {
	if c == nil || other == nil {
		return c == other
	}
	return *c == *other
}

func refersTo(ref *metav1.OwnerReference, apiVersion, kind string) bool {
	return ref != nil && ref.APIVersion == apiVersion && ref.Kind == kind
}
