package check

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/takeover/export"
)

func (c *checker) blockPolicy(p model.Problem) {
	c.faulty[p.Object.Kind] = true
	c.block("Causeway would not enforce these policies as Calico does.", "Rewrite or delete them.", p.String())
}

// checkPolicyName reports a policy whose name in its file is unknown. Calico 3.29 to 3.31 accept NAME and default.NAME
// for one policy, and their first versions did not record the user's choice.
func (c *checker) checkPolicyName(stored *unstructured.Unstructured, key model.Object) {
	if recorded, _ := convert.Metadata(stored.DeepCopy().Object); recorded == "" && key.Name != stored.GetName() && c.Calico.AtLeast(29) && !c.Calico.AtLeast(32) {
		c.differ(`After the finish these policies have no prefix "default.". A file of projectcalico.org/v3 with the prefix would create a second policy, and the old rules would stay.`,
			"Remove the prefix from the names in those files.", key.String())
	}
}

// policyInputs is a watch.PolicySink that keeps the enforced policies and the names of the tiers.
type policyInputs struct {
	policies []*model.Policy
	tiers    map[string]bool
}

func (in *policyInputs) Remove(model.Object) {}

func (in *policyInputs) Set(input model.PolicyInput) error {
	switch v := input.(type) {
	case model.Policy:
		if !v.ID.Kind.Staged() {
			in.policies = append(in.policies, &v)
		}
	case model.Tier:
		in.tiers[v.Name] = true
	}
	return nil
}

// checkPolicies finds valid policies whose verdicts would change.
func (c *checker) checkPolicies() error {
	source := watch.NewPolicies(c.options, func(*watch.PolicyUpdate) {}, func() {})
	for _, o := range c.objects {
		if export.Enforced(o.Key.Kind) && o.Key.Kind != v3.KindHostEndpoint {
			source.Set(o.Object)
		}
	}
	source.SetPending(nil)
	in := &policyInputs{tiers: map[string]bool{model.TierAdmin: true, model.TierDefault: true, model.TierBaseline: true}}
	if err := source.Take().Apply(in); err != nil {
		return err
	}
	slices.SortFunc(in.policies, func(a, b *model.Policy) int { return a.ID.Compare(b.ID) })
	for _, p := range in.policies {
		if !in.tiers[p.Tier] {
			c.blockPolicy(model.Problem{Object: p.Key(), Field: ".spec.tier", Message: fmt.Sprintf("is %q, which is not a valid Tier, so the policy is not applied", p.Tier)})
		}
		for field, rules := range map[string][]model.Rule{"ingress": p.Ingress, "egress": p.Egress} {
			for i := range rules {
				if rules[i].HTTP {
					c.blockPolicy(model.Problem{Object: p.Key(), Field: fmt.Sprintf(".spec.%s[%d].http", field, i), Message: "is not supported; the rule would apply to all requests, and deny instead of allow"})
				}
			}
		}
	}
	c.checkMeaning()
	c.checkTies(in.policies)
	c.checkIPVS(in.policies)
	return nil
}

// tied is a policy with the facts that checkTies compares.
type tied struct {
	*model.Policy
	storedID  model.PolicyID        // with the stored name; Calico 3.32 sorts equal orders by it
	calicoKey string                // Calico up to 3.31 sorts equal orders by this string
	actions   [2][]model.RuleAction // of ingress and egress, without Log
	labels    map[string]string     // the values that the selector requires
}

// checkTies finds policies of equal order that Calico and Causeway evaluate in opposite order, and that can give the same
// packet different verdicts. The agents keep Calico's order until `takeover finish`. policies is in Causeway's order.
func (c *checker) checkTies(policies []*model.Policy) {
	type place struct {
		tier               string
		order              float64
		untracked, preDNAT bool
	}
	type scope struct {
		place
		namespace string
	}
	// The earlier policies: all of a place, and those of one namespace or of none.
	all, scoped := map[place][]*tied{}, map[scope][]*tied{}
	for _, p := range policies {
		t, at := c.newTied(p), place{p.Tier, p.Order, p.Untracked, p.PreDNAT}
		earlier := all[at]
		if p.ID.Namespace != "" {
			earlier = slices.Concat(scoped[scope{at, ""}], scoped[scope{at, p.ID.Namespace}])
		}
		if i := slices.IndexFunc(earlier, func(e *tied) bool { return c.calicoPrefers(t, e) && e.competes(t) }); i >= 0 {
			c.faulty[string(t.ID.Kind)], c.faulty[string(earlier[i].ID.Kind)] = true, true
			c.block("Policies of equal order have competing rules, and `takeover finish` would swap them.",
				"Give the policy that must come first a lower order. Kubernetes' NetworkPolicies have the order 1000.",
				fmt.Sprintf("%s now precedes %s", t.ID, earlier[i].ID))
		}
		all[at] = append(all[at], t)
		scoped[scope{at, p.ID.Namespace}] = append(scoped[scope{at, p.ID.Namespace}], t)
	}
}

// calicoPrefers reports whether Felix evaluates a before b, at equal order.
func (c *checker) calicoPrefers(a, b *tied) bool {
	if c.Calico.AtLeast(32) {
		return a.storedID.Compare(b.storedID) < 0
	}
	return a.calicoKey < b.calicoKey
}

var labelKey = regexp.MustCompile(`[A-Za-z0-9_./-]+`)

func (c *checker) newTied(p *model.Policy) *tied {
	name, id := c.stored[p.Key()], p.ID
	id.Name = cmp.Or(name, id.Name)
	if p.ID.Kind == model.PolicyKubernetes {
		name = "knp.default." + p.ID.Name
	}
	t := &tied{Policy: p, storedID: id, calicoKey: strings.TrimPrefix(p.ID.Namespace+"/"+name, "/"), labels: map[string]string{}}
	for i, direction := range []struct {
		applies bool
		rules   []model.Rule
	}{{p.ForIngress, p.Ingress}, {p.ForEgress, p.Egress}} {
		for j := range direction.rules {
			if action := direction.rules[j].Action; direction.applies && action != model.RuleLog && !slices.Contains(t.actions[i], action) {
				t.actions[i] = append(t.actions[i], action)
			}
		}
	}
	if s, err := selector.Parse(p.Subject.Selector); err == nil {
		for _, key := range labelKey.FindAllString(p.Subject.Selector, -1) { // a word that is no key pins nothing
			if value, ok := s.Pins(key); ok {
				t.labels[key] = value
			}
		}
	}
	return t
}

// competes reports whether the policies have different actions for one direction, and can select the same endpoint.
func (t *tied) competes(o *tied) bool {
	for key, value := range t.labels {
		if other, ok := o.labels[key]; ok && other != value {
			return false
		}
	}
	for i, a := range t.actions {
		if b := o.actions[i]; len(a) > 0 && len(b) > 0 && (len(a) > 1 || len(b) > 1 || a[0] != b[0]) {
			return true
		}
	}
	return false
}
