package policies

// corner returns, for some sets, a policy that precedes the others of its tier. Its rule has a combination of fields that
// the other policies seldom have, or in which it seldom decides.
func (g random) corner() []fields {
	v6 := g.percent(40)
	rule := fields{"action": "Deny"}
	kind, namespace := "GlobalNetworkPolicy", ""
	var others []fields
	switch n := g.IntN(100); {
	case n < 4:
		rule["protocol"] = map[bool]string{false: "ICMP", true: "ICMPv6"}[v6]
		rule[pick(g, "icmp", "notICMP")] = fields{"type": map[bool]int{false: 8, true: 128}[v6], "code": pick(g, 0, 1)}
	case n < 10:
		labels := fields{"pcns.app": "a", "projectcalico.org/orchestrator": "k8s"}
		others = append(others, object(calicoAPI, "GlobalNetworkSet", "", "corner", labels, fields{"nets": g.wideNets(v6)}))
		rule["source"] = pick(g, fields{"namespaceSelector": "app == 'a'"}, fields{"selector": "has(projectcalico.org/orchestrator)"})
	case n < 12:
		kind, namespace = "NetworkPolicy", "ns0"
		rule["source"] = fields{"services": fields{"name": "svc"}}
	case n < 14:
		rule["protocol"] = "TCP"
		rule["source"] = fields{"nets": g.wideNets(v6), "ports": []any{"1:65535", "http"}}
		rule["destination"] = fields{"nets": g.wideNets(v6), "ports": []any{"80:81", "dns"}}
	default:
		return nil
	}
	spec := fields{"order": -10, "ingress": []fields{rule, {"action": "Allow"}}}
	return append(others, object(calicoAPI, kind, namespace, "corner", nil, spec))
}

// wideNets returns two networks, which contain many places.
func (g random) wideNets(v6 bool) []string {
	if v6 {
		return []string{"fd00::a01:0/112", pick(g, "fd00::a28:0/112", "fd00::c000:0/99")}
	}
	return []string{"10.1.0.0/16", pick(g, "10.40.0.0/16", "192.0.0.0/3")}
}
