package main

import (
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
)

func TestEndpointFindsThePodsNode(t *testing.T) {
	kubeconfig := (&fleettest.Cluster{
		Nodes: []string{"a", "b"},
		Pods:  []corev1.Pod{{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}, Spec: corev1.PodSpec{NodeName: "b"}}},
		Run:   func(_ context.Context, node string, _ []string) (string, error) { return "from " + node, nil },
	}).Start(t)
	out, err := run("endpoint", "shop/web", "--kubeconfig", kubeconfig, "--timeout", "5m")
	if err != nil || !strings.Contains(out, "from b") {
		t.Errorf("got %q, %v", out, err)
	}
}
