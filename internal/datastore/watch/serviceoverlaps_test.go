package watch

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
)

func TestServiceOverlaps(t *testing.T) {
	opt := Options{Node: "n1", NamespaceLabels: true}
	parse := func(o metav1.Object, text string) Sourced {
		if err := yaml.Unmarshal([]byte(text), o); err != nil {
			t.Fatal(err)
		}
		return Sourced{Object: Check(o, opt)}
	}
	others := []Sourced{
		parse(&corev1.Node{}, "metadata: {name: n1, annotations: {projectcalico.org/IPv4Address: 192.0.2.11/24}}"),
		parse(&v3.IPPool{}, "{metadata: {name: pods}, spec: {cidr: 10.244.0.0/16}}"),
		parse(&v3.IPPool{}, "{metadata: {name: pods6}, spec: {cidr: 'fd00::/48'}}"),
		parse(&v3.IPPool{}, "{metadata: {name: lb}, spec: {cidr: 203.0.113.0/24, allowedUses: [LoadBalancer]}}"),
		parse(&v3.IPPool{}, "{metadata: {name: no-nat}, spec: {cidr: 198.51.100.0/24, disabled: true}}"),
		parse(&v3.BGPPeer{}, "{metadata: {name: tor}, spec: {peerIP: 192.0.2.1, asNumber: 65001}}"),
		parse(&v3.BGPPeer{}, "{metadata: {name: far}, spec: {peerIP: 172.16.0.1, asNumber: 65001}}"),
	}
	for _, c := range []struct{ cluster, external, balanced, field, want string }{
		{"10.96.0.0/12", "203.0.113.0/24", "203.0.113.0/24", "", ""},
		{"10.96.0.0/12", "192.0.2.0/24", "198.51.100.0/24", "", ""},
		{"10.128.0.0/9", "192.0.2.0/24", "203.0.113.0/24", "serviceClusterIPs", "IPPool pods"},
		{"10.96.0.0/12", "fd00::/112", "203.0.113.0/24", "serviceExternalIPs", "IPPool pods6"},
		{"10.96.0.0/12", "192.0.2.0/24", "10.244.7.0/24", "serviceLoadBalancerIPs", "IPPool pods"},
		{"10.96.0.0/12", "192.0.2.0/24", "10.100.0.0/24", "serviceLoadBalancerIPs", "serviceClusterIPs[0]"},
		{"203.0.113.0/25", "192.0.2.0/24", "198.51.100.0/24", "serviceClusterIPs", "IPPool lb"},
		{"192.0.2.128/25", "203.0.113.0/24", "203.0.113.0/24", "serviceClusterIPs", "Node n1"},
		{"10.96.0.0/12", "172.16.0.0/24", "203.0.113.0/24", "serviceExternalIPs", "BGPPeer far"},
	} {
		config := parse(&v3.BGPConfiguration{}, fmt.Sprintf(
			"{metadata: {name: default}, spec: {serviceClusterIPs: [{cidr: %q}], serviceExternalIPs: [{cidr: %q}], serviceLoadBalancerIPs: [{cidr: %q}]}}",
			c.cluster, c.external, c.balanced))
		p := Build(Input{Objects: append([]Sourced{config}, others...)}, opt).Problems
		reported := len(p) == 1 && p[0].Ignored && p[0].Field == ".spec."+c.field+"[0].cidr" && strings.Contains(p[0].Message, c.want)
		if c.field == "" && len(p) > 0 || c.field != "" && !reported {
			t.Errorf("%+v: problems %v", c, p)
		}
	}
}

func TestProxyNames(t *testing.T) {
	o := Check(&v3.BGPConfiguration{ObjectMeta: metav1.ObjectMeta{Name: "default", Annotations: map[string]string{AnnotationProxyNames: "kube-router, a b,cilium"}}}, Options{})
	if got := fmt.Sprint(o.value.(bgpConfiguration).config.Services.ProxyNames); got != "[kube-router cilium]" || len(o.Problems) != 1 {
		t.Errorf("names %s, problems %v", got, o.Problems)
	}
}
