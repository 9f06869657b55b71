package file

import (
	"fmt"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// TestCheckEgress checks the messages for the objects of egress addresses.
func TestCheckEgress(t *testing.T) {
	const cluster = `{apiVersion: v1, kind: Node, metadata: {name: n1, annotations: {projectcalico.org/IPv4Address: 172.16.0.1/24}}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: egress}, spec: {cidr: 192.0.2.0/28, blockSize: 32, nodeSelector: "!all()"}}
---
{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: pods}, spec: {cidr: 10.0.0.0/16}}
---
`
	gateway := func(name, clients, spec string) string {
		return fmt.Sprintf("{apiVersion: causeway-net.github.io/v1, kind: EgressGateway, metadata: {name: %s, namespace: a, annotations: {causeway-net.github.io/clients: %q}}, spec: {%s}}\n---\n", name, clients, spec)
	}
	policy := func(rules string) string {
		return "{apiVersion: projectcalico.org/v3, kind: EgressGatewayPolicy, metadata: {name: p}, spec: {rules: [" + rules + "]}}\n---\n"
	}
	felix := func(name, spec string) string {
		return "{apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: " + name + "}, spec: {" + spec + "}}\n---\n"
	}
	const spec, via = "ipPools: [{name: egress}], addresses: [192.0.2.1]", `gateway: {selector: "all()", namespaceSelector: "all()"}`
	for _, c := range []struct {
		text, problem string
		rejected      bool
	}{
		{gateway("g", "10.0.0.0/24, 10.0.1.1", spec) + policy("{"+via+"}, {destination: {cidr: '::/0'}}"), "", false},
		{gateway("g", "10.0.0.1/24", spec), "bits set outside its mask", true},
		{gateway("g", "", "addresses: [192.0.2.1]"), ".spec.ipPools", true},
		{gateway("g", "", spec+", clientNamespaceSelector: '=='"), ".spec.clientNamespaceSelector", true},
		{gateway("g", "", spec+", logSeverity: Info"), "a gateway has no pods", false},
		{gateway("g", "", "ipPools: [{name: egress}]"), "no controller that allocates", false},
		{gateway("g", "", "ipPools: [{name: egress}], addresses: [8.8.8.8]"), "is in no valid IPPool", false},
		{gateway("g", "", "ipPools: [{name: egress}], addresses: [10.0.0.1]"), "add that pool to spec.ipPools", false},
		{gateway("g", "", "ipPools: [{name: pods}], addresses: [10.0.0.1]"), "from which nodes allocate", false},
		{gateway("g", "", spec) + "{apiVersion: projectcalico.org/v3, kind: BGPConfiguration, metadata: {name: default}, spec: {serviceExternalIPs: [{cidr: 192.0.2.0/30}]}}", "is in the Service range", false},
		{gateway("g", "", spec) + gateway("h", "", spec), "which EgressGateway a/g has too", false},
		{strings.Replace(gateway("g", "", spec), "causeway-net.github.io/v1", "operator.tigera.io/v1", 1), "change apiVersion to causeway-net.github.io/v1", false},
		{policy("{" + via + "}, {destination: {cidr: 0.0.0.0/0}}"), "as in rule 0", true},
		{policy("{destination: {cidr: example.org}}"), "must be a network", true},
		{policy(`{gateway: {selector: "all()"}}`), "namespaceSelector", true},
		{policy("{description: nothing}"), "no rule with a destination or a gateway", true},
		{policy("{destination: {cidr: 10.0.3.0/24}, " + via + "}"), "is in the IPPool pods", false},
		{policy("{destination: {cidr: 172.16.0.1/32}, " + via + "}"), "is an address of the Node n1", false},
		{policy("{destination: {cidr: 10.0.3.0/24}}, {destination: {cidr: 10.0.0.0/8}, " + via + "}"), "", false},
		{felix("default", "egressIPSupport: Enabled"), "must be one of", true},
		{felix("default", "egressIPSupport: EnabledPerNamespace, vxlanPort: 4790"), "and so is vxlanPort", false},
		{felix("default", "egressIPSupport: EnabledPerNamespace, egressIPVXLANPort: 4789"), "and so is vxlanPort", false},
		{felix("node.n1", "egressIPSupport: EnabledPerNamespace"), "must be equal on all nodes", false},
		{felix("node.n1", "egressIPRoutingRulePriority: 200"), "", false},
	} {
		dir := t.TempDir()
		write(t, dir, "all.yaml", cluster+c.text)
		r, err := Check([]string{dir}, watch.Options{Node: "n1", Policy: true})
		if err != nil {
			t.Fatal(err)
		}
		rejected := false
		for _, p := range r.Problems {
			rejected = rejected || !p.Ignored
		}
		if got := fmt.Sprint(r.Problems); !strings.Contains(got, c.problem) || c.problem == "" && len(r.Problems) > 0 || rejected != c.rejected {
			t.Errorf("%sproblems %s, want %q and rejected %t", c.text, got, c.problem, c.rejected)
		}
	}
}
