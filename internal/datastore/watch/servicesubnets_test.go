package watch

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
)

func TestServicesInNodeSubnet(t *testing.T) {
	opt := Options{Node: "n1", NamespaceLabels: true}
	parse := func(o metav1.Object, text string) Sourced {
		if err := yaml.Unmarshal([]byte(text), o); err != nil {
			t.Fatal(err)
		}
		return Sourced{Object: Check(o, opt)}
	}
	nodes := []Sourced{
		parse(&corev1.Node{}, "metadata: {name: n1, annotations: {projectcalico.org/IPv4Address: 10.0.1.11/24, projectcalico.org/IPv6Address: 'fd00:1::11/64'}}"),
		parse(&corev1.Node{}, "metadata: {name: n2, annotations: {projectcalico.org/IPv4Address: 10.0.2.11/24}}"),
	}
	const (
		pool     = ".spec.cidr"
		balanced = ".spec.serviceLoadBalancerIPs[0].cidr"
		external = ".spec.serviceExternalIPs[0].cidr"
	)
	for _, c := range []struct{ name, pool, config, field, subnet string }{
		{"no Service range", "", "", "", ""},
		{"outside", "cidr: 10.0.3.0/24", "serviceLoadBalancerIPs: [{cidr: 10.0.3.0/24}]", "", ""},
		{"pool and range", "cidr: 10.0.1.192/26", "serviceLoadBalancerIPs: [{cidr: 10.0.1.192/26}]", pool, "10.0.1.0/24"},
		{"pool alone", "cidr: 10.0.2.192/26", "", pool, "10.0.2.0/24"},
		{"pool around the subnet", "cidr: 10.0.2.0/23", "", pool, "10.0.2.0/24"},
		{"IPv6 pool", "cidr: 'fd00:1::100/120'", "", pool, "fd00:1::/64"},
		{"disabled pool", "cidr: 10.0.1.192/26, disabled: true", "", "", ""},
		{"disabled pool and range", "cidr: 10.0.1.192/26, disabled: true", "serviceLoadBalancerIPs: [{cidr: 10.0.1.192/26}]", balanced, "10.0.1.0/24"},
		{"range alone", "", "serviceLoadBalancerIPs: [{cidr: 10.0.1.200/32}]", balanced, "10.0.1.0/24"},
		{"range around the subnet", "", "serviceLoadBalancerIPs: [{cidr: 10.0.2.0/23}]", balanced, "10.0.2.0/24"},
		{"wide range with a pool outside", "cidr: 10.0.3.0/24", "serviceLoadBalancerIPs: [{cidr: 10.0.0.0/16}]", "", ""},
		{"a node's address", "", "serviceLoadBalancerIPs: [{cidr: 10.0.1.11/32}]", "", ""},
		{"external IPs", "", "serviceExternalIPs: [{cidr: 10.0.1.240/28}]", external, "10.0.1.0/24"},
		{"external IPv6", "", "serviceExternalIPs: [{cidr: 'fd00:1::100/120'}]", external, "fd00:1::/64"},
		{"nodes as external IPs", "", "serviceExternalIPs: [{cidr: 10.0.1.0/24}]", "", ""},
	} {
		objects := append(slices.Clone(nodes), parse(&v3.BGPConfiguration{}, "{metadata: {name: default}, spec: {"+c.config+"}}"))
		if c.pool != "" {
			objects = append(objects, parse(&v3.IPPool{}, "{metadata: {name: lb}, spec: {allowedUses: [LoadBalancer], "+c.pool+"}}"))
		}
		p := Build(Input{Objects: objects}, opt).Problems
		reported := len(p) == 1 && p[0].Ignored && p[0].Field == c.field && strings.Contains(p[0].Message, "subnet "+c.subnet)
		if c.field == "" && len(p) > 0 || c.field != "" && !reported {
			t.Errorf("%s: problems %v", c.name, p)
		}
	}
}
