package watch

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

func fromYAML[T any](t *testing.T, format string, args ...any) *T {
	t.Helper()
	out := new(T)
	if err := yaml.UnmarshalStrict(fmt.Appendf(nil, format, args...), out); err != nil {
		t.Fatal(err)
	}
	return out
}

func TestBalancerAnnotations(t *testing.T) {
	cookies := map[[5]byte]bool{}
	for i, c := range []struct {
		ranges, port, want string
		problems           int
	}{
		{"", "", "[] 0", 0},
		{" 198.51.100.7/25,\n2001:db8::1/128, ", "", "[198.51.100.0/25 2001:db8::1/128] 7180", 0},
		{"0.0.0.0/0", "7200", "[198.51.100.0/24] 7200", 0},
		{"true, 198.51.100.7/32, 192.0.2.0/24", "65536", "[198.51.100.7/32] 7180", 3},
	} {
		o := Check(fromYAML[v3.BGPConfiguration](t, `{metadata: {name: default, uid: u%d, annotations: {%s: %q, %s: %q}},
spec: {serviceLoadBalancerIPs: [{cidr: 198.51.100.0/24}], serviceExternalIPs: [{cidr: "2001:db8::/64"}]}}`,
			i, AnnotationBalance, c.ranges, AnnotationBalancePort, c.port), Options{})
		got := o.value.(bgpConfiguration).config.Balancer
		if fmt.Sprint(got.Ranges, got.Port) != c.want || len(o.Problems) != c.problems || cookies[got.Cookie] {
			t.Errorf("%+v: %+v, %v", c, got, o.Problems)
		}
		cookies[got.Cookie] = true
	}
}

// TestBalancerRotation also checks that the cookie without the annotation is that of 0.6.0.
func TestBalancerRotation(t *testing.T) {
	cookie := func(annotation string) string {
		o := Check(fromYAML[v3.BGPConfiguration](t, `{metadata: {name: default, uid: abc, annotations: {%s: 198.51.100.0/24, %s}},
spec: {serviceLoadBalancerIPs: [{cidr: 198.51.100.0/24}]}}`, AnnotationBalance, annotation), Options{})
		return fmt.Sprintf("%x", o.value.(bgpConfiguration).config.Balancer.Cookie)
	}
	original, first, second := cookie(""), cookie(AnnotationBalanceRotation+": a"), cookie(AnnotationBalanceRotation+": b")
	if original != "ba7816bf8f" || first == original || second == first {
		t.Errorf("cookies: %s, %s, %s", original, first, second)
	}
}

// TestBackends has a named target port that a rollout changes, and an endpoint that two slices list.
func TestBackends(t *testing.T) {
	var got *model.Forwarding
	s, opt := NewServices(func(_ model.ServiceID, now *model.Service) { got = now.Forwarding }), Options{Node: "a"}
	const service = `{metadata: {namespace: shop, name: web}, spec: {externalIPs: [192.0.2.1], sessionAffinity: ClientIP, loadBalancerSourceRanges: [%q],
ports: [{name: http, port: 80}, {name: dns, port: 53, protocol: UDP}, {name: s, port: 9, protocol: SCTP}]}}`
	s.Set(Check(fromYAML[corev1.Service](t, service, " 10.1.2.3/8"), opt))
	for i, content := range []string{
		`ports: [{name: http, port: 8080}, {name: dns, port: 5353, protocol: UDP}], endpoints: [
{nodeName: a, addresses: [10.0.0.1], conditions: {ready: false, serving: true, terminating: true}}, {nodeName: b, addresses: [10.0.0.2], conditions: {ready: false}}]`,
		`ports: [{name: http, port: 9090}], endpoints: [{nodeName: a, addresses: [10.0.0.3]}, {nodeName: c, addresses: [10.0.0.4]}]`,
		`ports: [{name: http, port: 9090}], endpoints: [{nodeName: a, addresses: [10.0.0.3]}]`,
	} {
		const slice = `{metadata: {namespace: shop, name: s%d, labels: {kubernetes.io/service-name: web}}, addressType: IPv4, %s}`
		s.Set(Check(fromYAML[discoveryv1.EndpointSlice](t, slice, i, content), opt))
	}
	const want = "{[{{http 6 80} [{[{a 1 1} {b 0 0} {c 1 0}] [10.0.0.3:9090]} {[] []}]} " +
		"{{dns 17 53} [{[{a 0 1} {b 0 0}] [10.0.0.1:5353]} {[] []}]}] [10.0.0.0/8] 3h0m0s  false true}"
	if fmt.Sprint(*got) != want {
		t.Errorf(" got %v\nwant %s", *got, want)
	}
	s.Set(Check(fromYAML[corev1.Service](t, service, "10.1.2.3"), opt))
	if got != nil {
		t.Errorf("with an invalid source range: %v", got)
	}
}
