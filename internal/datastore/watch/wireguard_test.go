package watch

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
)

func TestWireGuardConfiguration(t *testing.T) {
	const required = "annotations: {" + AnnotationWireGuardRequired + ": 'true'}"
	for _, c := range []struct {
		objects       []string
		want, problem string // enabled for IPv4 and IPv6, required, unknown, all blocks needed
	}{
		{nil, "false false false false false", ""},
		{[]string{"{name: default}, spec: {wireguardEnabled: true}"}, "true false false false true", ""},
		{[]string{"{name: default}, spec: {wireguardEnabledV6: true}", "{name: node.a}, spec: {wireguardEnabledV6: false}"}, "false false false false true", ""},
		{[]string{"{name: default, " + required + "}"}, "true true true false true", ""},
		{[]string{"{name: default, " + required + "}", "{name: node.a}, spec: {wireguardEnabled: false}"}, "true true true false true", "keeps WireGuard enabled"},
		{[]string{"{name: node.a, " + required + "}"}, "false false false false false", "applies to the whole cluster"},
		{[]string{"{name: default, annotations: {" + AnnotationWireGuardRequired + ": Required}}"}, "false false false true false", `must be "true" or "false"`},
		{[]string{"{name: default, annotations: {" + AnnotationWireGuardRequired + ": ture}}"}, "false false false true false", `did you mean "true"?`},
		{[]string{"{name: default, annotations: {" + AnnotationWireGuardRequired + ": ''}}"}, "false false false false false", "is empty"},
		{[]string{"{name: default, annotations: {causeway-net.github.io/wireguard-require: 'true'}}"}, "false false false false false", `did you mean "` + AnnotationWireGuardRequired},
		{[]string{"{name: default, annotations: {causeway.io/WireguardRequired: 'true'}}"}, "false false false false false", `did you mean "` + AnnotationWireGuardRequired},
		{[]string{"{name: default, annotations: {causeway-net.github.io/strict: 'true'}}"}, "false false false false false", "the only annotation"},
		{[]string{"{name: default, annotations: {causeway-net.github.io/calico-v1: default, causeway-net.github.io/calico-v1-fields: vxlanVNI}}"}, "false false false false false", ""},
		{[]string{"{name: default, labels: {" + AnnotationWireGuardRequired + ": 'true'}}"}, "false false false false false", "is a label"},
		{[]string{"{name: default, annotations: {meta.helm.sh/release-name: causeway, example.com/required: 'true'}}"}, "false false false false false", ""},
		{[]string{"{name: default}, spec: {wireguardEnabled: true, wireguardMTU: 9}"}, "false false false true false", "must be 576 to 65535"},
		{[]string{"{name: default, " + required + "}, spec: {wireguardMTU: 9}"}, "true true true true false", "requires WireGuard also"},
		{[]string{"{name: node.b}, spec: {wireguardKeepAlive: 10ms}"}, "false false false false false", "must be 1s to 65535s"},
		{[]string{"{name: node.a}, spec: {wireguardInterfaceName: cali0}"}, "false false false true false", "is reserved"},
		{[]string{`{name: default}, spec: {wireguardInterfaceName: 'a"b'}`}, "false false false true false", "must be an interface name"},
		{[]string{"{name: default}, spec: {wireguardRoutingRulePriority: 32766}"}, "false false false true false", "must be 1 to 32765"},
		{[]string{"{name: default, " + required + "}, spec: {wireguardListeningPort: 51821}"}, "true true true false true", "equals wireguardListeningPortV6"},
	} {
		opt, in := Options{Node: "a"}, Input{}
		for _, text := range c.objects {
			var f v3.FelixConfiguration
			if err := yaml.UnmarshalStrict([]byte("{metadata: "+text+"}"), &f); err != nil {
				t.Fatal(err)
			}
			in.Objects = append(in.Objects, Sourced{Object: Check(&f, opt)})
		}
		s := Build(in, opt)
		w, problems := s.Felix.WireGuard, fmt.Sprint(s.Problems)
		got := fmt.Sprint(w.Devices[0].Enabled, w.Devices[1].Enabled, w.Required, s.FelixUnknown, BlocksNeeded(in.Objects))
		if got != c.want || !strings.Contains(problems, c.problem) || c.problem == "" && len(s.Problems) > 0 {
			t.Errorf("%q: got %s, want %s; problems %s", c.objects, got, c.want, problems)
		}
	}
}

// TestWireGuardDefaults covers the keepalive, and the report of a family that stays in clear text.
func TestWireGuardDefaults(t *testing.T) {
	for _, c := range []struct{ spec, pool, keepAlive, problem string }{
		{"wireguardEnabled: true", "spec: {cidr: 'fd00::/64'}", "25s", "IPv6 traffic is not encrypted"},
		{"wireguardEnabledV6: true", "spec: {cidr: 10.0.0.0/16}", "25s", "IPv4 traffic is not encrypted"},
		{"wireguardEnabled: true, wireguardEnabledV6: false", "spec: {cidr: 'fd00::/64'}", "25s", ""},
		{"wireguardEnabled: true, wireguardKeepAlive: 0s", "spec: {cidr: 'fd00::/64', disabled: true}", "0s", ""},
		{"", "spec: {cidr: 10.0.0.0/16}, metadata: {name: a, annotations: {" + AnnotationWireGuardRequired + ": 'true'}}", "0s", "has no effect here"},
	} {
		f, pool := v3.FelixConfiguration{}, v3.IPPool{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
		if err := errors.Join(yaml.Unmarshal([]byte("{metadata: {name: default}, spec: {"+c.spec+"}}"), &f), yaml.Unmarshal([]byte("{"+c.pool+"}"), &pool)); err != nil {
			t.Fatal(err)
		}
		s := Build(Input{Objects: []Sourced{{Object: Check(&f, Options{})}, {Object: Check(&pool, Options{})}}}, Options{Node: "a"})
		if got := s.Felix.WireGuard.KeepAlive.String(); got != c.keepAlive || !strings.Contains(fmt.Sprint(s.Problems), c.problem) || c.problem == "" && len(s.Problems) > 0 {
			t.Errorf("%s with %s: keepalive %s, problems %v", c.spec, c.pool, got, s.Problems)
		}
	}
}

// TestWireGuardAnnotations checks that an invalid value disables only itself (I6).
func TestWireGuardAnnotations(t *testing.T) {
	const key = "AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA="
	in := Input{Objects: []Sourced{{Object: Check(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "b", Annotations: map[string]string{
		AnnotationWireGuardKey: key, AnnotationWireGuardAddr: "10.244.0.1", AnnotationWireGuardKeyV6: "AAAA", AnnotationWireGuardAddrV6: "10.244.0.2",
	}}}, Options{})}}}
	s := Build(in, Options{Node: "a"})
	if got := fmt.Sprint(s.Nodes[0].WireGuard, s.Nodes[0].Addresses()); got != "[{"+key+" 10.244.0.1} { invalid IP}] [10.244.0.1]" || len(s.Problems) != 2 {
		t.Errorf("%s; problems %v", got, s.Problems)
	}
	if !BlocksNeeded(in.Objects) {
		t.Error("the blocks of a node that may still send encrypted packets are not read")
	}
}
