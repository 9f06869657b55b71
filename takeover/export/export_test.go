package export_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/takeover/detect/detecttest"
	"github.com/causeway-net/causeway/takeover/export"
)

// inOrder fails the test unless text has the parts in this order.
func inOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("%q is missing or out of order in\n%s", part, text)
		}
	}
}

const pools = `{apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: newer, creationTimestamp: "2026-02-01T00:00:00Z"}, spec: {cidr: 10.1.0.0/16}}
---
{apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: older, creationTimestamp: "2026-01-01T00:00:00Z", uid: u, resourceVersion: "7"}, spec: {cidr: 10.2.0.0/16, future: true}}
---
`

func TestRead(t *testing.T) {
	s := detecttest.NewServer(t, detecttest.Fixture(t, "cluster")+pools+"{apiVersion: crd.projectcalico.org/v1, kind: FutureKind, metadata: {name: f}}")
	objects, err := export.Read(t.Context(), s.Config)
	var text strings.Builder
	if err := errors.Join(err, export.WriteYAML(&text, objects)); err != nil {
		t.Fatal(err)
	}
	inOrder(t, text.String(), "sequenceNumber: 1798278282123456789", "name: older", "future: true", "name: newer", "kind: BlockAffinity", "kind: FutureKind")
}

func TestConvert(t *testing.T) {
	s := detecttest.NewServer(t, detecttest.Fixture(t, "cluster", "operator", "objects")+pools)
	convert := func(opt export.Options) (*export.Manifests, string) {
		m, err := export.Convert(t.Context(), s.Config, opt)
		if err != nil {
			t.Fatal(err)
		}
		var text strings.Builder
		if err := m.Write(&text); err != nil {
			t.Fatal(err)
		}
		return m, text.String()
	}
	m, text := convert(export.Options{})
	inOrder(t, text, "allowIPForwarding: true", "- tor", "cniBinDir: /var/lib/cni/bin", "ipAutodetectionMethod: interface=eth.*", "cidr: none", "replicas: 3",
		"defaultEndpointToHostAction: Accept", "vxlanMTU: 1400", "kind: IPAMConfiguration", "kind: IPReservation", "team: net", "name: older", "name: newer",
		"kind: BGPFilter", "asNumber: 4200000000", "kind: Tier", "role: office", "name: security.quarantine", "name: web\n", "kind: HostEndpoint", "kind: StagedNetworkPolicy")
	inOrder(t, strings.Join(m.Notes, "\n"), "IPPool older: .spec.future", "the Secret tor")
	for _, unwanted := range []string{"crd.projectcalico.org", "projectcalico.org/metadata", "uid:", "resourceVersion", "creationTimestamp", "kind: IPAMBlock", "kind: BlockAffinity", "disabled"} {
		if strings.Contains(text, unwanted) {
			t.Errorf("the export has %q", unwanted)
		}
	}
	_, text = convert(export.Options{Blocks: true, DisablePools: true})
	inOrder(t, text, "kind: IPAMBlock", "kind: IPPool")
	if n := strings.Count(text, "disabled: true"); n != 3 {
		t.Errorf("%d pools are disabled, want all 3 that are not for load balancers", n)
	}
}

// Without its label, the address of a stopped machine would not be found.
func TestConvertStoppedMachine(t *testing.T) {
	objects := strings.Replace(detecttest.Fixture(t, "cluster", "manifest"), "cni0.2, secondary: {node: n1, namespace: default, pod: db}", "cni0.vmi.default.db", 1)
	m, err := export.Convert(t.Context(), detecttest.NewServer(t, objects).Config, export.Options{Blocks: true})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := m.Write(&text); err != nil {
		t.Fatal(err)
	}
	inOrder(t, text.String(), "causeway-net.github.io/handle-", "handle_id: cni0.vmi.default.db")
}

// TestConvertEgress converts the objects that Calico Enterprise stores for egress gateways.
func TestConvertEgress(t *testing.T) {
	s := detecttest.NewServer(t, detecttest.Fixture(t, "cluster", "manifest")+
		`{apiVersion: crd.projectcalico.org/v1, kind: FelixConfiguration, metadata: {name: node.a}, spec: {egressIPSupport: EnabledPerNamespace}}
---
{apiVersion: crd.projectcalico.org/v1, kind: EgressGatewayPolicy, metadata: {name: partners}, spec: {rules: [{destination: {cidr: 192.0.2.0/24}}]}}`)
	m, err := export.Convert(t.Context(), s.Config, export.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := m.Write(&text); err != nil {
		t.Fatal(err)
	}
	inOrder(t, text.String(), "egressIPSupport: EnabledPerNamespace", "apiVersion: projectcalico.org/v3\nkind: EgressGatewayPolicy", "cidr: 192.0.2.0/24")
	inOrder(t, strings.Join(m.Notes, "\n"), "EgressGateways are not exported")
}

// TestConvertDomains checks that no rule loses its condition on DNS names.
func TestConvertDomains(t *testing.T) {
	s := detecttest.NewServer(t, detecttest.Fixture(t, "cluster", "manifest")+
		`{apiVersion: crd.projectcalico.org/v1, kind: GlobalNetworkPolicy, metadata: {name: p}, spec: {egress: [
  {action: Allow, destination: {domains: [a.test]}}, {action: Allow, destination: {domains: null}}]}}`)
	m, err := export.Convert(t.Context(), s.Config, export.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := m.Write(&text); err != nil {
		t.Fatal(err)
	}
	inOrder(t, text.String(), "domains:", "- a.test", "domains: []")
}

func TestConvertRefuses(t *testing.T) {
	cluster := detecttest.Fixture(t, "cluster", "manifest")
	const policy = "{apiVersion: crd.projectcalico.org/v1, kind: GlobalNetworkPolicy, metadata: {name: p}}\n---\n"
	for manifests, want := range map[string]string{
		"": "calicoctl get",
		strings.Replace(cluster, "value: kubernetes", "value: etcdv3", 1):                                                  "calicoctl get",
		cluster + policy + strings.Replace(policy, "name: p", "name: default.p", 1):                                        "stored twice",
		cluster + strings.Replace(policy, "p}}", "p}, spec: {egress: [{action: Allow, destination: {regions: [a]}}]}}", 1): "destination.regions",
	} {
		if _, err := export.Convert(t.Context(), detecttest.NewServer(t, manifests).Config, export.Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want an error with %q, got %v", want, err)
		}
	}
}

func TestAutodetection(t *testing.T) {
	for _, c := range []struct{ ip, method, want string }{
		{"autodetect", "", "first-found"}, {"autodetect", "cidr=10.0.0.0/8", "cidr=10.0.0.0/8"}, {"none", "first-found", "none"}, {"", "", ""},
	} {
		if got, err := export.Autodetection(map[string]string{"IP": c.ip, "IP_AUTODETECTION_METHOD": c.method}, "IP"); err != nil || got != c.want {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
	if _, err := export.Autodetection(map[string]string{"IP_AUTODETECTION_METHOD": "eth0"}, "IP"); err == nil {
		t.Error("an unknown method was accepted")
	}
}
