package api_test

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

func gateway(spec string) string {
	return "{apiVersion: causeway-net.github.io/v1, kind: EgressGateway, metadata: {name: red, namespace: default}, spec: {" + spec + "}}"
}

// TestEgressKinds checks what the CRDs reject, and that each of Calico Enterprise's fields for pods causes a warning.
func TestEgressKinds(t *testing.T) {
	ready(t)
	const pools = "ipPools: [{name: egress}]"
	policy := func(rules string) string { return object("EgressGatewayPolicy", "bad", "spec: {rules: ["+rules+"]}") }
	for manifest, want := range map[string]string{
		gateway(""):                                                          "spec.ipPools: Required value",
		gateway("ipPools: [{}]"):                                             "set name or cidr",
		gateway("ipPools: [{cidr: 192.0.2.1}]"):                              "must be the CIDR of an IPPool",
		gateway(pools + ", nodesPerAddress: 5"):                              "less than or equal to 4",
		gateway(pools + ", externalNetworks: [a]"):                           "spec.externalNetworks",
		gateway(pools + ", aws: {nativeIP: Enabled}"):                        "no AWS integration",
		gateway(pools + ", addresses: [192.0.2.1/32]"):                       "without a prefix length",
		gateway(pools + ", replicas: 1, addresses: [192.0.2.1, 192.0.2.2]"):  "replicas is less than the number of addresses",
		policy("{description: none}"):                                        "needs a gateway or a destination",
		policy("{destination: {cidr: 192.0.2.0/33}}"):                        "must be a CIDR or an IP address",
		policy("{gateway: {selector: all()}}"):                               "namespaceSelector: Required value",
		policy("{}, {gateway: {selector: all(), namespaceSelector: all()}}"): "only one rule can be without a destination",
	} {
		if _, err := apiserver.ApplyYAML(t.Context(), config, []byte(manifest)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", manifest, err, want)
		}
	}

	enterprise := gateway(pools + `, logSeverity: Info, egressGatewayFailureDetection: {icmpProbe: {ips: [192.0.2.1]}}, template: {spec: {
		tolerations: [{operator: Exists}], terminationGracePeriodSeconds: 0, priorityClassName: high, containers: [{name: egress-gateway}],
		initContainers: [{name: egress-gateway-init}], affinity: {podAffinity: {}, podAntiAffinity: {}}}}`)
	if err := eventuallyWarns(t.Context(), enterprise); err != nil {
		t.Fatal(err)
	}
	for manifest, want := range map[string]int{
		enterprise: 9,
		gateway(pools + `, replicas: 1, addresses: [192.0.2.1, "2001:db8::1"], template: {spec: {nodeSelector: {a: b}}}`): 0,
	} {
		if got, err := apiserver.ApplyYAML(t.Context(), config, []byte(manifest)); err != nil || len(got) != want {
			t.Errorf("%s: %v and the warnings %q, want %d", manifest, err, got, want)
		}
	}
	if out, err := kubectl(t, "get", "egressgateways", "-n", "default"); err != nil || !strings.Contains(out, "FIRST ADDRESS") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := kubectl(t, "delete", "egressgateways", "red", "-n", "default"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
