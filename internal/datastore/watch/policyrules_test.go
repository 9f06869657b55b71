package watch

import (
	"fmt"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestRuleProtocol checks the matches that a rule's protocol, or its absence, implies.
func TestRuleProtocol(t *testing.T) {
	for rule, want := range map[string]string{
		`protocol: ICMP`:                      "Deny v4 proto=1",
		`protocol: icmpv6`:                    "Deny v6 proto=58",
		`protocol: ICMP, notProtocol: ICMPv6`: "Deny v4 proto=1 proto!=58",
		`protocol: 1`:                         "Deny proto=1",
		`protocol: "58"`:                      "Deny proto=58",
		`protocol: 1, ipVersion: 6`:           "Deny v6 proto=1",
		`protocol: TCP, notICMP: {}`:          "Deny proto=6",
		`notProtocol: ICMP`:                   "Deny proto!=1",

		`destination: {ports: [web], notPorts: [dns]}`: "Deny to ports[web] to notPorts[dns]",
		`destination: {ports: [web, 80]}`:              "invalid",
		`protocol: ICMP, destination: {ports: [web]}`:  "invalid",
	} {
		o := Check(policyObject(t, "gnp", "p", "{ingress: [{action: Deny, "+rule+"}]}"), policyOptions)
		have := "invalid"
		if p, ok := o.value.(model.Policy); ok {
			have = ruleShortly(&p.Ingress[0])
		}
		if have != want {
			t.Errorf("%s: have %q, want %q; problems %v", rule, have, want, o.Problems)
		}
	}
}

// TestNetworkSpellings checks the meaning of the unusual spellings that Calico accepts.
func TestNetworkSpellings(t *testing.T) {
	for text, want := range map[string]string{
		"":                    "[]",
		"10.0.0.1/008":        "[10.0.0.0/8]",
		"::ffff:10.0.0.1":     "[10.0.0.1/32]",
		"::ffff:10.0.0.1/104": "[10.0.0.0/8]",
		"::ffff:0:0/96":       "[0.0.0.0/0]",
		"::ffff:10.0.0.1/64":  "[::/64]",
		"::10.0.0.1":          "[::a00:1/128]",
	} {
		o := Check(policyObject(t, "gns", "s", "{nets: ['"+text+"']}"), policyOptions)
		set, valid := o.value.(model.NetworkSet)
		if have := fmt.Sprint(set.Nets); have != want || !valid {
			t.Errorf("%s: have %s, want %s; problems %v", text, have, want, o.Problems)
		}
	}
}
