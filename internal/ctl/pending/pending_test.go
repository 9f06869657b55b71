package pending

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/serviceaddr"
)

func TestExplain(t *testing.T) {
	annotate := func(key, value string) func(*Input) {
		return func(in *Input) { in.Service.Annotations = map[string]string{key: value} }
	}
	event := func(uid types.UID, text string, at int64) corev1.Event {
		return corev1.Event{InvolvedObject: corev1.ObjectReference{UID: uid}, Reason: eventReason, Message: text, EventTime: metav1.NewMicroTime(time.Unix(at, 0))}
	}
	const noCause = "the objects show no cause"
	for _, x := range []struct {
		change func(*Input)
		want   string
	}{
		{func(*Input) {}, noCause}, // projectcalico/calico#12890: the controller does not work
		{func(in *Input) { in.Pools[0].Spec.AllowedUses = nil }, "no IPPool has allowedUses [LoadBalancer]"},
		{func(in *Input) { in.Service.Spec.IPFamilies[0] = corev1.IPv6Protocol }, "no IPv6 IPPool has"},
		{func(in *Input) { in.Pools[0].Spec.Disabled = true }, "IPPool lb assigns no addresses: .spec.disabled"},
		{func(in *Input) {
			in.Pools[0].Status = &v3.IPPoolStatus{Conditions: []metav1.Condition{{Type: "Allocatable", Status: metav1.ConditionFalse, Reason: "CIDROverlap"}}}
		}, "IPPool lb assigns no addresses: CIDROverlap"},
		{func(in *Input) { in.Pools[0].Spec.AssignmentMode = v3.AssignmentManual }, "every IPv4 IPPool"},
		{func(in *Input) { in.Blocks[0].Spec.Unallocated = nil }, "no address is free in IPPool lb (192.0.2.0/31)"},
		{func(in *Input) { in.Blocks[0].Spec.Affinity = nil }, "no address is free"},
		{func(in *Input) { in.Blocks[0].Spec.Unallocated, in.Pools[0].Spec.CIDR = nil, "192.0.2.0/30" }, noCause},
		{annotate(serviceaddr.AnnotationPools4, `["typo"]`), `annotation projectcalico.org/ipv4pools: ["typo"] names no IPv4 IPPool`},
		{annotate(serviceaddr.AnnotationPools4, `["192.0.2.0/31"]`), noCause},
		{annotate(serviceaddr.AnnotationAddresses, `["192.0.2.0"]`), noCause},
		{annotate(serviceaddr.AnnotationAddresses, `["192.0.2.1"]`), "the requested address 192.0.2.1 is in use by Service shop/old"},
		{func(in *Input) { in.Service.Spec.LoadBalancerIP = "192.0.2.1" }, "the requested address 192.0.2.1 is in use"},
		{func(in *Input) { in.Service.Spec.LoadBalancerIP, in.Service.Name = "192.0.2.1", "old" }, noCause},
		{annotate(serviceaddr.AnnotationAddresses, `["192.0.2.9"]`), "the requested address 192.0.2.9 is in no IPPool"},
		{annotate(serviceaddr.AnnotationAddresses, `["2001:db8::1"]`), "the requested address 2001:db8::1 is IPv6"},
		{annotate(serviceaddr.AnnotationAddresses, `192.0.2.0`), "is not a JSON list"},
		{annotate(serviceaddr.AnnotationAddresses, `["192.0.2.0/32"]`), "is not an IP address"},
		{annotate(serviceaddr.AnnotationAddresses, `["192.0.2.0","192.0.2.1"]`), "has two IPv4 addresses"},
		{annotate("metallb.io/address-pool", "typo"), `annotation metallb.io/address-pool: ["typo"] names no IPv4 IPPool`},
		{func(in *Input) {
			in.Service.Annotations = map[string]string{"metallb.universe.tf/address-pool": "public"}
			in.Pools[0].Annotations = map[string]string{serviceaddr.AnnotationPoolGroup: "public"}
		}, noCause},
		{annotate("kube-vip.io/loadbalancerIPs", "192.0.2.1"), "the requested address 192.0.2.1 is in use by Service shop/old"},
		{func(in *Input) {
			in.Service.Annotations = map[string]string{"metallb.io/loadBalancerIPs": "192.0.2.1", "metallb.io/allow-shared-ip": "dns"}
			in.Events = []corev1.Event{event("", "both Services have the port TCP/53", 1)}
		}, "the controller's last event: both Services have the port TCP/53"},
		{func(in *Input) { in.Service.Spec.LoadBalancerClass = new(string) }, ".spec.loadBalancerClass is"},
		{func(in *Input) {
			in.Configs = []v3.KubeControllersConfiguration{{ObjectMeta: metav1.ObjectMeta{Name: "default"}}}
			in.Configs[0].Spec.Controllers.LoadBalancer = &v3.LoadBalancerControllerConfig{AssignIPs: v3.RequestedServicesOnly}
		}, "assignIPs: RequestedServicesOnly"},
		{func(in *Input) {
			in.Events = []corev1.Event{event("", "first", 1), event("", "second", 2), event("other", "third", 3)}
		}, "the controller's last event: second"},
	} {
		affinity, handle := loadBalancerAffinity, "lb-x"
		in := Input{
			Service: &corev1.Service{
				ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"},
				Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol}},
			},
			Pools: []v3.IPPool{{
				ObjectMeta: metav1.ObjectMeta{Name: "lb"},
				Spec:       v3.IPPoolSpec{CIDR: "192.0.2.0/31", AllowedUses: []v3.IPPoolAllowedUse{v3.IPPoolAllowedUseLoadBalancer}},
			}},
			Blocks: []v3.IPAMBlock{{Spec: v3.IPAMBlockSpec{
				CIDR: "192.0.2.0/31", Affinity: &affinity, Allocations: []*int{nil, new(int)}, Unallocated: []int{0},
				Attributes: []v3.AllocationAttribute{{HandleID: &handle, ActiveOwnerAttrs: map[string]string{"namespace": "shop", "service": "old"}}},
			}}},
		}
		x.change(&in)
		if got := Explain(in); len(got) != 1 || !strings.Contains(got[0].Cause, x.want) || got[0].Remedy == "" {
			t.Errorf("got %q, want %q", got, x.want)
		}
	}
}
