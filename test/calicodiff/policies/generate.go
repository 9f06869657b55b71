package policies

import (
	"fmt"
	"net/netip"
	"slices"
)

// Consecutive seeds share these parts, because Calico is slow to change them. New settings restart Felix.
const (
	seedsPerSettings = 25
	seedsPerLabels   = 5
)

const calicoAPI = "projectcalico.org/v3"

// Generate returns the objects of a seed.
func Generate(seed uint64) *Set {
	settings := newRandom(seed/seedsPerSettings, streamSettings)
	labels := newRandom(seed/seedsPerLabels, streamLabels)
	g := newRandom(seed, streamPolicies)
	hosts := g.hostEndpoints()
	s := &Set{Seed: seed, Objects: slices.Concat(
		[]fields{settings.felixConfiguration()},
		labels.workloads(), labels.endpointSlices(), labels.tiers(), labels.networkSets(),
		hosts, g.policies(len(hosts) > 0), g.corner(),
	)}
	if hasPools(seed) {
		s.addPools()
	}
	return s.clone()
}

func object(apiVersion, kind, namespace, name string, labels, spec fields) fields {
	metadata := fields{"name": name}
	if namespace != "" {
		metadata["namespace"] = namespace
	}
	if len(labels) > 0 {
		metadata["labels"] = labels
	}
	out := fields{"apiVersion": apiVersion, "kind": kind, "metadata": metadata}
	if spec != nil {
		out["spec"] = spec
	}
	return out
}

func (g random) felixConfiguration() fields {
	spec := fields{"defaultEndpointToHostAction": pick(g, "Accept", "Accept", "Return", "Drop")}
	g.maybe(25, spec, "allowIPIPPacketsFromWorkloads", true)
	g.maybe(25, spec, "allowVXLANPacketsFromWorkloads", true)
	g.maybe(25, spec, "vxlanPort", 4790)
	g.maybe(15, spec, "disableConntrackInvalidCheck", true)
	g.maybe(50, spec, "failsafeInboundHostPorts", g.failsafePorts())
	g.maybe(50, spec, "failsafeOutboundHostPorts", g.failsafePorts())
	return object(calicoAPI, "FelixConfiguration", "", "default", nil, spec)
}

// APIPort is a failsafe port in every set, because Felix reaches the API server on it.
const APIPort = 6443

func (g random) failsafePorts() []fields {
	ports := list(g, 1, 3, func() fields {
		p := fields{"protocol": pick(g, "tcp", "udp"), "port": pick(g, 22, 53, 81, 179)}
		g.maybe(50, p, "net", g.cidr(g.percent(40), true))
		return p
	})
	return append(ports, fields{"protocol": "tcp", "port": APIPort})
}

func (g random) labels() fields {
	out := fields{}
	g.maybe(70, out, "app", pick(g, "a", "b", "ab"))
	g.maybe(60, out, "env", pick(g, "dev", "prod", ""))
	return out
}

// reservedLabels are the labels that policy derives, with values that the selectors of the generator use.
var reservedLabels = [][2]string{
	{"pcns.app", "a"}, {"pcns.env", "dev"}, {"pcns.kubernetes.io/metadata.name", "ns0"}, {"pcns.projectcalico.org/name", "ns1"},
	{"pcsa.app", "a"}, {"pcsa.projectcalico.org/name", "web"},
	{"projectcalico.org/serviceaccount", "web"}, {"projectcalico.org/orchestrator", "k8s"}, {"projectcalico.org/namespace", "ns0"},
}

// posingLabels has some of the reserved labels in a percentage of cases.
func (g random) posingLabels(percent int, reserved [][2]string) fields {
	out := g.labels()
	if g.percent(percent) {
		for _, l := range reserved {
			g.maybe(50, out, l[0], l[1])
		}
	}
	return out
}

// workloads returns the Nodes, Namespaces, ServiceAccounts and Pods.
func (g random) workloads() []fields {
	var out []fields
	for _, n := range []place{{name: Node, addr: nodeAddresses[0].addr}, otherHosts[0]} {
		node := object("v1", "Node", "", n.name, g.labels(), nil)
		node["status"] = fields{"addresses": []fields{{"type": "InternalIP", "address": n.addr}}}
		out = append(out, node)
	}
	for _, namespace := range namespaces {
		labels := g.labels()
		g.maybe(10, labels, "projectcalico.org/name", "ns0")
		out = append(out, object("v1", "Namespace", "", namespace, labels, nil))
		for _, account := range accounts {
			out = append(out, object("v1", "ServiceAccount", namespace, account, g.labels(), nil))
		}
	}
	for i, p := range pods {
		node := Node
		if i >= len(localPods) {
			node = otherHosts[0].name
		}
		container := fields{"name": "c", "image": "none", "ports": p.ports}
		spec := fields{"nodeName": node, "serviceAccountName": p.account, "containers": []fields{container}}
		o := object("v1", "Pod", p.namespace, p.name, g.posingLabels(15, reservedLabels), spec)
		o["status"] = fields{"phase": "Running", "podIP": p.addr, "podIPs": []fields{{"ip": p.addr}, {"ip": inFamily(p.addr, true)}}}
		out = append(out, o)
	}
	return out
}

func (g random) endpointSlices() []fields {
	var out []fields
	for _, namespace := range namespaces[:2] {
		for _, family := range []string{"IPv4", "IPv6"} {
			name := fmt.Sprintf("svc-%d", len(out))
			o := object("discovery.k8s.io/v1", "EndpointSlice", namespace, name, fields{"kubernetes.io/service-name": "svc"}, nil)
			o["addressType"] = family
			o["endpoints"] = list(g, 2, 6, func() fields {
				addr := inFamily(pick(g, places...).addr, family == "IPv6")
				return fields{"addresses": []netip.Addr{addr}, "conditions": fields{"ready": g.percent(70)}}
			})
			var ports []fields
			for i := range g.IntN(4) {
				port := fields{"name": fmt.Sprint("p", i), "protocol": pick(g, "TCP", "TCP", "UDP", "SCTP")}
				g.maybe(90, port, "port", pick(g, 80, 81, 53))
				ports = append(ports, port)
			}
			o["ports"] = ports
			out = append(out, o)
		}
	}
	return out
}

var tierNames = []string{"early", "late"}

func (g random) tiers() []fields {
	var out []fields
	for _, name := range tierNames {
		spec := fields{}
		g.maybe(80, spec, "order", pick(g, 10, 10, -1, 999.5, 1000, 2000, 1e6, 2e6, 2e7))
		g.maybe(70, spec, "defaultAction", pick(g, "Pass", "Pass", "Deny"))
		out = append(out, object(calicoAPI, "Tier", "", name, nil, spec))
	}
	return out
}

func (g random) networkSets() []fields {
	var out []fields
	allowed := reservedLabels[:len(reservedLabels)-1] // Calico refuses a network set with the namespace's label
	for i := range g.IntN(4) {
		spec := fields{"nets": distinct(g, 4, func() string { return g.cidr(g.percent(40), true) })}
		name := fmt.Sprint("set", i)
		if g.percent(50) {
			out = append(out, object(calicoAPI, "GlobalNetworkSet", "", name, g.posingLabels(15, allowed), spec))
		} else {
			out = append(out, object(calicoAPI, "NetworkSet", pick(g, namespaces...), name, g.posingLabels(3, allowed), spec))
		}
	}
	return out
}

func (g random) hostEndpoints() []fields {
	if g.percent(40) {
		return nil
	}
	var out []fields
	for _, i := range g.Perm(4)[:1+g.IntN(4)] {
		out = append(out, g.hostEndpoint(fmt.Sprint("hep", i)))
	}
	return out
}

func (g random) hostEndpoint(name string) fields {
	spec := fields{"node": Node}
	owners := nodeAddresses
	if g.percent(20) {
		spec["node"] = otherHosts[0].name
		owners = slices.Concat(otherHosts[:2], nodeAddresses[:1]) // two nodes can list one virtual address
	}
	g.maybe(70, spec, "interfaceName", pick(g, "*", "*", "*", "*", "eth0", "eth0", "eth0", "eth1", "eth1", "eth2", "eth9", "lo"))
	if spec["interfaceName"] == nil || g.percent(60) {
		spec["expectedIPs"] = distinct(g, 4, func() string { return inFamily(pick(g, owners...).addr, g.percent(40)).String() })
	}
	g.maybe(75, spec, "profiles", distinct(g, 2, func() string {
		if g.percent(60) {
			return "projectcalico-default-allow"
		}
		return pick(g, "kns.ns0", "kns.ns1", "kns.absent", "ksa.ns0.web", "ksa.ns0.absent", "absent")
	}))
	var ports []fields
	for _, name := range distinct(g, 2, func() string { return pick(g, "http", "dns") }) {
		port := fields{"name": name, "protocol": pick(g, "TCP", "TCP", "UDP"), "port": pick(g, 80, 81, 53)}
		g.maybe(1, port, "protocol", 6)
		ports = append(ports, port)
	}
	g.maybe(50, spec, "ports", ports)
	labels := g.posingLabels(8, reservedLabels)
	g.maybe(85, labels, "host", name)
	return object(calicoAPI, "HostEndpoint", "", name, labels, spec)
}

// cidr returns a network that contains some places. With all, it can be the whole family.
func (g random) cidr(v6, all bool) string {
	addr := inFamily(pick(g, places...).addr, v6)
	if g.percent(8) {
		addr = inFamily(pick(g, services...).addr, v6)
	}
	if all && g.percent(8) {
		return netip.PrefixFrom(addr, 0).Masked().String()
	}
	return netip.PrefixFrom(addr, addr.BitLen()-pick(g, 0, 2, 8, 8, 16, 16, 24, 31)).Masked().String()
}
