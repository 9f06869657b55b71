package model

// The annotations in which Calico records a pod's addresses, as host prefixes, and its sandbox.
const (
	AnnotationPodIP       = "cni.projectcalico.org/podIP"
	AnnotationPodIPs      = "cni.projectcalico.org/podIPs" // separated by commas
	AnnotationContainerID = "cni.projectcalico.org/containerID"
)

// LocalPod is the Pod object of a pod on this node.
type LocalPod struct {
	Namespace, Name string
	// StaticUID is the UID under which the runtime knows a static pod.
	UID, StaticUID string
	// Annotations has those of cni.projectcalico.org. It must not be changed.
	Annotations map[string]string
}
