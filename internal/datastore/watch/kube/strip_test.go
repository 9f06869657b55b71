package kube

import (
	"maps"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// TestStripKeepsPodInput checks that a listed pod, which is stripped, yields the same input as the whole object.
func TestStripKeepsPodInput(t *testing.T) {
	whole := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", UID: "u", Labels: map[string]string{"app": "web"}, Annotations: map[string]string{
			"qos.projectcalico.org/egressBandwidth":       "10M",
			"qos.projectcalico.org/ingressMaxConnections": "1",
			"cni.projectcalico.org/ipv4pools":             `["blue"]`,
			watch.AnnotationAllowedSources:                `["192.0.2.0/24"]`,
			annotationStatic:                              "hash",
			"example.com/unrelated":                       "text",
		}},
		Spec: corev1.PodSpec{
			NodeName: "n1", ServiceAccountName: "web",
			Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: 80}}}},
		},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIPs: []corev1.PodIP{{IP: "10.0.0.1"}}},
	}
	obj, err := stripPodForPolicy(whole.DeepCopy())
	if err != nil {
		t.Fatal(err)
	}
	stripped := obj.(*corev1.Pod)
	want, _ := readPodForPolicy(pod{}, whole)
	got, _ := readPodForPolicy(pod{}, stripped)
	if !got.policy.Equal(want.policy) || got.policy.Limits == (model.Limits{}) {
		t.Errorf("policy input %+v, want %+v", got.policy, want.policy)
	}
	if got.uid != want.uid || got.static != want.static || !maps.Equal(got.annotations, want.annotations) {
		t.Errorf("CNI input %+v, want %+v", got, want)
	}
	if _, kept := stripped.Annotations["example.com/unrelated"]; kept {
		t.Error("an unrelated annotation is kept")
	}
}
