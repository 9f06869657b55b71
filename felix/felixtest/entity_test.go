package felixtest

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// The sources that specify the expected result of each row in entityCases.
const (
	docEntity    = "https://docs.tigera.io/calico/latest/reference/resources/networkpolicy#entityrule"
	docPorts     = "https://docs.tigera.io/calico/latest/reference/resources/networkpolicy#ports"
	docScopes    = "https://docs.tigera.io/calico/latest/reference/resources/networkpolicy#selectors (scopes, all() and global())"
	calicoPrefix = "projectcalico/calico libcalico-go/lib/backend/syncersv1/updateprocessors/rules.go: a namespaceSelector only gets a prefix, so a negation matches objects without a namespace"
	calicoNarrow = "projectcalico/calico libcalico-go/lib/backend/syncersv1/updateprocessors/rules.go: a namespaced policy is limited to its namespace as soon as any selector field is used, notSelector too"
)

// entityPeers are the remote ends of the test packets. They are pods in the namespaces one (which has the label team)
// and two (which has no labels), a HostEndpoint, a GlobalNetworkSet, a NetworkSet in each namespace, and an unknown
// address. A pod's service account is named after its app. All peers except "one/b:81" use port 80, which the pods and
// the host name "web".
var entityPeers = []struct{ name, app, addr string }{
	{"one/b", "b", "10.0.1.2"}, {"one/c", "c", "10.0.1.3"}, {"two/b", "b", "10.0.2.2"}, {"two/c", "c", "10.0.2.3"},
	{"host", "b", "192.168.0.2"}, {"globalset", "c", "198.51.100.1"}, {"oneset", "b", "198.51.100.2"}, {"twoset", "b", "198.51.100.3"}, {"world", "", "203.0.113.9"},
	{"one/b:81", "b", "10.0.1.2"},
}

// entityCases lists the peers that the source or destination of an Allow rule matches: first in a NetworkPolicy in
// namespace one, then in a GlobalNetworkPolicy. The expected results are derived only from the cited source.
var entityCases = []struct{ source, end, namespaced, global string }{
	{docEntity, `{}`,
		"one/b one/b:81 one/c two/b two/c host globalset oneset twoset world", "one/b one/b:81 one/c two/b two/c host globalset oneset twoset world"},
	// selector
	{docEntity, `selector: app == 'b'`, "one/b one/b:81 oneset", "one/b one/b:81 two/b host oneset twoset"},
	{docEntity, `selector: all()`, "one/b one/b:81 one/c oneset", "one/b one/b:81 one/c two/b two/c host globalset oneset twoset"},
	{docEntity, `selector: "!has(nothing)"`, "one/b one/b:81 one/c oneset", "one/b one/b:81 one/c two/b two/c host globalset oneset twoset"},
	// notSelector
	{calicoNarrow, `notSelector: app == 'b'`, "one/c", "one/c two/c globalset world"},
	{calicoNarrow, `notSelector: has(nothing)`, "one/b one/b:81 one/c oneset", "one/b one/b:81 one/c two/b two/c host globalset oneset twoset world"},
	{docEntity, `{selector: all(), notSelector: app == 'b'}`, "one/c", "one/c two/c globalset"},
	// namespaceSelector
	{docEntity, `namespaceSelector: has(team)`, "one/b one/b:81 one/c oneset", "one/b one/b:81 one/c oneset"},
	{calicoPrefix, `namespaceSelector: "!has(team)"`, "two/b two/c twoset host globalset", "two/b two/c twoset host globalset"},
	{calicoPrefix, `namespaceSelector: team != 'red'`, "two/b two/c twoset host globalset", "two/b two/c twoset host globalset"},
	{docEntity, `namespaceSelector: projectcalico.org/name == 'two'`, "two/b two/c twoset", "two/b two/c twoset"},
	{docScopes, `namespaceSelector: all()`, "one/b one/b:81 one/c two/b two/c oneset twoset", "one/b one/b:81 one/c two/b two/c oneset twoset"},
	{docScopes, `namespaceSelector: global()`, "host globalset", "host globalset"},
	{docScopes, `namespaceSelector: "!global()"`, "one/b one/b:81 one/c two/b two/c oneset twoset", "one/b one/b:81 one/c two/b two/c oneset twoset"},
	{docScopes, `namespaceSelector: global() || has(team)`, "one/b one/b:81 one/c host globalset oneset", "one/b one/b:81 one/c host globalset oneset"},
	{calicoPrefix, `{namespaceSelector: "!has(team)", selector: app == 'b'}`, "two/b twoset host", "two/b twoset host"},
	{docScopes, `{namespaceSelector: global(), selector: app == 'b'}`, "host", "host"},
	{docEntity, `{namespaceSelector: all(), notSelector: app == 'b'}`, "one/c two/c", "one/c two/c"},
	{docScopes, `{namespaceSelector: global(), notSelector: app == 'b'}`, "globalset", "globalset"},
	// serviceAccounts
	{docEntity, `serviceAccounts: {names: [b]}`, "one/b one/b:81", "one/b one/b:81 two/b"},
	{docEntity, `serviceAccounts: {selector: role == 'b'}`, "one/b one/b:81", "one/b one/b:81 two/b"},
	{docEntity, `serviceAccounts: {names: [b, c], selector: role == 'b'}`, "one/b one/b:81", "one/b one/b:81 two/b"},
	{docEntity, `{serviceAccounts: {names: [b]}, namespaceSelector: "!has(team)"}`, "two/b", "two/b"},
	{docEntity, `{serviceAccounts: {names: [b]}, selector: app == 'c'}`, "", ""},
	{docEntity, `{serviceAccounts: {names: [b, c]}, notSelector: app == 'b'}`, "one/c", "one/c two/c"},
	// nets and notNets, alone and with each of the selectors
	{docEntity, `nets: [10.0.0.0/16]`, "one/b one/b:81 one/c two/b two/c", "one/b one/b:81 one/c two/b two/c"},
	{docEntity, `{nets: [10.0.0.0/16], notNets: [10.0.2.0/24]}`, "one/b one/b:81 one/c", "one/b one/b:81 one/c"},
	{docEntity, `{nets: [10.0.0.0/16], selector: app == 'b'}`, "one/b one/b:81", "one/b one/b:81 two/b"},
	{calicoNarrow, `{nets: [10.0.0.0/16, 203.0.113.0/24], notSelector: app == 'b'}`, "one/c", "one/c two/c world"},
	{docEntity, `{nets: [198.51.100.0/24], namespaceSelector: all()}`, "oneset twoset", "oneset twoset"},
	{docEntity, `{nets: [10.0.2.0/24], serviceAccounts: {names: [b]}}`, "", "two/b"},
	{docEntity, `notNets: [10.0.0.0/16]`, "host globalset oneset twoset world", "host globalset oneset twoset world"},
	{docEntity, `{notNets: [10.0.0.0/16], selector: all()}`, "oneset", "host globalset oneset twoset"},
	{calicoNarrow, `{notNets: [198.51.100.0/24], notSelector: app == 'b'}`, "one/c", "one/c two/c world"},
	{docEntity, `{notNets: [10.0.1.0/24], namespaceSelector: all()}`, "two/b two/c oneset twoset", "two/b two/c oneset twoset"},
	{docEntity, `{notNets: [10.0.1.0/24], serviceAccounts: {names: [b]}}`, "", "two/b"},
	// ports and notPorts
	{docPorts, `ports: [81]`, "one/b:81", "one/b:81"},
	{docPorts, `ports: ["81:90", 70]`, "one/b:81", "one/b:81"},
	{docPorts, `{ports: [80], notSelector: app == 'c'}`, "one/b oneset", "one/b two/b host oneset twoset world"},
	{docPorts, `ports: [web]`, "one/b one/c two/b two/c host", "one/b one/c two/b two/c host"},
	{docPorts, `{ports: [web], selector: app == 'b'}`, "one/b", "one/b two/b host"},
	{calicoNarrow, `{ports: [web], notSelector: app == 'b'}`, "one/c", "one/c two/c"},
	{docPorts, `{ports: [web, 81], serviceAccounts: {names: [b]}}`, "one/b one/b:81", "one/b one/b:81 two/b"},
	{docPorts, `notPorts: [80]`, "one/b:81", "one/b:81"},
	{docPorts, `notPorts: [web]`, "one/b:81 globalset oneset twoset world", "one/b:81 globalset oneset twoset world"},
	{docPorts, `{notPorts: [web], selector: all()}`, "one/b:81 oneset", "one/b:81 globalset oneset twoset"},
	{calicoNarrow, `{notPorts: [web], notSelector: app == 'c'}`, "one/b:81 oneset", "one/b:81 oneset twoset world"},
	{docPorts, `{notPorts: ["81:90"], nets: [10.0.1.0/24]}`, "one/b one/c", "one/b one/c"},
}

// serviceCases lists the cases in which the source of an ingress rule and the destination of an egress rule differ.
// Only the egress rule matches on the Service's port. The Service one/web has the endpoint one/b, port 80.
var serviceCases = []struct{ source, end, ingress, egress string }{
	{docEntity, `services: {name: web, namespace: one}`, "one/b one/b:81", "one/b"},
	{docEntity, `services: {name: other, namespace: one}`, "", ""},
	{docEntity, `{services: {name: web, namespace: one}, ports: [81]}`, "one/b:81", "refused"},
	{docEntity, `{services: {name: web, namespace: one}, notPorts: [81]}`, "one/b", "refused"},
	{docEntity, `{services: {name: web, namespace: one}, notSelector: has(x)}`, "refused", "refused"},
	{docEntity, `{services: {name: web, namespace: one}, nets: [10.0.0.0/8]}`, "refused", "refused"},
}

func TestEntityRules(t *testing.T) {
	for _, c := range entityCases {
		for _, egress := range []bool{false, true} {
			testEntity(t, c.source, "one", egress, c.end, c.namespaced)
			testEntity(t, c.source, "", egress, c.end, c.global)
		}
	}
	for _, c := range serviceCases {
		for _, ns := range []string{"one", ""} {
			testEntity(t, c.source, ns, false, c.end, c.ingress)
			testEntity(t, c.source, ns, true, c.end, c.egress)
		}
	}
}

// entityWorld returns the peers and the local pod one/a, whose policy is evaluated.
func entityWorld() []Change {
	out := []Change{
		{Object: model.Namespace{Name: "one", Labels: map[string]string{"team": "red"}}}, {Object: model.Namespace{Name: "two"}},
		{Object: model.PolicyEndpoint{ID: model.PolicyEndpointID{Namespace: "one", Name: "a"}, Labels: map[string]string{"subject": "yes"}, Addresses: addresses("10.0.1.1"), Interface: "calia"}},
		{Object: model.ServiceEndpoints{ID: model.ServiceID{Namespace: "one", Name: "web"}, Endpoints: []model.ServiceEndpoint{{Addr: addresses("10.0.1.2")[0], Protocol: 6, Port: 80}}}},
	}
	web := []model.EndpointPort{{Name: "web", Protocol: 6, Port: 80}}
	for _, e := range entityPeers {
		labels := map[string]string{"app": e.app}
		ns, pod, isPod := strings.Cut(e.name, "/")
		set, isSet := strings.CutSuffix(e.name, "set")
		switch {
		case strings.Contains(e.name, ":") || e.name == "world":
		case isPod:
			out = append(out, Change{Object: model.ServiceAccount{Namespace: ns, Name: e.app, Labels: map[string]string{"role": e.app}}},
				Change{Object: model.PolicyEndpoint{ID: model.PolicyEndpointID{Namespace: ns, Name: pod}, Labels: labels, ServiceAccount: e.app, Addresses: addresses(e.addr), Ports: web}})
		case isSet:
			if set == "global" {
				set = ""
			}
			out = append(out, Change{Object: model.NetworkSet{ID: model.NetworkSetID{Namespace: set, Name: "set"}, Labels: labels, Nets: nets(e.addr + "/32")}})
		default:
			out = append(out, Change{Object: model.PolicyEndpoint{ID: model.PolicyEndpointID{Kind: model.EndpointHost, Name: e.name}, Labels: labels, Addresses: addresses(e.addr), Ports: web}})
		}
	}
	return out
}

func addresses(a string) []netip.Addr { return []netip.Addr{netip.MustParseAddr(a)} }

// entityPolicy builds a v3 policy from YAML and converts it with internal/datastore/watch. The policy is global if namespace is
// empty. ok is false if validation rejects it.
func entityPolicy(t *testing.T, namespace string, egress bool, end string) (p model.Policy, ok bool) {
	t.Helper()
	var e v3.EntityRule
	if err := yaml.UnmarshalStrict([]byte(end), &e); err != nil {
		t.Fatalf("%s: %v", end, err)
	}
	tcp := v3.Protocol{IntOrString: intstr.FromString("TCP")}
	fields := v3.PolicyFields{Selector: "has(subject)"}
	if egress {
		fields.Egress = []v3.Rule{{Action: v3.Allow, Protocol: &tcp, Destination: e}}
	} else {
		fields.Ingress = []v3.Rule{{Action: v3.Allow, Protocol: &tcp, Source: e}}
	}
	var obj metav1.Object = &v3.GlobalNetworkPolicy{ObjectMeta: metav1.ObjectMeta{Name: "p"}, Spec: v3.GlobalNetworkPolicySpec{PolicyFields: fields}}
	if namespace != "" {
		obj = &v3.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "p"}, Spec: v3.NetworkPolicySpec{PolicyFields: fields}}
	}
	opt := watch.Options{Node: "n1", NamespaceLabels: true, Policy: true}
	checked := watch.Check(obj, opt)
	if !checked.Valid() {
		return p, false
	}
	policies := watch.NewPolicies(opt, nil, func() {})
	policies.Set(checked)
	policies.SetPending(nil)
	var taken policySink
	if err := policies.Take().Apply(&taken); err != nil {
		t.Fatal(err)
	}
	return taken.policy, true
}

// policySink records the last policy that it receives.
type policySink struct{ policy model.Policy }

func (s *policySink) Set(t model.PolicyInput) error {
	if p, ok := t.(model.Policy); ok {
		s.policy = p
	}
	return nil
}
func (s *policySink) Remove(model.Object) {}

// testEntity checks that the golden model, and the engine with the tracer, allow exactly the peers in want.
func testEntity(t *testing.T, source, namespace string, egress bool, end, want string) {
	t.Helper()
	what := "GlobalNetworkPolicy"
	if namespace != "" {
		what = "NetworkPolicy"
	}
	if what += " from "; egress {
		what = strings.Replace(what, " from ", " to ", 1)
	}
	p, ok := entityPolicy(t, namespace, egress, end)
	if !ok || want == "refused" {
		if ok || want != "refused" {
			t.Errorf("%s%s: accepted is %t, want %q\n%s", what, end, ok, want, source)
		}
		return
	}
	trial := NewTrial()
	for _, c := range append(entityWorld(), Change{Object: p}) {
		if err := trial.Change(c); err != nil {
			t.Fatalf("%s%s: %v", what, end, err)
		}
	}
	if err := trial.Flush(); err != nil {
		t.Fatal(err)
	}
	var golden, traced []string
	for _, peer := range entityPeers {
		port := uint16(80)
		if strings.HasSuffix(peer.name, ":81") {
			port = 81
		}
		self, other := addresses("10.0.1.1")[0], addresses(peer.addr)[0]
		pkt := trace.Packet{Protocol: 6, Src: other, SrcPort: port, Dst: self, DstPort: 4000, In: "eth0", Out: "calia"}
		if egress {
			pkt = trace.Packet{Protocol: 6, Src: self, SrcPort: 4000, Dst: other, DstPort: port, In: "calia", Out: "eth0"}
		}
		if trial.World.Verdict(pkt).Allowed {
			golden = append(golden, peer.name)
		}
		if trace.Trace(trial.Program, pkt).Allowed {
			traced = append(traced, peer.name)
		}
	}
	passing := strings.Fields(want)
	slices.Sort(passing)
	for implementation, got := range map[string][]string{"golden model": golden, "engine": traced} {
		if slices.Sort(got); !slices.Equal(got, passing) {
			t.Errorf("%s%s: %s allows %q, want %q\n%s", what, end, implementation, got, passing, source)
		}
	}
}
