package egress

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	api "github.com/causeway-net/causeway/api/egress"
	"github.com/causeway-net/causeway/internal/model"
)

// placement is the parsed spec.template.spec.
type placement struct {
	selector  labels.Selector
	required  []term // a node must match one, if there are any
	preferred []term
	spread    []string // label keys
}

// term is a parsed NodeSelectorTerm. As in Kubernetes, an empty term matches no node.
type term struct {
	labels labels.Selector
	names  []corev1.NodeSelectorRequirement
	weight int
}

var operators = map[corev1.NodeSelectorOperator]selection.Operator{
	corev1.NodeSelectorOpIn: selection.In, corev1.NodeSelectorOpNotIn: selection.NotIn,
	corev1.NodeSelectorOpExists: selection.Exists, corev1.NodeSelectorOpDoesNotExist: selection.DoesNotExist,
	corev1.NodeSelectorOpGt: selection.GreaterThan, corev1.NodeSelectorOpLt: selection.LessThan,
}

func newPlacement(g *api.EgressGateway) (*placement, error) {
	const path = "spec.template.spec"
	spec := &g.Spec.Template.Spec
	sel, err := labels.ValidatedSelectorFromSet(spec.NodeSelector)
	if err != nil {
		return nil, fmt.Errorf("%s.nodeSelector: %w", path, err)
	}
	p := &placement{selector: sel}
	for i, c := range spec.TopologySpreadConstraints {
		if c.TopologyKey == "" {
			return nil, fmt.Errorf("%s.topologySpreadConstraints[%d].topologyKey is empty; name a node label", path, i)
		}
		p.spread = append(p.spread, c.TopologyKey)
	}
	if len(p.spread) == 0 {
		p.spread = []string{corev1.LabelTopologyZone}
	}
	if spec.Affinity == nil || spec.Affinity.NodeAffinity == nil {
		return p, nil
	}
	if required := spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution; required != nil {
		const terms = path + ".affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms"
		if len(required.NodeSelectorTerms) == 0 {
			return nil, fmt.Errorf("%s is empty; add a term", terms)
		}
		for i, in := range required.NodeSelectorTerms {
			t, err := newTerm(in, 0)
			if err != nil {
				return nil, fmt.Errorf("%s[%d].%w", terms, i, err)
			}
			p.required = append(p.required, t)
		}
	}
	for i, in := range spec.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution {
		t, err := newTerm(in.Preference, int(in.Weight))
		if err != nil {
			return nil, fmt.Errorf("%s.affinity.nodeAffinity.preferredDuringSchedulingIgnoredDuringExecution[%d].preference.%w", path, i, err)
		}
		p.preferred = append(p.preferred, t)
	}
	return p, nil
}

func newTerm(in corev1.NodeSelectorTerm, weight int) (term, error) {
	t := term{labels: labels.NewSelector(), names: in.MatchFields, weight: weight}
	for i, e := range in.MatchExpressions {
		op, ok := operators[e.Operator]
		if !ok {
			return t, fmt.Errorf("matchExpressions[%d].operator is %q; use In, NotIn, Exists, DoesNotExist, Gt or Lt", i, e.Operator)
		}
		r, err := labels.NewRequirement(e.Key, op, slices.Clone(e.Values))
		if err != nil {
			return t, fmt.Errorf("matchExpressions[%d]: %w", i, err)
		}
		t.labels = t.labels.Add(*r)
	}
	for i, f := range in.MatchFields {
		if f.Key != metav1.ObjectNameField || f.Operator != corev1.NodeSelectorOpIn && f.Operator != corev1.NodeSelectorOpNotIn {
			return t, fmt.Errorf("matchFields[%d]: use the key metadata.name with In or NotIn", i)
		}
	}
	return t, nil
}

func (t term) matches(n *model.Node) bool {
	for _, f := range t.names {
		if slices.Contains(f.Values, n.Name) != (f.Operator == corev1.NodeSelectorOpIn) {
			return false
		}
	}
	return (len(t.names) > 0 || !t.labels.Empty()) && t.labels.Matches(labels.Set(n.Labels))
}

func (p *placement) allows(n *model.Node) bool {
	return p.selector.Matches(labels.Set(n.Labels)) &&
		(len(p.required) == 0 || slices.ContainsFunc(p.required, func(t term) bool { return t.matches(n) }))
}

// weight is the sum of the preferred terms that the node matches.
func (p *placement) weight(n *model.Node) int {
	sum := 0
	for _, t := range p.preferred {
		if t.matches(n) {
			sum += t.weight
		}
	}
	return sum
}

// shared counts the values of the spread labels that the node has in common with the holders. A missing label is a
// value of its own.
func (p *placement) shared(n *model.Node, holders []*model.Node) int {
	sum := 0
	for _, key := range p.spread {
		for _, h := range holders {
			if h.Labels[key] == n.Labels[key] {
				sum++
			}
		}
	}
	return sum
}
