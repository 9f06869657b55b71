package watch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/model"
)

func felixInput(t *testing.T, cluster, node string) Input {
	t.Helper()
	return Input{Objects: []Sourced{
		{Object: Check(policyObject(t, "felix", "default", "{"+cluster+"}"), policyOptions)},
		{Object: Check(policyObject(t, "felix", "node.n1", "{"+node+"}"), policyOptions)},
	}}
}

// TestDNSServers uses a directory datastore. TestDNSServersOfServices has the cases with Services.
func TestDNSServers(t *testing.T) {
	type testCase struct{ cluster, node, want, problem string }
	const one = "dnsTrustedServers: [192.0.2.53]"
	cases := []testCase{
		{want: "{[] [169.254.20.10:53 169.254.25.10:53] false}", problem: "its default needs Kubernetes"},
		{cluster: `dnsTrustedServers: ["[2001:db8::1]:5353", "2001:db8::1", 127.0.0.53, "127.0.0.53:53"]`, want: "{[127.0.0.53:53 [2001:db8::1]:53 [2001:db8::1]:5353] [] false}"},
		{cluster: one, node: "dnsTrustedServers: [192.0.2.1]", want: "{[192.0.2.1:53] [] false}"},
		{cluster: "dnsTrustedServers: []", want: "{[] [] false}", problem: "has no valid entry"},
		{cluster: `dnsTrustedServers: [192.0.2.53, "k8s-service:a"]`, want: "{[192.0.2.53:53] [] false}", problem: "write the server's address"},
		{cluster: one + ", vxlanPort: -1", want: "{[] [] true}", problem: "stay unchanged"},
		{cluster: one, node: "vxlanPort: -1", want: "{[] [] true}", problem: "stay unchanged"},
		{cluster: "vxlanPort: -1", node: one, want: "{[192.0.2.53:53] [] false}", problem: "vxlanPort"},
	}
	for _, entry := range []string{
		"", "kube-dns", "0.0.0.0", "192.0.2.0/24", "192.0.2.1:0", "192.0.2.1:65536", "fe80::1%eth0", "::ffff:192.0.2.1", "224.0.0.251",
		"k8s-service:", "k8s-service:kube-system/", "k8s-service:/a", "k8s-service:a/b/c", "k8s-service:a:0", "k8s-service:a:dns",
	} {
		cases = append(cases, testCase{one, fmt.Sprintf("dnsTrustedServers: [%q]", entry), "{[] [] false}", "which is not trusted"})
	}
	directory := Options{Node: "n1", Policy: true}
	for _, tc := range cases {
		in := felixInput(t, tc.cluster, tc.node)
		in.HasDomains = true
		s := Build(in, directory)
		if fmt.Sprint(s.DNSServers) != tc.want || !strings.Contains(problems(s), tc.problem) || tc.problem == "" && len(s.Problems) > 0 {
			t.Errorf("%+v: got %v, %s", tc, s.DNSServers, problems(s))
		}
	}
	expect(t, "without names", Build(Input{}, directory))
}

func TestDNSFields(t *testing.T) {
	for spec, tc := range map[string]struct {
		want    model.DNS
		ignored int
	}{
		"dnsExtraTTL: 90s, dnsCacheEpoch: 7, dnsPolicyMode: DelayDNSResponse": {want: model.DNS{ExtraTTL: 90 * time.Second, CacheEpoch: 7}},
		"dnsExtraTTL: -1s, dnsPolicyMode: NoDelay, dnsCacheFile: /a":          {ignored: 3},
		"dnsExtraTTL: 8761h":                                           {ignored: 1},
		"flowLogsDestDomainsByClient: true":                            {},
		"flowLogsDestDomainsByClient: true, flowLogsFileEnabled: true": {want: model.DNS{AllPods: true}},
	} {
		in := felixInput(t, spec, "")
		if s := Build(in, policyOptions); s.Felix.DNS != tc.want || len(s.Problems) != tc.ignored {
			t.Errorf("%s: got %+v, %s", spec, s.Felix.DNS, problems(s))
		}
		if needed := DNSServicesNeeded(&in, policyOptions); (needed != nil) != tc.want.AllPods {
			t.Errorf("%s: needs %v", spec, needed)
		}
	}
}

func dnsService(name, clusterIP string, port int32) *corev1.Service {
	return &corev1.Service{ObjectMeta: meta(name), Spec: corev1.ServiceSpec{
		ClusterIPs: []string{clusterIP}, Ports: []corev1.ServicePort{{Port: 9153}, {Port: port, Protocol: corev1.ProtocolUDP}},
	}}
}

func TestIsClusterDNS(t *testing.T) {
	labelled := dnsService("rke2-coredns", "10.96.0.10", 53)
	labelled.Labels = map[string]string{"k8s-app": "kube-dns"}
	for service, want := range map[*corev1.Service]bool{
		dnsService("kube-dns", "10.96.0.10", 53):  true,
		dnsService("coredns", "10.96.0.10", 53):   true,
		dnsService("coredns", "10.96.0.10", 5353): false,
		dnsService("other", "10.96.0.10", 53):     false,
		labelled:                                  true,
	} {
		if got := IsClusterDNS(service); got != want {
			t.Errorf("%s with the ports %v: got %t, want %t", service.Name, service.Spec.Ports, got, want)
		}
	}
}

func TestDNSServersOfServices(t *testing.T) {
	found := func(clusterIP string) *DNSServices {
		return &DNSServices{Items: []DNSService{NewDNSService(dnsService("dns", clusterIP, 5353))}}
	}
	for _, c := range []struct {
		entry         string
		services      *DNSServices // nil: not read yet
		want, problem string
	}{
		{"k8s-service:ns/dns", nil, "{[] [] true}", ""},
		{"k8s-service:ns/dns", found("10.96.0.10"), "{[10.96.0.10:5353] [] false}", ""},
		{"k8s-service:ns/dns:54", found("10.96.0.10"), "{[10.96.0.10:54] [] false}", ""},
		{"k8s-service:ns/dns", found("None"), "{[] [] false}", "has no cluster IP"},
		{"k8s-service:ns/dns", &DNSServices{}, "{[] [] false}", "does not exist"},
	} {
		in := felixInput(t, fmt.Sprintf("dnsTrustedServers: [%q]", c.entry), "")
		in.HasDomains = true
		id := model.ServiceID{Namespace: "ns", Name: "dns"}
		if needed := DNSServicesNeeded(&in, policyOptions); len(needed) != 1 || needed[0] != id {
			t.Errorf("%s needs %v", c.entry, needed)
		}
		if c.services != nil {
			in.DNSServices = map[model.ServiceID]DNSServices{id: *c.services}
		}
		s := Build(in, policyOptions)
		if fmt.Sprint(s.DNSServers) != c.want || !strings.Contains(problems(s), c.problem) || c.problem == "" && len(s.Problems) > 0 {
			t.Errorf("%s with %v: got %v, %s", c.entry, c.services, s.DNSServers, problems(s))
		}
	}
}
