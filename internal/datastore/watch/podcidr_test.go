package watch

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestPoolWithPodCIDR(t *testing.T) {
	for _, c := range []struct {
		annotation, podCIDR string
		want                netip.Prefix
		disabled            bool
	}{
		{"true", "10.244.1.0/24", prefix("10.244.1.0/24"), false},
		{"true", "10.244.1.0/26", prefix("10.244.1.0/26"), false},
		{"true", "10.244.1.0/27", netip.Prefix{}, false}, // smaller than a block
		{"true", "10.245.1.0/24", netip.Prefix{}, false},
		{"false", "10.244.1.0/24", netip.Prefix{}, false},
		{"yes", "10.244.1.0/24", prefix("10.244.1.0/24"), true},
	} {
		p := pool("a", "10.244.0.0/16")
		p.Annotations = map[string]string{AnnotationUsePodCIDR: c.annotation}
		own := &corev1.Node{ObjectMeta: meta("n1"), Spec: corev1.NodeSpec{PodCIDR: c.podCIDR}}
		other := &corev1.Node{ObjectMeta: meta("n2"), Spec: corev1.NodeSpec{PodCIDR: "10.244.2.0/24"}}
		if got := build(p, own, other).Pools[0]; got.PodCIDR != c.want || got.Disabled != c.disabled {
			t.Errorf("%+v: podCIDR %v, disabled: %t", c, got.PodCIDR, got.Disabled)
		}
	}
}
