package check_test

import (
	"fmt"
	"testing"
)

func TestIPVS(t *testing.T) {
	proxy := func(args, mode string) string {
		return fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {name: proxy, namespace: kube-system}, spec: {nodeName: n1, hostNetwork: true,
  containers: [{name: kube-proxy, args: [%s]}], volumes: [{name: c, configMap: {name: proxy}}, {name: d, configMap: {name: absent}}]}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: proxy, namespace: kube-system}, data: {config.conf: "ipvs: {scheduler: rr}\nmode: %s"}}
---
`, args, mode)
	}
	const policy = "KubernetesNetworkPolicy default/p"
	isolate := func(direction, rules string) string {
		return "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p, namespace: default}, spec: {policyTypes: [" + direction + "], " + rules + "}}"
	}
	ipvs, pods := proxy("", "ipvs"), isolate("Egress", "egress: [{to: [{podSelector: {}}]}]")
	testVariants(t, map[string]variant{
		"iptables":         {add: proxy("", "iptables") + pods, omits: "IPVS"},
		"no policy":        {add: ipvs, omits: "IPVS"},
		"ingress":          {add: ipvs + isolate("Ingress", "ingress: []"), omits: "IPVS"},
		"egress":           {add: ipvs + pods, prints: policy},
		"flag":             {add: proxy("--proxy-mode=ipvs", "") + pods, prints: policy},
		"Drop to the host": {env: "FELIX_DEFAULTENDPOINTTOHOSTACTION, value: DROP", add: ipvs, prints: "which is Drop"},
		"host endpoint":    {add: ipvs + stored("HostEndpoint", "h", "node: n1, interfaceName: eth0"), prints: "these HostEndpoints"},
	})
}
