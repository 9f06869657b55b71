package kube

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/model"
)

func TestAnnotatedPods(t *testing.T) {
	const one, both = model.AnnotationPodIP, model.AnnotationPodIPs
	for name, c := range map[string]struct {
		annotations map[string]string
		status      []corev1.PodIP
		want        string
	}{
		"both families":      {annotations: map[string]string{one: "10.9.0.1/32", both: "10.9.0.1/32,fd09::1/128"}, want: "n2 [10.9.0.1 fd09::1]"},
		"only podIP":         {annotations: map[string]string{one: "10.9.0.1/32"}, want: "n2 [10.9.0.1]"},
		"the status has one": {annotations: map[string]string{both: "10.9.0.1/32"}, status: []corev1.PodIP{{IP: "10.9.0.2"}}},
		"after DEL":          {annotations: map[string]string{one: "", both: ""}},
		"a network":          {annotations: map[string]string{both: "10.9.0.0/24"}},
		"three addresses":    {annotations: map[string]string{both: "10.9.0.1/32,10.9.0.2/32,10.9.0.3/32"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, got := policySource(t), ""
			s.cfg.AnnotatedPod = func(node string, p announce.Pod) { got = fmt.Sprint(node, " ", p.Addresses) }
			remote := s.otherPods()
			p := manyPod(1)
			p.Spec.NodeName, p.Status.PodIPs = "n2", c.status
			for _, p.Annotations = range []map[string]string{nil, c.annotations} { // the pod is bound before it is annotated
				stripped, err := remote.strip(p)
				if err != nil {
					t.Fatal(err)
				}
				remote.contents.set(stripped.(metav1.Object))
			}
			if got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}
