package api_test

import (
	"fmt"
	"slices"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
)

// This file has the objects and values that TestCalicoObjects gives to Calico and to Causeway. All texts are YAML.
// After a change, record Calico's verdicts again (calicoctl_test.go).

// variable is a field with values to try. Each key of path is a field's name, or 0 for the first item of a list.
type variable struct {
	path   string
	values []string
}

// family is a group of kinds with the same fields. Each variable has each of its values once in the first spec of
// the first kind. Random mutations start from any kind and any spec.
type family struct {
	kinds     []string
	specs     []string
	variables []variable
}

// items returns the list of n items.
func items(n int, item func(i int) string) string {
	out := make([]string, n)
	for i := range out {
		out[i] = item(i)
	}
	return "[" + strings.Join(out, ", ") + "]"
}

func manyPorts(n int) string { return items(n, func(i int) string { return fmt.Sprint(1 + 2*i) }) }

func manyNets(n int) string {
	return items(n, func(i int) string { return fmt.Sprintf("10.%d.%d.%d/32", i>>15, i>>7&255, i&127*2) })
}

func longSelector(terms int) string { return strings.Repeat("app == 'web' || ", terms) + "has(app)" }

func nestedSelector(depth int) string {
	return strings.Repeat("(", depth) + "all()" + strings.Repeat(")", depth)
}

func quoteAll(texts ...string) []string {
	var out []string
	for _, text := range texts {
		out = append(out, fmt.Sprintf("%q", text))
	}
	return out
}

func listEach(values []string) []string {
	var out []string
	for _, v := range values {
		out = append(out, "["+v+"]")
	}
	return out
}

var (
	// selectors are tried in every field that has a selector.
	selectors = quoteAll("", " ", "all()", "has(a)", "a == 'b'", "a = 'b'", "global()", "global( )", " global() ", "!global()",
		"global() || has(a)", "global(\t) && has(a)", "a == 'global('", "a == 'global()'", longSelector(100))

	// selectorSyntax is tried in one field, because all fields have the same parser.
	selectorSyntax = quoteAll("all( )", "all ()", "has( a )", "has (a)", "has()", "!!has(a)", "! ! has(a)", "!(!has(a))", "()", "\thas(a)\t",
		"has(a)\n", "has(a) &&\nhas(b)", "a in {}", "a in {'b',}", "a in {,}", "a in {'b' 'c'}", "a in{'b','b'}", "a notin {'b'}", "a not\tin {'b'}",
		"a startswith'b'", "a ends  with ''", "a contains\"b\"", "a containsx 'b'", "in in {'in'}", "not not in {'not'}", "has == 'b'", "all != 'b'",
		"global == 'b'", "contains contains 'b'", "a==''", `a == "it's"`, `a == 'b\'`, "a == 'ü ß'", "ü == 'b'", "a == 'b\nc'", "-./_ == 'b'", "1 == '1'",
		"a == b", "'a' == 'b'", "a == 'b", "a & b", "has(a)&&has(b)||has(c)", "has(a) has(b)", "has(a) &&", "a", "a:b == 'c'",
		"has("+strings.Repeat("a", 512)+")", "has("+strings.Repeat("a", 513)+")", nestedSelector(1000), nestedSelector(1001))

	// selectorTokens are joined at random.
	selectorTokens = []string{"a", "in", "not", "has(a)", "all()", "a == 'b'", "a!='b'", "a in {'b'}", "a starts with", "'b'", "!", "!", "(", ")", "(has(a))",
		" && ", " && ", "||", "||", " ", "\t", "{", "}", ",", "==", "contains"}

	addresses = quoteAll("192.0.2.1", "0.0.0.0", "192.0.2.01", "192.0.2.256", "192.0.2", "2001:db8::1", "2001:DB8:0:0:0:0:0:1", "::", "02001:db8::1",
		"::ffff:192.0.2.1", "::FFFF:c000:201", "::192.0.2.1", "64:ff9b::192.0.2.1", "::ffff:192.0.2.01", "1:2:3:4:5:6:7::", "1::2::3", "fe80::1%eth0",
		" 192.0.2.1", "", "example.org")

	networks = quoteAll("10.0.0.0/8", "10.0.0.1/8", "0.0.0.0/0", "0.0.0.0/00", "10.0.0.0/08", "10.0.0.0/+8", "10.0.0.1/32", "10.0.0.0/33", "010.0.0.0/8",
		"10/8", "10.0.0.0/", "10.0.0.0/255.0.0.0", "224.0.0.0/4", "fd00::/8", "FD00:0000::/008", "fd00::1/64", "::/0", "::1/128", "fd00::/129", "0fd00::/16",
		"::ffff:10.0.0.0/104", "::ffff:0:0/96", "0:0:0:0:0:FFFF:a00:0/104", "::ffff:10.0.0.0/64", "64:ff9b::10.0.0.0/104", "fe80::%eth0/64",
		"0000:0000:0000:0000:0000:ffff:192.168.100.100/128")

	netLists = slices.Concat(listEach(networks), []string{"[]", "[192.0.2.1]", "[10.0.0.0/8, 10.0.0.0/8]", "[10.0.0.0/8, 10.1.0.0/16]",
		"[10.0.0.0/8, 'fd00::/8']", "['::ffff:10.0.0.0/104', 192.0.2.0/24]", manyNets(257)})

	portLists = []string{"[]", "[80]", "[0]", "[-1]", "[65535]", "[65536]", "['80']", "['0000080']", "['65536']", "['80:90']", "['80:80']", "['90:80']", "['0:80']",
		"['1:65535']", "['000080:000090']", "['80:']", "[80-90]", "[80.5]", "['']", "[web]", "[9p]", "[1-a-1]", "[Web]", "[a_b]", "[a--b]", "[sixteen-letters-]",
		"[web, dns]", "[web, 80]", "[web, '80:90']", "[80, 80]", "[web, web]", manyPorts(51), manyPorts(257)}

	protocolValues = []string{"null", "TCP", "UDP", "SCTP", "UDPLite", "ICMP", "ICMPv6", "tcp", "Icmp", "GRE", "''", "0", "1", "6", "17", "47", "58", "132", "136",
		"255", "256", "'6'", "'0006'", "'1'", "'47'", "'256'"}

	icmpValues = []string{"{}", "{type: 0}", "{type: 8, code: 0}", "{type: 254, code: 255}", "{type: 255}", "{code: 1}", "{type: -1}", "{type: 3, code: 256}"}

	objectNames = quoteAll("a", "0", "a-b", "a.b", "default.a", "other.a", "a.b.c", "knp.default.a.b", "ossg.default.a", "A", "a_b", "-a",
		strings.Repeat("a", 63), strings.Repeat("a", 64), strings.Repeat("a", 253), strings.Repeat("a", 254))

	commonVariables = []variable{
		{"metadata.name", objectNames},
		{"metadata.labels", []string{"{a: ''}", "{example.org/A_b: C.d}", "{'a b': c}", "{projectcalico.org/tier: other}", "{projectcalico.org/namespace: a}", "{pcns.a: b}"}},
		{"metadata.annotations", []string{"{A: 'ü'}", "{qos.projectcalico.org/dscp: none}"}},
		{"spec", []string{"null", "{}"}},
	}

	stagedActions = variable{"spec.stagedAction", []string{"Set", "Delete", "Learn", "Ignore", "''", "set"}}
)

// ruleVariables are the fields of the first rule in a direction.
func ruleVariables(direction string) []variable {
	out := []variable{
		{"action", []string{"Allow", "Deny", "Log", "Pass", "allow", "null"}},
		{"ipVersion", []string{"4", "6", "0", "null"}},
		{"protocol", protocolValues},
		{"notProtocol", protocolValues},
		{"icmp", icmpValues},
		{"notICMP", icmpValues},
		{"http", []string{"{}", "{methods: [GET, '']}", "{methods: [GET, GET]}", "{paths: [{exact: /a}, {prefix: /}]}", "{paths: [{exact: /a, prefix: ''}]}", "{paths: [{}]}"}},
		{"metadata", []string{"{}", "{annotations: {A: \"b\\n\\\"c\"}}", "{annotations: {'a b': c}}"}},
	}
	for _, end := range []string{"source", "destination"} {
		out = append(out, []variable{
			{end, []string{"{}", "null"}},
			{end + ".nets", netLists},
			{end + ".notNets", netLists},
			{end + ".ports", portLists},
			{end + ".notPorts", portLists},
			{end + ".selector", selectors},
			{end + ".notSelector", selectors},
			{end + ".namespaceSelector", selectors},
			{end + ".serviceAccounts.selector", selectors},
			{end + ".serviceAccounts.names", []string{"[]", "[a]", "[a, a]", "['']", "[A/b]", `["it's"]`}},
			{end + ".services", []string{"{}", "{name: a}", "{name: a, namespace: b}", "{name: a.b, namespace: ''}", "{name: " + strings.Repeat("a", 254) + ", namespace: b}"}},
		}...)
	}
	for i := range out {
		out[i].path = "spec." + direction + ".0." + out[i].path
	}
	return out
}

// ruleSpecs returns specs with one rule. The rules differ in the fields that other fields depend on.
func ruleSpecs(direction string) []string {
	var out []string
	for _, rule := range []string{
		"protocol: TCP", "", "protocol: ICMP", "protocol: ICMPv6, icmp: {type: 128}", "protocol: 1", "protocol: 58", "ipVersion: 4", "ipVersion: 6",
		"protocol: UDP, destination: {ports: [53]}", "destination: {ports: [web]}", "source: {nets: [10.0.0.0/8]}", "destination: {notNets: ['fd00::/8']}",
	} {
		out = append(out, "{"+direction+": [{action: Allow, "+rule+"}]}")
	}
	return out
}

var (
	calicoPolicyKinds = []string{v3.KindGlobalNetworkPolicy, v3.KindNetworkPolicy, v3.KindStagedGlobalNetworkPolicy, v3.KindStagedNetworkPolicy}

	policyVariables = slices.Concat(commonVariables, []variable{
		{"spec.tier", []string{"default", customTier, "''", "kube-admin"}},
		{"spec.order", []string{"0", "-1", "0.5", "1e+300", "null"}},
		{"spec.types", []string{"[]", "[Ingress]", "[Egress]", "[Egress, Ingress]", "[Ingress, Ingress]", "[ingress]"}},
		{"spec.selector", selectors},
		{"spec.serviceAccountSelector", selectors},
		{"spec.performanceHints", []string{"[]", "[AssumeNeededOnEveryNode]", "[AssumeNeededOnEveryNode, AssumeNeededOnEveryNode]", "[Other]"}},
		{"spec.ingress", []string{"[]", "null", "[{action: Deny}, {action: Deny}]"}},
		{"spec.egress", []string{"[]", "[{action: Deny}]"}},
	})

	globalVariables = []variable{
		{"spec.namespaceSelector", selectors},
		{"spec.doNotTrack", []string{"true", "false"}},
		{"spec.preDNAT", []string{"true", "false"}},
		{"spec.applyOnForward", []string{"true", "false"}},
	}

	labelSelectors = []string{"{}", "null", "{matchLabels: {}}", "{matchLabels: {a: ''}}", "{matchLabels: {'a b': c}}", "{matchExpressions: []}",
		"{matchExpressions: [{key: a, operator: NotIn, values: [b, b]}]}", "{matchExpressions: [{key: a, operator: In}]}",
		"{matchExpressions: [{key: a, operator: Exists, values: []}]}", "{matchExpressions: [{key: a, operator: Is}]}"}

	failsafePorts = []string{"[]", "null", "[{port: 22}]", "[{protocol: udp, port: 53}, {protocol: udp, port: 53}]", "[{protocol: Tcp, port: 65535}]",
		"[{protocol: SCTP, port: 1}]", "[{protocol: '', port: 1, net: ''}]", "[{protocol: icmp, port: 1}]", "[{protocol: tcp, port: 0}]", "[{protocol: tcp}]",
		"[{protocol: tcp, port: 65536}]"}
)

// families begins with the egress rules and the ingress rules.
var families = []family{
	{calicoPolicyKinds, ruleSpecs("egress"), ruleVariables("egress")},
	{calicoPolicyKinds, ruleSpecs("ingress"), ruleVariables("ingress")},
	{[]string{v3.KindNetworkPolicy, v3.KindStagedNetworkPolicy}, []string{"{}"}, policyVariables},
	{[]string{v3.KindNetworkPolicy}, []string{"{}"}, []variable{{"spec.selector", selectorSyntax}}},
	{
		[]string{v3.KindGlobalNetworkPolicy, v3.KindStagedGlobalNetworkPolicy},
		[]string{"{applyOnForward: true}", "{applyOnForward: true, preDNAT: true}", "{applyOnForward: true, doNotTrack: true}"},
		slices.Concat(policyVariables, globalVariables),
	},
	{[]string{v3.KindStagedNetworkPolicy}, []string{"{stagedAction: Delete}", "{}"}, slices.Concat(policyVariables[len(commonVariables):], []variable{stagedActions})},
	{[]string{v3.KindStagedGlobalNetworkPolicy}, []string{"{stagedAction: Delete}", "{}"}, slices.Concat(globalVariables, []variable{stagedActions})},
	{
		[]string{v3.KindStagedKubernetesNetworkPolicy},
		[]string{"{podSelector: {}}", "{stagedAction: Delete}"},
		slices.Concat(commonVariables, []variable{
			stagedActions,
			{"spec.podSelector", labelSelectors},
			{"spec.policyTypes", []string{"[]", "[Egress]", "[Ingress, Ingress]", "[Both]"}},
			{"spec.ingress", []string{"[]", "[{}]", "[{from: [], ports: []}]", "[{from: [{}]}]"}},
			{"spec.ingress.0.from.0.namespaceSelector", labelSelectors},
			{"spec.egress.0.to.0.podSelector", labelSelectors},
			{"spec.egress.0.to.0.ipBlock.cidr", networks},
			{"spec.ingress.0.from.0.ipBlock", []string{"{cidr: 10.0.0.0/8, except: [10.1.0.0/16, 10.1.0.0/16]}", "{cidr: 10.0.0.0/8, except: [11.0.0.0/16]}", "{}"}},
			{"spec.ingress.0.ports.0", []string{"{}", "{port: 0}", "{port: web}", "{port: '80'}", "{port: 80, endPort: 80}", "{port: 90, endPort: 80}",
				"{endPort: 80}", "{protocol: SCTP}", "{protocol: udp, port: 53}", "{protocol: ICMP}"}},
		}),
	},
	{[]string{v3.KindTier}, []string{"{}"}, slices.Concat(commonVariables, []variable{
		{"spec.order", []string{"0", "-1", "0.5", "1000", "1000000", "1e+300", "null"}},
		{"spec.defaultAction", []string{"Pass", "Deny", "Allow", "''", "null"}},
		{"status", []string{"{}"}},
	})},
	{[]string{v3.KindGlobalNetworkSet, v3.KindNetworkSet}, []string{"{}"}, slices.Concat(commonVariables, []variable{{"spec.nets", slices.Concat(netLists, listEach(addresses))}})},
	{
		[]string{v3.KindHostEndpoint},
		[]string{"{node: a, interfaceName: eth0}", "{node: a, expectedIPs: [192.0.2.1]}"},
		slices.Concat(commonVariables, []variable{
			{"spec.node", objectNames},
			{"spec.interfaceName", quoteAll("", "*", "eth*", "bond0.100", "A_b-c", ".", "eth0:1", "a/b", "fifteen-letters", "sixteen-letters-")},
			{"spec.expectedIPs", slices.Concat(listEach(addresses), []string{"[]", "[192.0.2.1/32]", "[192.0.2.1, 192.0.2.1]", "[192.0.2.1, '2001:db8::1']"})},
			{"spec.profiles", []string{"[]", "[a]", "[a, a]", "[projectcalico-default-allow]", "[kns.a, ksa.a.b]"}},
			{"spec.ports", []string{"[]", "[{name: a, protocol: TCP, port: 1}, {name: a, protocol: TCP, port: 1}]", "[{name: 9p, protocol: 132, port: 65535}]",
				"[{name: a, protocol: '0017', port: 1}]", "[{name: a, protocol: UDPLite, port: 1}]", "[{name: a, protocol: TCP, port: 0}]", "[{name: a, port: 1}]"}},
		}),
	},
	{[]string{v3.KindFelixConfiguration}, []string{"{}", "{failsafeInboundHostPorts: [{protocol: tcp, port: 22}]}"}, []variable{
		{"spec.defaultEndpointToHostAction", []string{"Drop", "Accept", "Return", "ACCEPT", "Reject", "''"}},
		{"spec.failsafeInboundHostPorts", failsafePorts},
		{"spec.failsafeOutboundHostPorts", failsafePorts},
		{"spec.failsafeOutboundHostPorts", failsafeNets()},
	}},
}

func failsafeNets() []string {
	var out []string
	for _, net := range slices.Concat(networks, addresses) {
		out = append(out, "[{protocol: tcp, port: 22, net: "+net+"}]")
	}
	return out
}

// singles returns the objects that no single mutation produces: combinations, built-in names, and large objects.
func singles() []string {
	manifest := func(kind, spec string) string { return "{kind: " + kind + ", spec: " + spec + "}" }
	var out []string
	for _, rule := range []string{
		"destination: {ports: [web]}", "source: {notPorts: [web]}, destination: {ports: [9p], notPorts: [dns]}", "notProtocol: UDP, source: {ports: [web]}",
		"http: {}, destination: {ports: [web]}", "destination: {ports: [web, 80]}", "source: {notPorts: [web, '80:90']}",
		"notICMP: {}", "notICMP: {type: 8}", "protocol: 1, notICMP: {type: 8}", "protocol: 1, ipVersion: 6", "protocol: 58, ipVersion: 4", "notProtocol: 1, ipVersion: 6",
		"protocol: ICMP, notProtocol: ICMPv6", "protocol: ICMP, source: {nets: ['fd00::/8']}", "protocol: TCP, notProtocol: TCP",
		"ipVersion: 4, source: {nets: ['::ffff:10.0.0.0/104']}", "source: {nets: ['::ffff:10.0.0.0/104']}, destination: {nets: [10.0.0.0/8]}",
		"source: {services: {name: a, namespace: b}, selector: '', nets: []}", "protocol: TCP, source: {services: {name: a, namespace: b}, ports: [80]}",
		"protocol: TCP, source: {ports: " + manyPorts(256) + "}, destination: {ports: " + manyPorts(2000) + "}",
		"protocol: TCP, source: {ports: " + manyPorts(257) + "}, destination: {ports: " + manyPorts(257) + "}",
		"protocol: TCP, destination: {notPorts: " + manyPorts(2000) + "}",
		"source: {nets: " + manyNets(2000) + "}, destination: {notNets: " + manyNets(2000) + "}",
		"source: {selector: " + longSelector(5000) + "}",
	} {
		out = append(out,
			manifest(v3.KindNetworkPolicy, "{ingress: [{action: Allow, "+rule+"}]}"),
			manifest(v3.KindStagedGlobalNetworkPolicy, "{egress: [{action: Deny, "+rule+"}]}"))
	}
	for _, kind := range calicoPolicyKinds {
		out = append(out, manifest(kind, "{egress: [{action: Allow, destination: {services: {name: a, namespace: b}}}]}"))
	}
	for _, name := range []string{"default", "kube-admin", "kube-baseline", "adminnetworkpolicy", "baselineadminnetworkpolicy"} {
		for _, spec := range []string{"{}", "{order: 5}", "{order: 1000, defaultAction: Pass}", "{order: 1000000}", "{order: 10000000, defaultAction: Pass}"} {
			out = append(out, object(v3.KindTier, name, "spec: "+spec))
		}
	}
	rules := items(1100, func(i int) string {
		return fmt.Sprintf("{action: Deny, protocol: TCP, source: {nets: [10.0.0.0/8]}, destination: {ports: [%d]}}", i+1)
	})
	return append(out,
		manifest(v3.KindGlobalNetworkPolicy, "{egress: "+rules+"}"),
		manifest(v3.KindGlobalNetworkPolicy, "{ingress: "+items(20001, func(int) string { return "{action: Log}" })+"}"),
		manifest(v3.KindHostEndpoint, "{node: a, expectedIPs: "+strings.ReplaceAll(manyNets(10001), "/32", "")+"}"),
	)
}
