package docs_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	api "github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/egress"
	"github.com/causeway-net/causeway/tools/compat"
)

// TestEgressGatewayFields checks that the page lists exactly the fields that are reported as ignored or rejected.
func TestEgressGatewayFields(t *testing.T) {
	var g api.EgressGateway
	decode(t, `{spec: {ipPools: [{name: a}], logSeverity: Info, egressGatewayFailureDetection: {}, template: {spec: {
		tolerations: [{}], terminationGracePeriodSeconds: 0, priorityClassName: a, containers: [{}], initContainers: [{}],
		affinity: {podAffinity: {}, podAntiAffinity: {}}}}}}`, &g)
	rejected := map[string]string{"spec.aws": "{spec: {aws: {}}}", "spec.externalNetworks": "{spec: {externalNetworks: [a]}}"}
	var ignored []string
	for _, r := range readTables(t)[api.Kind] {
		switch name := strings.TrimPrefix(r.Name, "."); r.Status {
		case compat.NotNeeded:
			ignored = append(ignored, name)
		case compat.NotSupported:
			bad := g.DeepCopy()
			decode(t, rejected[name], bad)
			if err := egress.Validate(bad); err == nil || !strings.HasPrefix(err.Error(), name) {
				t.Errorf("line %d: %s is not rejected: %v", r.Line, name, err)
			}
		}
	}
	slices.Sort(ignored)
	if got := egress.Ignored(&g); !slices.Equal(got, ignored) {
		t.Errorf("ignored fields: %v; the page has %v", got, ignored)
	}
}

// TestEgressPolicyFields checks that agents accept each field of an EgressGatewayPolicy and that it changes their rules.
func TestEgressPolicyFields(t *testing.T) {
	const gateway = "gateway: {selector: all(), namespaceSelector: all()}"
	check := func(rule string) *watch.Object {
		var p v3.EgressGatewayPolicy
		decode(t, "{metadata: {name: p}, spec: {rules: [{"+rule+"}]}}", &p)
		return watch.Check(&p, watch.Options{NamespaceLabels: true})
	}
	rules := map[string]struct {
		rule    string
		changes bool
	}{
		"destination.cidr":          {gateway + ", destination: {cidr: 192.0.2.0/24}", true},
		"gateway.selector":          {"gateway: {selector: has(a), namespaceSelector: all()}", true},
		"gateway.namespaceSelector": {"gateway: {selector: all(), namespaceSelector: has(a)}", true},
		"gatewayPreference":         {gateway + ", gatewayPreference: PreferNodeLocal", true},
		"gateway.maxNextHops":       {"gateway: {selector: all(), namespaceSelector: all(), maxNextHops: 2}", false}, // one address is within any limit
		"description":               {gateway + ", description: a", false},
	}
	for _, r := range readTables(t)[v3.KindEgressGatewayPolicy] {
		s := rules[strings.TrimPrefix(r.Name, ".spec.rules[].")]
		o := check(s.rule)
		if changes := !reflect.DeepEqual(o, check(gateway)); r.Status != works || len(o.Problems) > 0 || changes != s.changes {
			t.Errorf("line %d: %s is listed as %s; it changes the rules: %v; problems: %v", r.Line, r.Name, r.Status, changes, o.Problems)
		}
	}
}
