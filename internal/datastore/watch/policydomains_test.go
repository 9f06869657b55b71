package watch

import (
	"fmt"
	"strings"
	"testing"
)

// TestMisplacedDomains checks that a policy is invalid if its DNS names cannot be enforced.
func TestMisplacedDomains(t *testing.T) {
	const names = "domains: [example.org]"
	for spec, want := range map[string]string{
		"egress: [{action: Allow, destination: {" + names + "}}]":                                         "",
		"egress: [{action: Allow, source: {" + names + "}}]":                                              "only in the destination of an egress rule",
		"ingress: [{action: Allow, destination: {" + names + "}}]":                                        "only in the destination of an egress rule",
		"egress: [{action: Deny, destination: {" + names + "}}]":                                          "use Allow",
		"egress: [{action: Allow, destination: {nets: [10.0.0.0/8], " + names + "}}]":                     "cannot be combined with nets",
		"egress: [{action: Allow, destination: {selector: all(), " + names + "}}]":                        "cannot be combined with nets",
		"egress: [{action: Allow, protocol: TCP, destination: {ports: [http], " + names + "}}]":           "named ports",
		"doNotTrack: true, applyOnForward: true, egress: [{action: Allow, destination: {" + names + "}}]": "needs connection tracking",
	} {
		o := Check(policyObject(t, "gnp", "p", "{"+spec+"}"), policyOptions)
		if o.Valid() != (want == "") || !strings.Contains(fmt.Sprint(o.Problems), want) {
			t.Errorf("%s: valid: %t, problems %v, want %q", spec, o.Valid(), o.Problems, want)
		}
	}
}

func TestHasDomains(t *testing.T) {
	j := join(t, policyOptions)
	policy := Check(policyObject(t, "gnp", "p", "{egress: [{action: Allow, destination: {domains: [example.org]}}]}"), policyOptions)
	set := Check(policyObject(t, "gns", "s", "{allowedEgressDomains: [example.org]}"), policyOptions)
	for _, step := range []struct {
		name   string
		change func()
		want   bool
	}{
		{"a policy has names", func() { j.Set(policy) }, true},
		{"a set has names too", func() { j.Set(set) }, true},
		{"the policy loses its names", func() { j.Set(Check(policyObject(t, "gnp", "p", "{}"), policyOptions)) }, true},
		{"the set is deleted", func() { j.Remove(set.Key) }, false},
	} {
		step.change()
		if got := j.HasDomains(); got != step.want {
			t.Errorf("%s: got %t, want %t", step.name, got, step.want)
		}
	}
}
