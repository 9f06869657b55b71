package policies

import (
	"fmt"
	"slices"
)

// policies returns policies of all kinds. With hosts, more of them are for host endpoints.
func (g random) policies(hosts bool) []fields {
	var out []fields
	// One name is the prefix of another, which matters for policies of equal order.
	names := []string{"a", "a-b", "b", "c", "d", "e", "f", "g"}
	taken := map[string]bool{}
	for range 2 + g.IntN(6) {
		o := g.policy(pick(g, names...), hosts)
		key := fmt.Sprint(o["apiVersion"], o["kind"], o["metadata"])
		if !taken[key] {
			out = append(out, o)
		}
		taken[key] = true
	}
	return out
}

func (g random) policy(name string, hosts bool) fields {
	namespace := pick(g, "ns0", "ns0", "ns1", "ns2")
	switch n := g.IntN(100); {
	case hosts && g.percent(50):
		return g.maybeStaged(object(calicoAPI, "GlobalNetworkPolicy", "", name, nil, g.hostPolicy()))
	case n < 35:
		return g.maybeStaged(object(calicoAPI, "GlobalNetworkPolicy", "", name, nil, g.globalPolicy()))
	case n < 65:
		return g.maybeStaged(object(calicoAPI, "NetworkPolicy", namespace, name, nil, g.calicoPolicy(true)))
	case n < 83:
		return object("networking.k8s.io/v1", "NetworkPolicy", namespace, name, nil, g.kubernetesPolicy())
	case n < 86:
		return object(calicoAPI, "StagedKubernetesNetworkPolicy", namespace, name, nil, g.kubernetesPolicy())
	}
	return object("policy.networking.k8s.io/v1alpha2", "ClusterNetworkPolicy", "", name, nil, g.clusterPolicy())
}

func (g random) maybeStaged(policy fields) fields {
	if g.percent(7) {
		policy["kind"] = fmt.Sprint("Staged", policy["kind"])
	}
	return policy
}

func (g random) calicoPolicy(namespaced bool) fields {
	spec := fields{}
	g.maybe(40, spec, "tier", pick(g, tierNames...))
	g.maybe(75, spec, "order", pick(g, 1, 2, 2, 2.5, -3, 1000, 1000, 2000))
	g.maybe(60, spec, "selector", g.endpointSelector())
	g.maybe(12, spec, "serviceAccountSelector", g.inheritedSelector(accounts))
	g.maybe(5, spec, "performanceHints", []string{"AssumeNeededOnEveryNode"})
	g.maybe(70, spec, "ingress", g.rules(true, namespaced))
	g.maybe(55, spec, "egress", g.rules(false, namespaced))
	g.maybe(30, spec, "types", pick(g, []string{"Ingress"}, []string{"Egress"}, []string{"Egress", "Ingress"}))
	return spec
}

func (g random) globalPolicy() fields {
	spec := g.calicoPolicy(false)
	g.maybe(30, spec, "namespaceSelector", g.inheritedSelector(namespaces))
	g.maybe(15, spec, "applyOnForward", true)
	return spec
}

func (g random) hostPolicy() fields {
	spec := g.globalPolicy()
	if g.percent(75) {
		spec["selector"] = pick(g, "has(host)", "has(host)", "all()", "host in {'hep0', 'hep1'}")
		delete(spec, "namespaceSelector")
		delete(spec, "serviceAccountSelector")
	}
	switch n := g.IntN(100); {
	case n < 25:
		spec["applyOnForward"], spec["preDNAT"] = true, true
		spec["ingress"] = g.rules(true, false)
		delete(spec, "egress")
		delete(spec, "types")
	case n < 45:
		spec["applyOnForward"], spec["doNotTrack"] = true, true
	case n < 70:
		spec["applyOnForward"] = true
	}
	return spec
}

func (g random) rules(ingress, namespaced bool) []fields {
	rules := list(g, 1, 3, func() fields { return g.rule(ingress, namespaced) })
	if g.percent(45) {
		rules = append(rules, fields{"action": pick(g, "Allow", "Allow", "Pass")})
	}
	return rules
}

// rule returns a rule that Calico accepts, and that its iptables dataplane can program. That excludes protocol beside
// notProtocol, and notICMP without an ICMP protocol.
func (g random) rule(ingress, namespaced bool) fields {
	rule := fields{"action": pick(g, "Allow", "Allow", "Allow", "Deny", "Deny", "Deny", "Pass", "Log")}
	v6 := g.percent(40)
	hasPorts := false
	switch n := g.IntN(100); {
	case n < 38:
		rule["protocol"] = pick[any](g, "TCP", "TCP", "TCP", "UDP", "UDP", "SCTP", 6, 17)
		hasPorts = true
	case n < 48:
		rule["protocol"] = map[bool]string{false: "ICMP", true: "ICMPv6"}[v6]
		g.maybe(50, rule, "icmp", g.icmpMatch(v6))
		g.maybe(40, rule, "notICMP", g.icmpMatch(v6))
	case n < 53:
		rule["protocol"] = pick[any](g, "UDPLite", 47, 1, 58, 4)
	case n < 61:
		rule["notProtocol"] = pick[any](g, "TCP", "UDP", 132, map[bool]string{false: "ICMP", true: "ICMPv6"}[v6])
	}
	g.maybe(10, rule, "ipVersion", map[bool]int{false: 4, true: 6}[v6])
	g.maybe(3, rule, "metadata", fields{"annotations": fields{"reason": "test"}})

	peer, own := g.entity(v6, 100), g.entity(v6, 20)
	if g.percent(7) {
		peer = g.serviceMatch(namespaced)
	}
	source, destination := peer, own
	if !ingress {
		source, destination = own, peer
	}
	if hasPorts || rule["protocol"] == nil && g.percent(20) {
		g.portMatches(source, 20, hasPorts)
		if destination["services"] == nil {
			g.portMatches(destination, 70, hasPorts)
		}
	}
	rule["source"], rule["destination"] = source, destination
	return rule
}

func (g random) icmpMatch(v6 bool) fields {
	out := fields{"type": pick(g, 8, 8, 13, 0, 3)}
	if v6 {
		out["type"] = pick(g, 128, 128, 139, 129, 135)
	}
	g.maybe(50, out, "code", pick(g, 0, 1))
	return out
}

// entity returns one end of a rule without ports. It has conditions in a percentage of cases.
func (g random) entity(v6 bool, percent int) fields {
	out := fields{}
	if !g.percent(percent) {
		return out
	}
	g.maybe(18, out, "nets", distinct(g, 3, func() string { return g.cidr(v6, true) }))
	g.maybe(13, out, "notNets", distinct(g, 2, func() string { return g.cidr(v6, false) }))
	g.maybe(30, out, "selector", g.endpointSelector())
	g.maybe(14, out, "notSelector", g.endpointSelector())
	g.maybe(22, out, "namespaceSelector", pick(g, g.inheritedSelector(namespaces), g.inheritedSelector(namespaces), "all()", "global()"))
	match := fields{}
	g.maybe(50, match, "names", distinct(g, 2, func() string { return pick(g, "web", "db", "absent") }))
	g.maybe(60, match, "selector", g.inheritedSelector(accounts))
	g.maybe(13, out, "serviceAccounts", match)
	return out
}

func (g random) serviceMatch(namespaced bool) fields {
	service := fields{"name": pick(g, "svc", "svc", "svc", "absent")}
	if !namespaced || g.percent(80) {
		service["namespace"] = pick(g, namespaces[:2]...)
	}
	return fields{"services": service}
}

// portMatches adds ports or notPorts in a percentage of cases. Without numbers it uses only names.
func (g random) portMatches(entity fields, percent int, numbers bool) {
	if !g.percent(percent) {
		return
	}
	ports := func() []any {
		out := list(g, 1, 3, func() any {
			if !numbers || g.percent(30) {
				return pick(g, "http", "http", "dns", "sig", "absent")
			}
			return pick[any](g, 80, 81, 53, 22, 4000, "80:82", "1:79", "1024:65535", "81:4000")
		})
		if numbers && g.percent(8) { // more than one multiport match takes
			out = slices.Concat([]any{3, 5, 7, 9, 11, 13, 15, 17, 19, 21, 23, 25, "27:29", 31}, out, []any{1030})
		}
		return out
	}
	key := pick(g, "ports", "ports", "ports", "notPorts")
	entity[key] = ports()
	g.maybe(10, entity, "notPorts", ports())
}

// selector returns an expression over the labels app and env.
func (g random) selector() string {
	key := pick(g, "app", "env")
	value := func() string {
		return pick(g, map[string][]string{"app": {"a", "b", "ab"}, "env": {"dev", "prod", ""}}[key]...)
	}
	switch n := g.IntN(100); {
	case n < 12:
		return pick(g, "all()", "all()", "all()", "all( )", "!all()")
	case n < 32:
		return fmt.Sprintf("%s == %q", key, value())
	case n < 42:
		return fmt.Sprintf("%s != '%s'", key, value())
	case n < 52:
		return fmt.Sprintf("has(%s)", key)
	case n < 60:
		return fmt.Sprintf("!has(%s)", key)
	case n < 66:
		return fmt.Sprintf("%s in {'%s', '%s'}", key, value(), value())
	case n < 73:
		return fmt.Sprintf("%s not in {'%s','%s'}", key, value(), value())
	case n < 80:
		return fmt.Sprintf("%s %s '%s'", key, pick(g, "contains", "starts with", "ends with"), pick(g, "a", "b", "d", ""))
	case n < 87:
		return g.selector() + " && " + g.selector()
	case n < 95:
		return g.selector() + " || " + g.selector()
	}
	return "!(" + g.selector() + ")"
}

func (g random) endpointSelector() string {
	if g.percent(85) {
		return g.selector()
	}
	label := pick(g, reservedLabels...)
	return fmt.Sprintf(pick(g, "%s == '%s'", "%s != '%s'", "has(%[1]s)"), label[0], label[1])
}

// inheritedSelector selects namespaces or service accounts, which have the given names.
func (g random) inheritedSelector(names []string) string {
	if g.percent(75) {
		return g.selector()
	}
	key := pick(g, "projectcalico.org/name", "projectcalico.org/name", "kubernetes.io/metadata.name")
	return fmt.Sprintf(pick(g, "%s == '%s'", "%s == '%s'", "%s not in {'%s'}"), key, pick(g, names...))
}
