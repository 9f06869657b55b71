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

// TestServices checks that Services and slices are joined in either order, and that only changes are published.
func TestServices(t *testing.T) {
	var published []string
	s := NewServices(func(id model.ServiceID, now *model.Service) {
		if now == nil {
			published = append(published, id.Name+" gone")
			return
		}
		published = append(published, fmt.Sprintf("%s %v %v %v ready %v pref %d %v", id.Name, now.ClusterIPs, now.ExternalIPs, now.LoadBalancerIPs, now.Ready, now.LocalPref, now.Communities))
	})
	opt := Options{Node: "n1", NamespaceLabels: true}
	set := func(o metav1.Object) { s.Set(Check(o, opt)) }
	says := func(what string, want ...string) {
		t.Helper()
		if strings.Join(published, "\n") != strings.Join(want, "\n") {
			t.Errorf("%s: published %q, want %q", what, published, want)
		}
		published = nil
	}
	service := func(change func(*corev1.Service)) *corev1.Service {
		out := &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"},
			Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, ClusterIP: "10.96.0.9", ClusterIPs: []string{"10.96.0.9", "fd00:96::9"}},
		}
		change(out)
		return out
	}
	slice := func(name string, kind discoveryv1.AddressType, endpoints ...discoveryv1.Endpoint) *discoveryv1.EndpointSlice {
		return &discoveryv1.EndpointSlice{
			ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: "web"}},
			AddressType: kind, Endpoints: endpoints, Ports: []discoveryv1.EndpointPort{{Port: new(int32)}},
		}
	}
	on := func(node string, ready *bool) discoveryv1.Endpoint {
		return discoveryv1.Endpoint{NodeName: &node, Conditions: discoveryv1.EndpointConditions{Ready: ready}}
	}
	yes, no := true, false

	set(slice("a", discoveryv1.AddressTypeIPv4, on("n2", nil), on("n1", &yes), on("n3", &no), on("n1", &yes)))
	says("a slice without its Service")
	set(service(func(s *corev1.Service) {}))
	says("the Service", "web [10.96.0.9 fd00:96::9] [] [] ready [[n1 n2] []] pref 0 []")
	set(slice("b", discoveryv1.AddressTypeIPv6, on("n3", &yes)))
	says("the other family", "web [10.96.0.9 fd00:96::9] [] [] ready [[n1 n2] [n3]] pref 0 []")
	set(slice("a", discoveryv1.AddressTypeIPv4, on("n1", &yes), on("n1", &yes), on("n2", &yes)))
	says("the same endpoints in another order")
	set(service(func(s *corev1.Service) {
		s.Annotations = map[string]string{AnnotationCommunities: "65000:2, 65000:1,nonsense", AnnotationLocalPref: "200"}
		s.Spec.ExternalIPs = []string{"203.0.113.7", "0.0.0.0"}
		proxied := corev1.LoadBalancerIPModeProxy
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.7"}, {Hostname: "x"}, {IP: "192.0.2.8", IPMode: &proxied}}
	}))
	says("addresses and annotations", "web [10.96.0.9 fd00:96::9] [203.0.113.7] [192.0.2.7] ready [[n1 n2] [n3]] pref 200 [65000:1 65000:2]")
	set(service(func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeExternalName }))
	says("no addresses any more", "web gone")
	set(service(func(s *corev1.Service) {}))
	s.Remove(model.Object{Kind: KindEndpointSlice, Namespace: "shop", Name: "a"})
	says("back, and then without IPv4 endpoints", "web [10.96.0.9 fd00:96::9] [] [] ready [[n1 n2] [n3]] pref 0 []", "web [10.96.0.9 fd00:96::9] [] [] ready [[] [n3]] pref 0 []")
	s.Remove(model.Object{Kind: KindService, Namespace: "shop", Name: "web"})
	s.Remove(model.Object{Kind: KindEndpointSlice, Namespace: "shop", Name: "b"})
	says("gone", "web gone")
	if len(s.services)+len(s.sliceOwner) != 0 {
		t.Errorf("left: %v, %v", s.services, s.sliceOwner)
	}
}

// TestEndpoints checks that Service.Ready lists the nodes of the endpoints that kube-proxy would use.
func TestEndpoints(t *testing.T) {
	yes, no, port, n1, n2 := true, false, int32(8080), "n1", "n2"
	ports := []discoveryv1.EndpointPort{{Port: &port}}
	ready := discoveryv1.EndpointConditions{Ready: &yes, Serving: &yes, Terminating: &no}
	starting := discoveryv1.EndpointConditions{Ready: &no, Serving: &no, Terminating: &no}
	ending := discoveryv1.EndpointConditions{Ready: &no, Serving: &yes, Terminating: &yes}
	broken := discoveryv1.EndpointConditions{Ready: &no, Serving: &no, Terminating: &yes}
	on := func(node *string, is discoveryv1.EndpointConditions) discoveryv1.Endpoint {
		return discoveryv1.Endpoint{NodeName: node, Conditions: is}
	}
	for _, c := range []struct {
		name   string
		folder bool
		ports  [2][]discoveryv1.EndpointPort // of two slices
		a, b   discoveryv1.Endpoint          // one in each
		want   string
	}{
		{"one is terminating, one is ready", false, [2][]discoveryv1.EndpointPort{ports, ports}, on(&n1, ending), on(&n2, ready), "[n2]"},
		{"one is terminating, one is starting", false, [2][]discoveryv1.EndpointPort{ports, ports}, on(&n1, ending), on(&n2, starting), "[n1]"},
		{"one is terminating and not serving", false, [2][]discoveryv1.EndpointPort{ports, ports}, on(&n1, broken), on(&n2, starting), "[]"},
		{"one of two ports has endpoints", false, [2][]discoveryv1.EndpointPort{ports, nil}, on(&n1, ready), on(&n2, ready), "[n1]"},
		{"ports are optional in a directory datastore", true, [2][]discoveryv1.EndpointPort{}, on(&n1, ready), on(&n2, ready), "[n1 n2]"},
	} {
		var got []string
		s := NewServices(func(_ model.ServiceID, now *model.Service) { got = now.Ready[0] })
		opt := Options{Node: "n1", NamespaceLabels: !c.folder}
		s.Set(Check(&corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}, Spec: corev1.ServiceSpec{ClusterIP: "10.96.0.9"}}, opt))
		for i, e := range []discoveryv1.Endpoint{c.a, c.b} {
			s.Set(Check(&discoveryv1.EndpointSlice{
				ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint(i), Labels: map[string]string{discoveryv1.LabelServiceName: "web"}},
				AddressType: discoveryv1.AddressTypeIPv4, Endpoints: []discoveryv1.Endpoint{e}, Ports: c.ports[i],
			}, opt))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: served by %v, want %s", c.name, got, c.want)
		}
	}
}

// TestProxied checks that spec.loadBalancerIP is no fallback for a load balancer address with ipMode Proxy.
func TestProxied(t *testing.T) {
	proxied := corev1.LoadBalancerIPModeProxy
	o := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}, Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, LoadBalancerIP: "192.0.2.8"},
		Status: corev1.ServiceStatus{LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: "192.0.2.8", IPMode: &proxied}}}},
	}
	if s, ok := Check(o, Options{Node: "n1"}).value.(model.Service); !ok || len(s.LoadBalancerIPs) > 0 || s.ProxiedIPs == nil || len(*s.ProxiedIPs) != 1 {
		t.Errorf("%+v", s)
	}
}
