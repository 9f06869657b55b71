package kube

import (
	"fmt"
	"runtime"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/model"
)

var somePort = []discoveryv1.EndpointPort{{Port: new(int32(8080))}}

// TestServicesMemory bounds the heap that the watches retain for each Service, and for each endpoint.
func TestServicesMemory(t *testing.T) {
	const services, maxPerService, maxPerEndpoint = 2000, 2300, 42
	live := func() int {
		runtime.GC()
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	retained := func(endpoints int) int {
		s := policySource(t)
		nodes := 0
		s.cfg.Service = func(_ model.ServiceID, now *model.Service) { nodes += len(now.Ready[0]) }
		s.cfg.ServicesRead = func() {}
		before := live()
		f := s.newServiceFeeds(func() {})
		for i := range services {
			meta := metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint("service-", i)}
			service := &corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{ClusterIP: fmt.Sprintf("10.96.%d.%d", i/250, 1+i%250)}}
			slice := &discoveryv1.EndpointSlice{ObjectMeta: meta, AddressType: discoveryv1.AddressTypeIPv4, Ports: somePort}
			slice.Labels = map[string]string{discoveryv1.LabelServiceName: meta.Name}
			for k := range endpoints {
				slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{"10.0.0.1"}, NodeName: new(fmt.Sprint("node-", (i+k)%50))})
			}
			f.feeds[0].contents.set(service)
			f.feeds[1].contents.set(slice)
		}
		after := live()
		runtime.KeepAlive(f)
		if nodes != services*endpoints {
			t.Fatalf("%d ready nodes were published, want %d", nodes, services*endpoints)
		}
		return (after - before) / services
	}
	one, many := retained(1), retained(41)
	perEndpoint := (many - one) / 40
	t.Logf("%d bytes for each Service, %d for each endpoint", one, perEndpoint)
	if one > maxPerService || perEndpoint > maxPerEndpoint {
		t.Errorf("want at most %d and %d bytes", maxPerService, maxPerEndpoint)
	}
}
