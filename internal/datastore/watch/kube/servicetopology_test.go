package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// TestStripKeepsTopology checks the settings that the balancer reports as ignored.
func TestStripKeepsTopology(t *testing.T) {
	var got *model.Forwarding
	joined := watch.NewServices(func(_ model.ServiceID, s *model.Service) { got = s.Forwarding })
	set := func(o any, err error) {
		if err != nil {
			t.Fatal(err)
		}
		joined.Set(watch.Check(o.(metav1.Object), watch.Options{}))
	}
	meta := metav1.ObjectMeta{Namespace: "shop", Name: "web", Labels: map[string]string{discoveryv1.LabelServiceName: "web"}}
	for _, c := range []struct {
		distribution      *string
		annotation, value string
		want              string
	}{
		{distribution: new("PreferClose"), want: ".spec.trafficDistribution"},
		{annotation: corev1.AnnotationTopologyMode, value: "Auto", want: "the annotation service.kubernetes.io/topology-mode"},
		{annotation: corev1.DeprecatedAnnotationTopologyAwareHints, value: "auto", want: "the annotation service.kubernetes.io/topology-aware-hints"},
		{annotation: corev1.AnnotationTopologyMode, value: "Disabled"},
	} {
		s := &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{ExternalIPs: []string{"192.0.2.1"}, TrafficDistribution: c.distribution}}
		s.Annotations = map[string]string{c.annotation: c.value}
		set(stripService(s))
		if got.Topology != c.want || got.Hints {
			t.Errorf("%+v: %+v", c, got)
		}
	}
	for _, hints := range []*discoveryv1.EndpointHints{{ForZones: []discoveryv1.ForZone{{Name: "a"}}}, nil} {
		e := discoveryv1.Endpoint{Addresses: []string{"10.244.0.1"}, Hints: hints}
		set(stripSlice(&discoveryv1.EndpointSlice{ObjectMeta: meta, AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{e}}))
		if got.Hints != (hints != nil) {
			t.Errorf("%v: %+v", hints, got)
		}
	}
}
