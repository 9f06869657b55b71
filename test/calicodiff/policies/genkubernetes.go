package policies

import "net/netip"

func (g random) labelSelector() fields {
	out := fields{}
	g.maybe(30, out, "matchLabels", fields{"app": pick(g, "a", "b")})
	g.maybe(35, out, "matchExpressions", list(g, 1, 2, func() fields {
		e := fields{"key": pick(g, "app", "env"), "operator": pick(g, "In", "NotIn", "Exists", "DoesNotExist")}
		if e["operator"] == "In" || e["operator"] == "NotIn" {
			e["values"] = []string{pick(g, "a", "b", "ab"), pick(g, "dev", "prod", "")}
		}
		return e
	}))
	return out
}

func (g random) namespaceSelector() fields {
	if g.percent(25) {
		return fields{"matchLabels": fields{"kubernetes.io/metadata.name": pick(g, namespaces...)}}
	}
	return g.labelSelector()
}

func (g random) kubernetesPolicy() fields {
	rules := func(peers string) []fields {
		return list(g, 1, 2, func() fields {
			rule := fields{}
			g.maybe(80, rule, peers, list(g, 1, 2, g.kubernetesPeer))
			g.maybe(55, rule, "ports", list(g, 1, 3, g.kubernetesPort))
			return rule
		})
	}
	spec := fields{"podSelector": g.labelSelector()}
	g.maybe(75, spec, "ingress", rules("from"))
	g.maybe(55, spec, "egress", rules("to"))
	g.maybe(40, spec, "policyTypes", pick(g, []string{"Ingress"}, []string{"Egress"}, []string{"Ingress", "Egress"}))
	return spec
}

func (g random) kubernetesPeer() fields {
	switch g.IntN(4) {
	case 0:
		return fields{"podSelector": g.labelSelector()}
	case 1:
		return fields{"namespaceSelector": g.namespaceSelector()}
	case 2:
		return fields{"podSelector": g.labelSelector(), "namespaceSelector": g.namespaceSelector()}
	}
	v6 := g.percent(40)
	cidr := g.network(v6)
	block := fields{"cidr": cidr}
	var except []netip.Prefix
	for range 4 {
		if p := g.network(v6); p.Bits() > cidr.Bits() && cidr.Overlaps(p) {
			except = append(except, p)
		}
	}
	g.maybe(70, block, "except", except)
	return fields{"ipBlock": block}
}

func (g random) network(v6 bool) netip.Prefix { return netip.MustParsePrefix(g.cidr(v6, true)) }

func (g random) kubernetesPort() fields {
	port := fields{}
	g.maybe(60, port, "protocol", pick(g, "TCP", "UDP", "UDP", "SCTP"))
	switch n := g.IntN(100); {
	case n < 35:
		port["port"] = pick(g, "http", "http", "dns", "sig")
	case n < 85:
		port["port"] = pick(g, 80, 81, 53)
		g.maybe(30, port, "endPort", pick(g, 82, 1030))
	}
	return port
}

func (g random) clusterPolicy() fields {
	rules := func(peers string) []fields {
		return list(g, 1, 3, func() fields {
			rule := fields{"action": pick(g, "Accept", "Deny", "Deny", "Pass")}
			names := g.percent(60) // the API allows a named port only with peers that are pods
			rule[peers] = list(g, 1, 2, func() fields { return g.clusterPeer(peers == "to" && !names) })
			g.maybe(55, rule, "protocols", list(g, 1, 3, func() fields { return g.clusterProtocol(names) }))
			return rule
		})
	}
	spec := fields{"tier": pick(g, "Admin", "Admin", "Baseline"), "priority": pick(g, 0, 5, 5, 1000), "subject": g.clusterPeer(false)}
	g.maybe(75, spec, "ingress", rules("from"))
	g.maybe(60, spec, "egress", rules("to"))
	return spec
}

func (g random) clusterPeer(networks bool) fields {
	switch {
	case networks && g.percent(70):
		return fields{"networks": distinct(g, 3, func() string { return g.network(g.percent(40)).String() })}
	case g.percent(45):
		return fields{"namespaces": g.namespaceSelector()}
	}
	return fields{"pods": fields{"namespaceSelector": g.namespaceSelector(), "podSelector": g.labelSelector()}}
}

func (g random) clusterProtocol(names bool) fields {
	if names && g.percent(35) {
		return fields{"destinationNamedPort": pick(g, "http", "dns", "sig")}
	}
	port := fields{"number": pick(g, 80, 81, 53)}
	if g.percent(35) {
		port = fields{"range": fields{"start": pick(g, 22, 81), "end": pick(g, 82, 1030)}}
	}
	return fields{pick(g, "tcp", "tcp", "udp", "sctp"): fields{"destinationPort": port}}
}
