package watch

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/model"
)

func TestEndpointCounts(t *testing.T) {
	ready := func(node string, addresses ...string) discoveryv1.Endpoint {
		return discoveryv1.Endpoint{NodeName: &node, Addresses: addresses}
	}
	terminating := func(node, address string) discoveryv1.Endpoint {
		e := ready(node, address)
		e.Conditions = discoveryv1.EndpointConditions{Ready: new(false), Terminating: new(true)}
		return e
	}
	for name, c := range map[string]struct {
		slices [][]discoveryv1.Endpoint
		want   string
	}{
		"in two slices":    {[][]discoveryv1.Endpoint{{ready("b", "10.0.0.1"), ready("a", "10.0.0.2")}, {ready("b", "10.0.0.3"), ready("b", "10.0.0.1")}}, "[a b] [1 2]"},
		"no addresses":     {[][]discoveryv1.Endpoint{{ready("a"), ready("a")}}, "[a] [2]"},
		"some terminating": {[][]discoveryv1.Endpoint{{ready("a", "10.0.0.1"), terminating("a", "10.0.0.2")}, {terminating("b", "10.0.0.3")}}, "[a] [1]"},
		"all terminating":  {[][]discoveryv1.Endpoint{{terminating("a", "10.0.0.1")}, {terminating("a", "10.0.0.2")}}, "[a] [2]"},
	} {
		var got string
		s := NewServices(func(_ model.ServiceID, now *model.Service) { got = fmt.Sprint(now.Ready[0], now.Endpoints[0]) })
		s.Set(Check(&corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}}, Options{}))
		for i, endpoints := range c.slices {
			meta := metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint(i), Labels: map[string]string{discoveryv1.LabelServiceName: "web"}}
			s.Set(Check(&discoveryv1.EndpointSlice{ObjectMeta: meta, AddressType: discoveryv1.AddressTypeIPv4, Endpoints: endpoints}, Options{}))
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestSteering(t *testing.T) {
	for _, c := range []struct {
		key, value string
		want       model.Steering
		problems   int
	}{
		{AnnotationAdvertiseFrom, " ", model.Steering{}, 0},
		{AnnotationAdvertiseFrom, "has( edge )\n", model.Steering{AdvertiseFrom: "has(edge)"}, 0},
		{AnnotationAdvertiseFrom, "role=edge", model.Steering{AdvertiseFrom: model.InvalidSelector}, 1},
		{AnnotationAdvertiseFrom, strings.Repeat("has(a) || ", 200) + "all()", model.Steering{AdvertiseFrom: model.InvalidSelector}, 1},
		{AnnotationLinkBandwidth, "transitive", model.Steering{LinkBandwidth: model.BandwidthTransitive}, 1}, // the traffic policy is Cluster
		{AnnotationLinkBandwidth, "none", model.Steering{LinkBandwidth: model.BandwidthNone}, 0},
		{AnnotationLinkBandwidth, "10G", model.Steering{}, 1},
	} {
		o := Check(&corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", Annotations: map[string]string{c.key: c.value}}}, Options{})
		if s, ok := o.value.(model.Service); !ok || s.Steering != c.want || len(s.Problems) != c.problems {
			t.Errorf("%s: %.20q: %+v, %v", c.key, c.value, o.value, o.Problems)
		}
	}
}
