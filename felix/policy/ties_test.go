package policy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestTies changes one of two policies with equal order, and checks that the problem follows each change.
func TestTies(t *testing.T) {
	deny := func() model.Policy {
		p := allow()
		p.ID.Name, p.Ingress[0].Action, p.Subject.Selector = "p-deny", model.RuleDeny, "app == 'web'"
		return p
	}
	r := newRig(t)
	expect := func(step, want string) {
		t.Helper()
		r.flush()
		problems := r.Problems()
		if want == "" && len(problems) > 0 || want != "" && (len(problems) != 1 || !problems[0].Ignored || !strings.Contains(fmt.Sprint(problems), want)) {
			t.Errorf("%s: problems %v, want %q", step, problems, want)
		}
	}
	const tied = "NetworkPolicy red/p-deny: .spec.order: equals that of NetworkPolicy red/p, which has Allow rules for an endpoint that this policy has Deny rules for; by name the Deny rules come first"
	must(t, r.SetPolicy(allow()))
	for step, change := range map[string]func(*model.Policy){
		"other order":     func(p *model.Policy) { p.Order = 1 },
		"other tier":      func(p *model.Policy) { p.Tier = model.TierAdmin },
		"other endpoint":  func(p *model.Policy) { p.Subject.Selector = "app == 'db'" },
		"other direction": func(p *model.Policy) { p.ForEgress, p.Egress, p.Ingress = true, p.Ingress, nil },
		"same action":     func(p *model.Policy) { p.Ingress[0].Action = model.RuleAllow },
	} {
		must(t, r.SetPolicy(deny()))
		expect("before "+step, tied)
		p := deny()
		change(&p)
		must(t, r.SetPolicy(p))
		expect(step, "")
	}
	must(t, r.SetPolicy(deny()))
	r.pod("second", "cali2", "10.0.0.2", map[string]string{"app": "web"})
	expect("two endpoints", tied)
	r.pod("web", "cali1", "10.0.0.1", nil)
	expect("one relabelled", tied)
	r.RemoveEndpoint(model.PolicyEndpointID{Namespace: "red", Name: "second"})
	expect("the other removed", "")

	r.pod("web", "cali1", "10.0.0.1", map[string]string{"app": "web"})
	r.RemovePolicy(allow().ID)
	both, staged := deny(), allow()
	both.Ingress = append(both.Ingress, allow().Ingress...)
	staged.ID.Kind = model.PolicyStagedNamespaced
	must(t, r.SetPolicy(both))
	must(t, r.SetPolicy(staged))
	expect("both actions in one policy, and a staged one", "")
}
