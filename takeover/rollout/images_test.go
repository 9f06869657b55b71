package rollout

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// TestPullPodResources checks that a ResourceQuota on requests or limits admits the pod.
func TestPullPodResources(t *testing.T) {
	var ds appsv1.DaemonSet
	ds.Spec.Template.Spec.InitContainers = []corev1.Container{{Name: "install-cni", Image: "cni"}}
	ds.Spec.Template.Spec.Containers = []corev1.Container{{Name: "calico-node", Image: "node"}}
	for _, c := range pullPod(&ds, "n1").Spec.Containers {
		for _, list := range []corev1.ResourceList{c.Resources.Requests, c.Resources.Limits} {
			if list.Cpu().IsZero() || list.Memory().IsZero() {
				t.Errorf("container %s has the resources %v", c.Name, c.Resources)
			}
		}
	}
}
