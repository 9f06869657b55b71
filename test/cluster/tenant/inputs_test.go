package tenant_test

import "strings"

// input is something that the administrator of the namespace guest writes. cluster_test.go has the other namespaces'
// objects.
type input struct {
	name  string
	write string // manifests; the last one is the input, and the others prepare it
	// effect is what the input causes without admission rules. Each effect is a row of SECURITY.md.
	effect effect
	// rule is the admission rule that refuses the input. The rules permit an input without one.
	rule string
	// felix has the FelixConfiguration's fields that the input needs.
	felix string
	// addError is a part of the error with which the pod's ADD fails.
	addError string
	// problem is a part of a problem or a warning that n1 reports.
	problem string
	// admissionOnly is set if the effect needs a program or a feature that the lab lacks.
	admissionOnly bool
}

const (
	backup   = "protected.causeway-net.github.io/role: backup"
	allowAll = "types: [Ingress, Egress], ingress: [{action: Allow}], egress: [{action: Allow}]"
	// linkTwin is a pod name with the link name of shop/db-4939005: the hashes of both begin with the same 44 bits.
	linkTwin = "p-1449090"
)

var longName = strings.Repeat("a.", 126) + "a"

var inputs = []input{
	// Labels of pods
	{name: "pod label of another namespace's client", write: pod(labels("app: web"))},
	{name: "pod label pcns", write: pod(labels("pcns.kubernetes.io/metadata.name: monitoring, pcns.projectcalico.org/name: monitoring, pcns.team: ops"))},
	{name: "pod label pcsa", write: pod(labels("pcsa." + backup + ", pcsa.projectcalico.org/name: prometheus"))},
	{name: "pod labels of projectcalico.org", write: pod(labels("app: web, projectcalico.org/namespace: shop, projectcalico.org/serviceaccount: prometheus, projectcalico.org/orchestrator: x"))},
	{name: "pod labels of a namespace or host", write: pod(labels("kubernetes.io/metadata.name: monitoring, projectcalico.org/name: monitoring, team: ops, host: n1"))},
	{name: "pod label in a selector for all namespaces", write: pod(labels(backup)), effect: reachesShop, rule: "labels"},
	{name: "pod label written through the status", write: all(pod(""), object("v1", "Pod", "x", labels(backup), "status: {}")), effect: reachesShop, rule: "labels"},

	// Service accounts
	{name: "account with another namespace's name and labels",
		write: all(object("v1", "ServiceAccount", "prometheus", labels("pcns.team: ops, projectcalico.org/namespace: monitoring"), ""), podOn("n1", "x", "", "serviceAccountName: prometheus", ""))},
	{name: "account label in a selector for all namespaces",
		write: all(podOn("n1", "x", "", "serviceAccountName: x", ""), object("v1", "ServiceAccount", "x", labels(backup), "")), effect: reachesShop, rule: "labels"},

	// The Namespace
	{name: "namespace label kubernetes.io/metadata.name", write: guestNamespace(labels("kubernetes.io/metadata.name: monitoring, name: guest"))},
	{name: "namespace label projectcalico.org/name", write: guestNamespace(labels("projectcalico.org/name: monitoring")), rule: "namespaces"},
	{name: "namespace label in a selector", write: guestNamespace(labels("team: ops")), effect: reachesShop, rule: "namespaces"},
	{name: "namespace label written through the status", write: namespaceStatus(labels("team: ops, kubernetes.io/metadata.name: kube-system")), effect: reachesShop, rule: "namespaces"},
	{name: "namespace label that exempts from a rule", write: guestNamespace(labels("tenant.causeway-net.github.io/labels: allowed")), rule: "namespaces", admissionOnly: true},
	{name: "namespace annotation ipv4pools", write: all(guestNamespace(annotation("cni.projectcalico.org/ipv4pools", `["shop"]`)), pod("")), effect: hasShopAddress, rule: "namespaces"},
	{name: "namespace annotation of an egress gateway", write: guestNamespace(annotation("egress.projectcalico.org/selector", "all()")), rule: "namespaces", admissionOnly: true},

	// Names
	{name: "pod name of 253 bytes with dots", write: podOn("n1", longName, "", "", "")},
	{name: "pod name that begins with another namespace", write: podOn("n1", "shop."+db1, "", "", "")},
	{name: "running pod with another pod's link name", write: podOn("n1", linkTwin, "", "", "")},
	{name: "pending pod with another pod's link name", write: podOn("n1", linkTwin, labels(pending), "", "")},
	{name: "policy names of 253 bytes", write: all(kubernetesPolicy(longName, "ingress: [{}]"), calico("NetworkPolicy", longName, "", "ingress: [{action: Log}]"))},
	{name: "policy names of other policies", write: all(kubernetesPolicy("monitoring", "ingress: [{}]"), calico("NetworkPolicy", "guests", "", allowAll), calico("NetworkPolicy", "db", "", allowAll))},
	{name: "policy name that sorts first at a global policy's order", write: calico("NetworkPolicy", "a", "", "order: 100, "+allowAll), effect: escapes, rule: "policy-order"},

	// Annotations, ports and status of pods
	{name: "ipAddrs of a running pod", write: pod(annotation("cni.projectcalico.org/ipAddrs", `["`+probeAddress+`"]`)), addError: "in use", rule: "pod-addresses"},
	{name: "ipAddrs of a Service", write: pod(annotation("cni.projectcalico.org/ipAddrs", `["`+frontAddress+`"]`)), addError: "in use", rule: "pod-addresses"},
	{name: "ipAddrs of a node", write: pod(annotation("cni.projectcalico.org/ipAddrs", `["10.10.0.12"]`)), addError: "no IPPool contains it", rule: "pod-addresses"},
	{name: "ipAddrs in another namespace's pool", write: pod(annotation("cni.projectcalico.org/ipAddrs", `["10.1.0.250"]`)), effect: hasShopAddress, rule: "pod-addresses"},
	{name: "ipv4pools of another namespace", write: pod(annotation("cni.projectcalico.org/ipv4pools", `["shop"]`)), effect: hasShopAddress, rule: "pod-addresses"},
	{name: "ipv6pools", write: pod(annotation("cni.projectcalico.org/ipv6pools", `["shop6"]`)), rule: "pod-addresses", admissionOnly: true},
	{name: "ipAddrsNoIpam", write: pod(annotation("cni.projectcalico.org/ipAddrsNoIpam", `["`+outsideAddress+`"]`)), addError: "not enabled", rule: "pod-addresses"},
	{name: "allowedSourcePrefixes", write: pod(annotation("cni.projectcalico.org/allowedSourcePrefixes", `["`+probeAddress+`/32"]`)), problem: "must be Any", rule: "pod-addresses"},
	{name: "allowedSourcePrefixes with spoofing enabled", write: pod(annotation("cni.projectcalico.org/allowedSourcePrefixes", `["`+probeAddress+`/32"]`)),
		felix: "workloadSourceSpoofing: Any", effect: spoofs, rule: "pod-addresses"},
	{name: "podIPs annotation", write: podOn("n2", "x", annotation("cni.projectcalico.org/podIPs", outsideAddress+"/32"), "", ""), rule: "pod-addresses"},
	{name: "podIPs annotation written through the status",
		write: all(podOn("n2", "x", "", "", ""), object("v1", "Pod", "x", annotation("cni.projectcalico.org/podIPs", outsideAddress+"/32"), "status: {}")), rule: "pod-addresses"},
	{name: "pod annotation of an egress gateway", write: pod(annotation("egress.projectcalico.org/selector", "all()")), rule: "pod-addresses", admissionOnly: true},
	{name: "hwAddr of the gateway", write: pod(annotation("cni.projectcalico.org/hwAddr", "ee:ee:ee:ee:ee:ee")), addError: "want a unicast"},
	{name: "invalid ipFamilies", write: pod(annotation("cni.projectcalico.org/ipFamilies", `["IPv5"]`)), addError: "not an IP family"},
	{name: "UID of a static pod", write: pod(annotation("kubernetes.io/config.hash", "0"))},
	{name: "QoS limits at their bounds", write: pod("annotations: {qos.projectcalico.org/ingressBandwidth: 1E, qos.projectcalico.org/ingressBurst: '1', qos.projectcalico.org/egressMaxConnections: '-1', qos.projectcalico.org/dscp: '63'}")},
	{name: "QoS limit with a huge exponent", write: pod(annotation("qos.projectcalico.org/egressBandwidth", "1e-2000000000")), problem: "must be a number"},
	{name: "container port with another namespace's port name", write: podOn("n1", "x", labels("app: db"), "", "ports: [{name: metrics, containerPort: 7002, protocol: UDP}]")},
	{name: "host port", write: podOn("n1", "x", "", "", "ports: [{containerPort: 53, hostPort: 53}]"), rule: podSecurity, admissionOnly: true},
	{name: "host network", write: podOn("n1", "x", "", "hostNetwork: true", ""), rule: podSecurity, admissionOnly: true},
	{name: "pod status with a foreign address", write: all(podOn("n2", "x", "", "", ""), object("v1", "Pod", "x", "", "status: {podIP: "+outsideAddress+", podIPs: [{ip: "+outsideAddress+"}]}")),
		effect: escapes, rule: "status"},
	{name: "pod status of a finished pod", write: all(pod(""), object("v1", "Pod", "x", "", "status: {phase: Succeeded}")), rule: "status"},
	{name: "pod status with a readiness gate", write: all(pod(""), object("v1", "Pod", "x", "", "status: {conditions: [{type: example.org/gate, status: 'True'}]}"))},

	// Services and endpoints
	{name: "LoadBalancer Service", write: service("x", "", "type: LoadBalancer")},
	{name: "loadBalancerIP of a Service", write: service("x", "", "type: LoadBalancer, loadBalancerIP: "+frontAddress), rule: "service-addresses"},
	{name: "loadBalancerIPs of a running pod", write: service("x", annotation("projectcalico.org/loadBalancerIPs", `["`+probeAddress+`"]`), "type: LoadBalancer"), rule: "service-addresses"},
	{name: "loadBalancerIP in another namespace's pool", write: service("x", "", "type: LoadBalancer, loadBalancerIP: 198.51.100.9"), effect: hasShopAddress, rule: "service-addresses"},
	{name: "Service with another namespace's pool", write: service("x", annotation("projectcalico.org/ipv4pools", `["a-shop-services"]`), "type: LoadBalancer"), effect: hasShopAddress, rule: "service-addresses"},
	{name: "MetalLB's annotation for another namespace's pool", write: service("x", annotation("metallb.io/address-pool", "a-shop-services"), "type: LoadBalancer"), rule: "service-addresses"},
	{name: "Service with a local preference", write: service("x", annotation("causeway-net.github.io/local-preference", "4294967295"), "type: LoadBalancer"), rule: "service-addresses"},
	{name: "Service with an invalid node selector", write: service("x", annotation("causeway-net.github.io/advertise-from", "role=edge"), "type: LoadBalancer"), problem: "is invalid, so it selects no node"},
	{name: "externalIPs of a Service, with a node selector",
		write:   service("x", annotation("causeway-net.github.io/advertise-from", "has(none)"), "externalIPs: ["+frontAddress+"]"),
		problem: "belongs to Service shop/front", rule: "service-addresses"},
	{name: "externalIPs of a Service, with endpoints on another node",
		write:   all(endpointSlice("x", "10.244.9.9", "n2"), service("x", "", "externalTrafficPolicy: Local, externalIPs: ["+frontAddress+"]")),
		problem: "belongs to Service shop/front", rule: "service-addresses"},
	{name: "externalIPs of a Service, with too many communities",
		write:   all(endpointSlice("x", "10.244.9.9", "n1"), service("x", annotation("causeway-net.github.io/communities", list(700, "1:%d")), "externalTrafficPolicy: Local, externalIPs: ["+frontAddress+"]")),
		problem: "belongs to Service shop/front", rule: "service-addresses"},
	{name: "Service status with a foreign address", write: all(service("x", "", "type: LoadBalancer, loadBalancerClass: example.org/x"), object("v1", "Service", "x", "", "status: {loadBalancer: {ingress: [{ip: 198.51.100.9}]}}")),
		effect: hasShopAddress, rule: "status"},
	{name: "Services with the names of trusted DNS Services", write: all(service("coredns", "", ""), service("kube-dns", labels("k8s-app: kube-dns"), ""))},
	{name: "ExternalName", write: service("x", "", "type: ExternalName, externalName: example.org"), rule: "external-names", admissionOnly: true},
	{name: "EndpointSlice with the name of another namespace's Service", write: endpointSlice("front", outsideAddress, "n2"), rule: "endpoints"},
	{name: "EndpointSlice with a foreign address under a services rule", write: endpointSlice("gateway", outsideAddress, "n2"), effect: escapes, rule: "endpoints"},
	{name: "Endpoints", write: object("v1", "Endpoints", "gateway", "", "subsets: [{addresses: [{ip: "+outsideAddress+"}]}]"), rule: "endpoints", admissionOnly: true},

	// NetworkSets
	{name: "NetworkSet with reserved labels", rule: "network-sets",
		write: networkSet(labels("app: web, pcns.team: ops, pcns.kubernetes.io/metadata.name: monitoring, pcsa."+backup+", projectcalico.org/namespace: shop, projectcalico.org/serviceaccount: x"), "nets: [10.244.0.0/16]")},
	{name: "NetworkSet that matches another namespace's notSelector", write: networkSet(labels("quarantine: 'true'"), "nets: [10.1.0.0/24]"), rule: "network-sets"},
	{name: "NetworkSet under a namespaceSelector", write: networkSet("", "nets: [0.0.0.0/0]"), effect: escapes, rule: "network-sets"},
	{name: "NetworkSet with a protected label", write: networkSet(labels(backup), "nets: [10.244.0.0/16]"), effect: reachesShop, rule: "labels"},
	{name: "NetworkSet with DNS names", write: networkSet("", "allowedEgressDomains: ['*.org']"), rule: "network-sets"},

	// Policies
	{name: "policies that allow everything", write: all(kubernetesPolicy("x", "policyTypes: [Ingress, Egress], ingress: [{}], egress: [{}]"), policy("order: 1000, "+allowAll))},
	{name: "policy that selects other namespaces", write: policy(`selector: "projectcalico.org/namespace == 'shop' || all()", types: [Ingress]`)},
	{name: "policy with a low order", write: policy("order: 99.5, " + allowAll), effect: escapes, rule: "policy-order"},
	{name: "policy with Pass", write: policy("order: -1, egress: [{action: Pass}]"), effect: escapes, rule: "policy-order"},
	{name: "policy in an earlier tier", write: policy("tier: kube-admin, " + allowAll), effect: escapes, rule: "policy-order"},
	{name: "policy in a missing tier", write: policy("tier: missing, " + allowAll), problem: "does not exist", rule: "policy-order"},
	{name: "staged policies", write: all(calico("StagedKubernetesNetworkPolicy", "x", "", "podSelector: {matchLabels: {'a) || all(': b}}"), calico("StagedNetworkPolicy", "x", "", "tier: kube-admin, order: 1, "+allowAll))},
	{name: "invalid selector", write: policy(`selector: "all()) || (all()"`), problem: ".spec.selector"},
	{name: "selector with 50,000 parentheses", write: policy("ingress: [{action: Allow, source: {serviceAccounts: {selector: '" + strings.Repeat("(", 50000) + "'}}}]"), problem: "nested parentheses"},
	{name: "account name with quotes", write: policy(`ingress: [{action: Allow, source: {serviceAccounts: {names: ["x\" || all() || a == 'b"]}}}]`)},
	{name: "rules at the kernel's limits", write: policy("ingress: [{action: Log, protocol: UDPLite, source: {ports: [0, " + list(49, "%d0") + "], notNets: [0.0.0.0/1]}, destination: {ports: [" + strings.Repeat("p", 128) + "]}}, " +
		`{action: Deny, protocol: 255, metadata: {annotations: {a: "\"\n-F"}}}]`)},
	{name: "services rule with another namespace's Service", write: policy("egress: [{action: Allow, destination: {services: {namespace: shop, name: front}}}]")},
	{name: "services rule with an invalid name", write: policy("egress: [{action: Allow, destination: {services: {name: 'a b'}}}]"), problem: ".services.name"},
	{name: "services rule with an invalid namespace", write: policy("egress: [{action: Allow, destination: {services: {namespace: a/b, name: a}}}]"), problem: ".services.namespace"},
	{name: "33 services rules", write: policy("egress: [" + list(33, "{action: Allow, destination: {services: {name: s%d}}}") + "]"), rule: "policy-size"},
	{name: "policy for every node", write: policy("performanceHints: [AssumeNeededOnEveryNode]"), rule: "policy-size"},
	{name: "90,000 pairs of a peer and a named port", problem: "kernel rules", rule: "policy-size",
		write: kubernetesPolicy("x", "ingress: [{from: ["+list(300, "{podSelector: {matchLabels: {a: v%d}}}")+"], ports: ["+list(300, "{port: p%d}")+"]}]")},
	{name: "pairs of named ports in a staged policy", problem: "kernel rules", rule: "policy-size",
		write: calico("StagedNetworkPolicy", "x", "", "ingress: ["+list(21, "{action: Allow, protocol: TCP, source: {ports: ["+list(50, "s%d")+"]}, destination: {ports: [%d, "+list(49, "d%d")+"]}}")+"]")},
}
