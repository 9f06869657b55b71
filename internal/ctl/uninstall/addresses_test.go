package uninstall

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// TestSharedAddress checks that an address counts as Causeway's for each Service that its allocation lists.
func TestSharedAddress(t *testing.T) {
	handle := "lb-1"
	attrs := map[string]string{"namespace": "dns", "service": "tcp", "service/dns/udp": "lb-2 any"}
	allocated := allocations{netip.MustParseAddr("192.0.2.1"): servicesOf(v3.AllocationAttribute{HandleID: &handle, ActiveOwnerAttrs: attrs})}
	for name, want := range map[string]int{"tcp": 0, "udp": 0, "other": 1} {
		svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "dns", Name: name}}
		svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}}
		if got := allocated.foreignIngress(svc); len(got) != want {
			t.Errorf("Service %s has the foreign entries %v, want %d", name, got, want)
		}
	}
}
