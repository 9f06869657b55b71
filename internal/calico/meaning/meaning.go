// Package meaning finds the fields of policy objects whose effect is another than in Calico, or than in release 0.4.0.
// It is pure. test/calicodiff/policies fails on a difference from Calico that this package does not report.
package meaning

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// policy is an enforced NetworkPolicy or GlobalNetworkPolicy of Calico.
type policy struct {
	key  model.Object
	spec v3.GlobalNetworkPolicySpec
}

func asPolicy(o metav1.Object) (p policy, ok bool) {
	switch o := o.(type) {
	case *v3.NetworkPolicy:
		return policy{keyOf(v3.KindNetworkPolicy, o), v3.GlobalNetworkPolicySpec{PolicyFields: o.Spec.PolicyFields}}, true
	case *v3.GlobalNetworkPolicy:
		return policy{keyOf(v3.KindGlobalNetworkPolicy, o), o.Spec}, true
	}
	return p, false
}

func keyOf(kind string, o metav1.Object) model.Object {
	return model.Object{Kind: kind, Namespace: o.GetNamespace(), Name: o.GetName()}
}

// rule is a rule with its path in the policy.
type rule struct {
	*v3.Rule
	field string
}

// rules returns the rules that can decide a verdict.
func (p *policy) rules() []rule {
	var out []rule
	add := func(direction string, rules []v3.Rule) {
		for i := range rules {
			if rules[i].Action != v3.Log {
				out = append(out, rule{&rules[i], fmt.Sprintf(".spec.%s[%d]", direction, i)})
			}
		}
	}
	add("ingress", p.spec.Ingress)
	add("egress", p.spec.Egress)
	return out
}

// entity is the source or the destination of a rule, with its path in the policy.
type entity struct {
	*v3.EntityRule
	field string
}

func (r rule) entities() []entity {
	return []entity{{&r.Source, r.field + ".source"}, {&r.Destination, r.field + ".destination"}}
}

func hasReservedLabel(o metav1.Object) bool {
	for key := range o.GetLabels() {
		if model.ReservedLabel(key) {
			return true
		}
	}
	return false
}
