package egress

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	api "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/model"
)

func gateway(t *testing.T, spec string) *api.EgressGateway {
	t.Helper()
	g := &api.EgressGateway{Spec: api.Spec{IPPools: []api.Pool{{Name: "egress"}}}}
	if err := yaml.UnmarshalStrict([]byte("{"+spec+"}"), &g.Spec); err != nil {
		t.Fatal(err)
	}
	return g
}

func required(terms string) string {
	return "template: {spec: {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [" + terms + "]}}}}}"
}

func TestValidate(t *testing.T) {
	for spec, want := range map[string]string{
		"": "",
		`replicas: 1, addresses: [192.0.2.1, "2001:db8::1"]`: "",
		"ipPools: []":                                            "spec.ipPools is empty",
		"ipPools: [{cidr: 192.0.2.1}]":                           "spec.ipPools[0].cidr",
		"replicas: 65":                                           "spec.replicas is 65",
		"replicas: 0, addresses: [192.0.2.1]":                    "raise or remove spec.replicas",
		"nodesPerAddress: 0":                                     "spec.nodesPerAddress is 0",
		"addresses: [224.0.0.1]":                                 "spec.addresses[0]",
		`addresses: ["::ffff:192.0.2.1"]`:                        "spec.addresses[0]",
		"clientNamespaceSelector: a = b":                         "spec.clientNamespaceSelector",
		"template: {metadata: {labels: {a b: c}}}":               "spec.template.metadata.labels",
		"template: {spec: {nodeSelector: {a: b c}}}":             "spec.template.spec.nodeSelector",
		required(""):                                             "nodeSelectorTerms is empty",
		required("{matchExpressions: [{key: a, operator: in}]}"): "nodeSelectorTerms[0].matchExpressions[0].operator",
		required("{matchFields: [{key: spec.x, operator: In}]}"): "nodeSelectorTerms[0].matchFields[0]",
	} {
		if err := Validate(gateway(t, spec)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", spec, err, want)
		}
	}
}

// sixNodes returns n0 to n5, with two nodes in each zone.
func sixNodes() []model.Node {
	var out []model.Node
	for i := range 6 {
		out = append(out, model.Node{
			Name: fmt.Sprint("n", i), IPv4: netip.MustParsePrefix(fmt.Sprintf("192.0.2.%d/24", i+1)),
			Labels: map[string]string{"index": fmt.Sprint(i), "topology.kubernetes.io/zone": fmt.Sprint("z", i/2)},
		})
	}
	return out
}

func TestHolders(t *testing.T) {
	const prefer = `template: {spec: {affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [
		{weight: 9, preference: {matchExpressions: [{key: index, operator: In, values: ["4"]}]}},
		{weight: 5, preference: {matchExpressions: [{key: index, operator: In, values: ["1", "5"]}]}}]}}}}`
	for _, tc := range []struct{ spec, addr, previous, want string }{
		{prefer, "198.51.100.1", "", "n4 n1"}, // n5 is in the zone of n4
		{prefer, "198.51.100.1", "n3 n2", "n3 n2"},
		{prefer, "198.51.100.1", "gone n2 n2", "n2 n4"},
		{"nodesPerAddress: 1", "198.51.100.1", "n3 n2", "n3"},
		{"", "2001:db8::1", "n3", ""},
		{`template: {spec: {nodeSelector: {index: "2"}}}`, "198.51.100.1", "n3", "n2"},
		{required(`{matchExpressions: [{key: index, operator: Gt, values: ["4"]}]}, {matchFields: [{key: metadata.name, operator: In, values: [n0]}]}`), "198.51.100.1", "n1 n0", "n0 n5"},
		{required("{}"), "198.51.100.1", "", ""},
		{required("{matchExpressions: [{key: a, operator: in}]}"), "198.51.100.1", "n1", ""},
	} {
		got := Holders(gateway(t, tc.spec), netip.MustParseAddr(tc.addr), sixNodes(), strings.Fields(tc.previous))
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%+v: got %v", tc, got)
		}
	}
}

// TestHoldersWithoutHistory checks what agents with a directory datastore depend on: the result is independent of the
// order of nodes and of drains, and a node that is no holder can leave without effect.
func TestHoldersWithoutHistory(t *testing.T) {
	g, first := gateway(t, ""), map[string]int{}
	for i := range 120 {
		addr := netip.AddrFrom4([4]byte{198, 51, 100, byte(i)})
		want := Holders(g, addr, sixNodes(), nil)
		first[want[0]]++
		nodes := sixNodes()
		slices.Reverse(nodes)
		other := slices.IndexFunc(nodes, func(n model.Node) bool { return !slices.Contains(want, n.Name) })
		nodes = slices.Delete(nodes, other, other+1)
		nodes[i%len(nodes)].Drain = true
		if got := Holders(g, addr, nodes, nil); !slices.Equal(got, want) {
			t.Errorf("%s: %v, then %v", addr, want, got)
		}
	}
	for _, n := range sixNodes() {
		if first[n.Name] < 10 {
			t.Errorf("%s is the first holder of %d of 120 addresses", n.Name, first[n.Name])
		}
	}
}
