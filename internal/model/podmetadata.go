package model

// PodMetadata holds the metadata of a pod and its namespace that a CNI ADD needs.
type PodMetadata struct {
	// Known reports whether the pod and its namespace were found. The other fields are empty otherwise.
	Known bool
	// UID is the UID of the Pod object. For a static pod this is the mirror pod's UID, which differs from K8S_POD_UID.
	UID string
	// Annotations and NamespaceAnnotations hold the annotations of cni.projectcalico.org.
	Annotations, NamespaceAnnotations map[string]string
	// NamespaceLabels is not nil if Known is set.
	NamespaceLabels map[string]string
	Persistence
}
