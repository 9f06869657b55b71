package watch

import (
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
