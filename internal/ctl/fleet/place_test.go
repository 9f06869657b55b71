package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/explain"
)

// places returns a cluster with one object for each kind of name.
func places() *fleettest.Cluster {
	object := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "shop", Name: name} }
	lent, own, virtual := 0, "host:a", "virtual:load-balancer"
	return &fleettest.Cluster{
		Nodes: []string{"a", "b"}, Addresses: map[string][]string{"a": {"192.0.2.1", "fd00::1"}, "b": {"192.0.2.2"}},
		Pods: []corev1.Pod{
			{ObjectMeta: object("web"), Spec: corev1.PodSpec{NodeName: "a"}, Status: corev1.PodStatus{PodIPs: []corev1.PodIP{{IP: "10.1.0.1"}, {IP: "fd01::1"}}}},
			{ObjectMeta: object("new")},
		},
		Services: []corev1.Service{
			{ObjectMeta: object("front"), Spec: corev1.ServiceSpec{ClusterIPs: []string{"10.96.0.1"}, Ports: []corev1.ServicePort{{Port: 80}, {Port: 53, Protocol: corev1.ProtocolUDP}}}},
			{ObjectMeta: object("typo"), Spec: corev1.ServiceSpec{ClusterIPs: []string{"10.96.0.2"}, Ports: []corev1.ServicePort{{Port: 80}}, Selector: map[string]string{"app": "wbe"}}},
			{ObjectMeta: object("sick"), Spec: corev1.ServiceSpec{ClusterIPs: []string{"10.96.0.3"}, Ports: []corev1.ServicePort{{Port: 80}}, Selector: map[string]string{"app": "sick"}}},
			{
				ObjectMeta: object("lb"), Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, ClusterIPs: []string{"10.96.0.4"}, Ports: []corev1.ServicePort{{Port: 80}}},
				Status: corev1.ServiceStatus{LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: "198.51.100.1"}}}},
			},
			{ObjectMeta: object("headless"), Spec: corev1.ServiceSpec{ClusterIPs: []string{"None"}, Ports: []corev1.ServicePort{{Port: 80}}}},
		},
		Slices: []discoveryv1.EndpointSlice{slice("front", true), slice("front", false), slice("sick", false)},
		Blocks: []v3.IPAMBlock{{Spec: v3.IPAMBlockSpec{
			CIDR: "10.1.0.0/30", Affinity: &own, Allocations: []*int{nil, nil, &lent, nil}, Attributes: []v3.AllocationAttribute{{ActiveOwnerAttrs: map[string]string{"node": "b"}}},
		}}, {Spec: v3.IPAMBlockSpec{
			CIDR: "198.51.100.0/31", Affinity: &virtual, Allocations: []*int{nil, &lent},
			Attributes: []v3.AllocationAttribute{{ActiveOwnerAttrs: map[string]string{"namespace": "shop", "service": "lb"}}},
		}}},
	}
}

// slice returns an EndpointSlice with one endpoint.
func slice(service string, ready bool) discoveryv1.EndpointSlice {
	return discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint(service, "-", ready), Labels: map[string]string{discoveryv1.LabelServiceName: service}},
		Endpoints:  []discoveryv1.Endpoint{{Addresses: []string{"10.1.0.9"}, Conditions: discoveryv1.EndpointConditions{Ready: &ready, Serving: &ready}}},
	}
}

// TestUnserved checks the explanation for a Service without ready pods.
func TestUnserved(t *testing.T) {
	f := open(t, places(), time.Minute)
	for name, want := range map[string]string{"shop/typo": "no running pod has the labels app=wbe", "shop/sick": "the only pod of Service shop/sick is not ready"} {
		if p, err := f.Find(t.Context(), name); err != nil || p.Unserved == nil || p.Unserved.Verdict != explain.Stops || !strings.Contains(p.Unserved.What, want) {
			t.Errorf("%s: %+v %v, want %s", name, p.Unserved, err, want)
		}
	}
}

func TestFind(t *testing.T) {
	f := open(t, places(), time.Minute)
	for name, want := range map[string]string{
		"shop/web": "{Pod shop/web a [10.1.0.1 fd01::1] [] [] <nil> [] false  false}", "shop/front": "{Service shop/front  [10.96.0.1] [{6 80} {17 53}] [10.1.0.9] <nil> [] false  false}", "a": "{Node a a [192.0.2.1 fd00::1] [] [] <nil> [] false  false}",
		"192.0.2.2": "{Node b b [192.0.2.2] [] [] <nil> [] false  false}", "10.1.0.1": "{10.1.0.1 a [10.1.0.1] [] [] <nil> [] false  false}", "10.1.0.2": "{10.1.0.2 b [10.1.0.2] [] [] <nil> [] false  false}", "203.0.113.1": "{203.0.113.1  [203.0.113.1] [] [] <nil> [] false  false}",
	} {
		if p, err := f.Find(t.Context(), name); err != nil || fmt.Sprint(p) != want {
			t.Errorf("%s: %v %v, want %s", name, p, err, want)
		}
	}
	for name, want := range map[string]string{"shop/nobody": explain.ErrNotFound.Error(), "c": explain.ErrNotFound.Error(), "shop/deploy/web": "specify NAMESPACE/POD", "shop/new": "no address yet", "shop/headless": "specify one of its pods"} {
		if p, err := f.Find(t.Context(), name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v %v, want %s", name, p, err, want)
		}
	}
}

// TestHop checks that the request reaches causewayctl on the node unchanged.
func TestHop(t *testing.T) {
	c := places()
	q := explain.HopRequest{Packet: explain.Packet{From: netip.MustParseAddr("10.1.0.1"), To: netip.MustParseAddr("10.1.0.2"), Protocol: 1}}
	c.Run = func(_ context.Context, node string, args []string) (string, error) {
		if len(args) != 2 || args[0] != "hop" || args[1] != q.Values().Encode() || node != "a" {
			return "", errors.New("unknown command")
		}
		text, err := json.Marshal(explain.Hop{Node: node, End: "Pod shop/web"})
		return string(text), err
	}
	f := open(t, c, time.Minute)
	if h, err := f.Hop(t.Context(), "a", q); err != nil || h.End != "Pod shop/web" {
		t.Errorf("%+v %v", h, err)
	}
	if _, err := f.Hop(t.Context(), "b", q); err == nil || err.Error() != "unknown command" {
		t.Errorf("b: %v", err)
	}
	if _, err := f.Hop(t.Context(), "c", q); !errors.Is(err, ErrNoNode) {
		t.Errorf("c: %v", err)
	}
}
