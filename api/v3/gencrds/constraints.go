package main

import (
	"fmt"
	"strings"

	"gopkg.in/yaml.v3"
)

// The constraints in this file are OpenAPI keywords for which controller-gen has no marker. They are not CEL rules,
// because the API server estimates the cost of a rule for the longest possible lists and strings. A rule about each
// port of each policy rule would limit a policy to about a thousand rules of fifty ports.
const (
	// The formats cidr and ipv4 accept leading zeros in an address, which the agent and Calico reject.
	noLeadingZeros = `pattern: '^([0-9a-fA-F]{0,4}:)*([0-9a-fA-F]{0,4}|((0|[1-9][0-9]*)\.){3}(0|[1-9][0-9]*))(/[0-9]+)?$'`

	// Calico accepts an empty item in a network set.
	network          = "format: cidr\n" + noLeadingZeros
	address          = "anyOf: [{format: ipv4}, {format: ipv6}]\n" + noLeadingZeros
	networkOrAddress = "anyOf: [{format: cidr}, {format: ipv4}, {format: ipv6}, {maxLength: 0}]\n" + noLeadingZeros

	portNumber     = "{minimum: 0, maximum: 65535}"
	protocolNumber = "{minimum: 1, maximum: 255}"
	noGlobal       = `not: {pattern: 'global\(\)'}`

	// The maximum excludes every number, and the pattern every number or range that is written as a string.
	namedPorts = "{items: {maximum: -1, pattern: '[^0-9:]'}}"
	namedEnd   = "{properties: {ports: " + namedPorts + ", notPorts: " + namedPorts + "}}"

	// A port number needs a protocol. The API server reports the alternative that matches best. The double negation
	// hides the matches of the second, so the error is "protocol: Required value".
	protocolOrNames = "{anyOf: [{required: [protocol]}, {not: {not: {properties: {source: " + namedEnd + ", destination: " + namedEnd + "}}}}]}"

	// iptables needs a rule for each pair of 15 source ports and 15 destination ports, so only one list may be long.
	fewPorts    = "{properties: {ports: {maxItems: 256}}}"
	oneLongList = "{anyOf: [{properties: {source: " + fewPorts + "}}, {properties: {destination: " + fewPorts + "}}]}"
)

// constraint adds keywords, in YAML, to the schema of a field. "[]" in path stands for the items of a list.
type constraint struct{ path, keywords string }

func constraintsOf(kind string) []constraint {
	switch kind {
	case "NetworkPolicy", "GlobalNetworkPolicy", "StagedNetworkPolicy", "StagedGlobalNetworkPolicy":
		return append(ruleConstraints(".spec.ingress[]"), ruleConstraints(".spec.egress[]")...)
	case "NetworkSet", "GlobalNetworkSet":
		return []constraint{{".spec.nets[]", networkOrAddress}}
	case "HostEndpoint":
		return []constraint{{".spec.expectedIPs[]", address}}
	}
	return nil
}

func ruleConstraints(rule string) []constraint {
	out := []constraint{
		{rule, "allOf: [" + protocolOrNames + ", " + oneLongList + "]"},
		{rule + ".protocol", protocolNumber},
		{rule + ".notProtocol", protocolNumber},
	}
	for _, end := range []string{rule + ".source", rule + ".destination"} {
		out = append(out,
			constraint{end + ".nets[]", network},
			constraint{end + ".notNets[]", network},
			constraint{end + ".ports[]", portNumber},
			constraint{end + ".notPorts[]", portNumber},
			constraint{end + ".selector", noGlobal},
		)
	}
	return out
}

// addConstraints adds the constraints of its kind to a CRD.
func addConstraints(crd *yaml.Node) error {
	root := at(crd, "spec", "versions", "0", "schema", "openAPIV3Schema")
	toKeys := strings.NewReplacer(".", " properties ", "[]", " items")
	for _, c := range constraintsOf(at(crd, "spec", "names", "kind").Value) {
		field := at(root, strings.Fields(toKeys.Replace(c.path))...)
		if field == nil {
			return fmt.Errorf("no field %s", c.path)
		}
		var keywords yaml.Node
		if err := yaml.Unmarshal([]byte(c.keywords), &keywords); err != nil {
			return fmt.Errorf("constraint of %s: %w", c.path, err)
		}
		field.Content = append(field.Content, keywords.Content[0].Content...)
	}
	return nil
}
