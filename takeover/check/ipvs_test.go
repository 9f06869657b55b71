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
{apiVersion: v1, kind: Service, metadata: {name: kubernetes, namespace: default}, spec: {clusterIP: 10.96.0.1}}
---
`, args, mode)
	}
	egress := func(rule string) string {
		return "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p, namespace: default}, spec: {policyTypes: [Egress], egress: [{" + rule + "}]}}"
	}
	network := func(block string) string { return egress("to: [{ipBlock: {cidr: " + block + "}}]") }
	const policy, n1 = "KubernetesNetworkPolicy default/p", "192.0.2.1/24}}"
	ipvs, pods := proxy("", "ipvs"), egress("to: [{podSelector: {}}]")
	testVariants(t, map[string]variant{
		"iptables":          {add: proxy("", "iptables") + pods, omits: "IPVS"},
		"no policy":         {add: ipvs, prints: "IPVS mode"},
		"pods":              {add: ipvs + pods, blocks: policy},
		"flag":              {add: proxy("--proxy-mode=ipvs", "") + pods, blocks: policy},
		"namespaces":        {add: ipvs + egress("to: [{namespaceSelector: {}}]"), blocks: policy},
		"named port":        {add: ipvs + egress("ports: [{port: http}]"), blocks: policy},
		"port":              {add: ipvs + egress("ports: [{port: 53}]"), prints: "targetPort"},
		"all destinations":  {add: ipvs + egress(""), omits: policy},
		"external network":  {add: ipvs + network("198.51.100.0/24"), omits: policy},
		"pods and Services": {add: ipvs + network("0.0.0.0/0, except: [10.0.0.0/8]"), omits: policy},
		"except pods":       {add: ipvs + network("0.0.0.0/0, except: [10.244.0.0/16]"), blocks: policy},
		"Services":          {add: ipvs + network("10.96.0.0/12"), blocks: policy},
		"node":              {old: n1, new: n1 + ", status: {addresses: [{type: InternalIP, address: 192.0.2.1}]}", add: ipvs + network("192.0.2.1/32"), blocks: policy},
		"Drop to the host":  {env: "FELIX_DEFAULTENDPOINTTOHOSTACTION, value: DROP", add: ipvs, blocks: "connections to Services"},
		"host endpoint":     {add: ipvs + stored("HostEndpoint", "h", "node: n1, interfaceName: eth0"), prints: "NodePorts"},
		"Calico's rule": {
			add:    ipvs + stored("GlobalNetworkPolicy", "g", "egress: [{action: Deny, destination: {selector: has(db)}}]"),
			blocks: "GlobalNetworkPolicy g",
		},
	})
}
