package kube

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// TestStripKeepsSteering checks that stripped objects keep the annotations, and the addresses that identify duplicates.
func TestStripKeepsSteering(t *testing.T) {
	meta := metav1.ObjectMeta{
		Namespace: "shop", Name: "web", Labels: map[string]string{discoveryv1.LabelServiceName: "web"},
		Annotations: map[string]string{watch.AnnotationAdvertiseFrom: "has(edge)", watch.AnnotationLinkBandwidth: "transitive"},
	}
	var got *model.Service
	joined := watch.NewServices(func(_ model.ServiceID, s *model.Service) { got = s })
	set := func(o any, err error) {
		if err != nil {
			t.Fatal(err)
		}
		joined.Set(watch.Check(o.(metav1.Object), watch.Options{}))
	}
	e := discoveryv1.Endpoint{Addresses: []string{"10.244.0.1"}, NodeName: new("n1")}
	set(stripService(&corev1.Service{ObjectMeta: meta}))
	set(stripSlice(&discoveryv1.EndpointSlice{ObjectMeta: meta, AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{e, e}}))
	if got.AdvertiseFrom != "has(edge)" || got.LinkBandwidth != model.BandwidthTransitive || got.EndpointsOn("n1", false) != 1 {
		t.Errorf("%+v", got)
	}
}
