package node

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestContainerRuntime(t *testing.T) {
	var r Reporter
	if _, known := r.ContainerRuntime(); known {
		t.Error("known before the Node was read")
	}
	const want = "containerd://1.7.27"
	r.node = slim(&corev1.Node{Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{ContainerRuntimeVersion: want}}})
	if got, known := r.ContainerRuntime(); got != want || !known {
		t.Errorf("got %q, %v", got, known)
	}
}
