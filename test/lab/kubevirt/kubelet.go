package kubevirt

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
)

// LabKubelet is the Kubelet of a lab whose nodes have the names of their Nodes.
type LabKubelet struct {
	Lab     *lab.Lab
	Cluster *kubelab.Cluster
}

// Sandbox returns the pod's sandbox, or nil.
func (k LabKubelet) Sandbox(pod *corev1.Pod) *lab.Pod {
	return k.Lab.Node(pod.Spec.NodeName).Pod(pod.Name)
}

// Start calls ADD once and writes the Pod's status.
func (k LabKubelet) Start(ctx context.Context, pod *corev1.Pod) (err error) {
	node := k.Lab.Node(pod.Spec.NodeName)
	p := k.Sandbox(pod)
	if p != nil && len(p.Addresses) == 0 { // left by a failed ADD whose DEL failed too
		if err := node.DeletePod(ctx, pod.Name); err != nil {
			return err
		}
		p = nil
	}
	if p == nil {
		if p, err = node.AddPod(ctx, pod.Name, lab.PodOptions{Namespace: pod.Namespace, UID: string(pod.UID)}); err != nil {
			return err
		}
	}
	return k.Cluster.SetRunning(ctx, pod.Namespace, pod.Name, p.Addresses)
}

// Stop calls DEL and writes the Pod's phase. The status keeps its addresses, as with kubelet.
func (k LabKubelet) Stop(ctx context.Context, pod *corev1.Pod) error {
	if p := k.Sandbox(pod); p != nil {
		if err := p.Node().DeletePod(ctx, pod.Name); err != nil {
			return err
		}
	}
	patch := []byte(`{"status": {"phase": "Succeeded"}}`)
	_, err := k.Cluster.Core.Pods(pod.Namespace).Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	return ignoreNotFound(err)
}
