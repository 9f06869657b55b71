package meaning

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
)

func TestChanges(t *testing.T) {
	global := func() metav1.Object { return &v3.GlobalNetworkPolicy{} }
	namespaced := func() metav1.Object { return &v3.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "shop"}} }
	host := func() metav1.Object { return &v3.HostEndpoint{} }
	set := func() metav1.Object { return &v3.NetworkSet{} }
	tier := func() metav1.Object { return &v3.Tier{} }
	rule := func(fields string) string { return "spec: {egress: [{action: Deny, " + fields + "}]}" }
	const destination = ".spec.egress[0].destination"
	for _, c := range []struct {
		kind       func() metav1.Object
		text, want string
	}{
		{global, rule("destination: {notNets: [10.0.0.0/8]}"), destination + ".notNets"},
		{global, rule("destination: {notNets: [10.0.0.0/8], nets: [0.0.0.0/0, '::/0']}"), destination + ".notNets"},
		{global, rule("destination: {notNets: [10.0.0.0/8], nets: [0.0.0.0/0]}"), ""},
		{global, rule("destination: {notNets: [10.0.0.0/8, 'fd00::/8']}"), ""},
		{global, rule("ipVersion: 4, destination: {notNets: [10.0.0.0/8]}"), ""},
		{global, rule("protocol: ICMPv6, destination: {notNets: ['fd00::/8']}"), ""},
		{global, rule("destination: {notSelector: has(a)}"), ""},
		{global, rule("destination: {selector: all(), notSelector: has(a)}"), destination + ".notSelector"},
		{namespaced, rule("destination: {notSelector: has(a)}"), destination + ".notSelector"},
		{namespaced, rule("destination: {namespaceSelector: \"a != 'b'\"}"), destination + ".namespaceSelector"},
		{namespaced, rule("destination: {namespaceSelector: \"all() && (a != 'b')\"}"), ""},
		{namespaced, rule("destination: {namespaceSelector: global()}"), ""},
		{namespaced, rule("destination: {serviceAccounts: {selector: all()}}"), destination + ".serviceAccounts.selector"},
		{namespaced, rule("destination: {serviceAccounts: {selector: 'has(projectcalico.org/name) && (all())'}}"), ""},
		{namespaced, rule("destination: {serviceAccounts: {selector: all(), names: [a]}}"), ""},
		{namespaced, rule("destination: {ports: [http]}"), destination},
		{namespaced, rule("protocol: TCP, destination: {ports: [http]}"), ""},
		{namespaced, "spec: {serviceAccountSelector: '!has(a)'}", ""},
		{global, "spec: {serviceAccountSelector: '!has(a)'}", ".spec.serviceAccountSelector"},
		{global, "spec: {namespaceSelector: \"a not in {'b'}\"}", ".spec.namespaceSelector"},
		{global, "spec: {namespaceSelector: \"a not in {'b'}\", selector: all()}", ""},
		{global, "spec: {namespaceSelector: \"a not in {'b'}\", selector: '!all() || has(b)'}", ".spec.namespaceSelector"},
		{global, "spec: {namespaceSelector: all()}", ""},
		{global, "spec: {applyOnForward: true}", ".spec.applyOnForward"},
		{global, "spec: {applyOnForward: true, doNotTrack: true}", ".spec.doNotTrack"},
		{global, "spec: {applyOnForward: true, preDNAT: true, ingress: [{action: Allow}]}", ".spec.preDNAT .spec.applyOnForward"},
		{host, "spec: {expectedIPs: [192.0.2.1, 192.0.2.2]}", ".spec.expectedIPs"},
		{host, "spec: {interfaceName: eth0, expectedIPs: [192.0.2.1, 192.0.2.2], profiles: [projectcalico-default-allow]}", ""},
		{host, "spec: {profiles: [kns.shop]}", ".spec.profiles"},
		{host, "metadata: {labels: {projectcalico.org/namespace: shop}}", ".metadata.labels"},
		{tier, "spec: {}", ".spec.order"},
		{tier, "spec: {order: 0}", ""},
		{set, "metadata: {labels: {pcsa.role: backup}}", ".metadata.labels"},
		{set, "metadata: {labels: {role: backup}}", ""},
	} {
		o := c.kind()
		if err := yaml.UnmarshalStrict([]byte(c.text), o); err != nil {
			t.Fatalf("%s: %v", c.text, err)
		}
		var got []string
		for _, p := range Changes(o) {
			got = append(got, p.Field)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: changes in %q, want %q", c.text, got, c.want)
		}
	}
}
