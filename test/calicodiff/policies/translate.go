package policies

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cnpv1alpha2 "sigs.k8s.io/network-policy-api/apis/v1alpha2"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/meaning"
	"github.com/causeway-net/causeway/internal/model"
)

// translation rewrites the object of a finding, so that Causeway enforces what Calico enforces for the original.
type translation struct {
	name       string
	difference meaning.Difference
	apply      func(*Cluster, meaning.Finding)
}

// translations are applied in order. A HostEndpoint that Felix ignores is therefore not copied for the loopback.
var translations = []translation{
	{"numeric port protocol", meaning.NumericPortProtocol, (*Cluster).remove},
	{"loopback", meaning.Loopback, (*Cluster).copyForLoopback},
	{"reserved labels", meaning.ReservedLabels, (*Cluster).makeSetGlobal},
	{"peer namespaces", meaning.NamespacesPeer, (*Cluster).makePolicyGlobal},
	{"Service without a namespace", meaning.ServiceNamespace, (*Cluster).nameAbsentService},
	{"third list", meaning.ThirdList, (*Cluster).widenLastNets},
}

// translate applies translations to the findings of `takeover check`. An object without a finding stays as it is.
func (c *Cluster) translate(translations []translation) {
	c.findings = meaning.Differences(c.objects)
	for _, t := range translations {
		for _, f := range c.findings {
			if f.Difference == t.difference {
				t.apply(c, f)
				c.translated[t.name] = true
			}
		}
	}
}

// index returns the position of a finding's object, or -1 if a translation has removed it.
func (c *Cluster) index(f meaning.Finding) int {
	return slices.IndexFunc(c.objects, func(o metav1.Object) bool {
		return c.kinds[o] == f.Object.Kind && o.GetNamespace() == f.Object.Namespace && o.GetName() == f.Object.Name
	})
}

func (c *Cluster) remove(f meaning.Finding) {
	if i := c.index(f); i >= 0 {
		c.objects = slices.Delete(c.objects, i, i+1)
	}
}

// loopbackCopy is the label of the HostEndpoints of copyForLoopback.
const loopbackCopy = "loopback-copy"

// copyForLoopback adds a HostEndpoint for lo with the policies of a HostEndpoint "*". Its name sorts last, so a
// HostEndpoint that the set has for lo takes precedence.
func (c *Cluster) copyForLoopback(f meaning.Finding) {
	i := c.index(f)
	if i < 0 {
		return
	}
	h := c.objects[i].(*v3.HostEndpoint).DeepCopy()
	h.Name = "z-" + h.Name
	h.Spec.InterfaceName = "lo"
	h.Spec.ExpectedIPs = nil
	metav1.SetMetaDataLabel(&h.ObjectMeta, loopbackCopy, "")
	c.objects = append(c.objects, h)
	for _, o := range c.objects {
		if p, ok := o.(*v3.GlobalNetworkPolicy); ok && p.Spec.DoNotTrack { // these do not apply to "*"
			p.Spec.Selector = and(p.Spec.Selector, "!has("+loopbackCopy+")")
		}
	}
}

func and(selector, term string) string {
	if selector == "" {
		return term
	}
	return "(" + selector + ") && " + term
}

// makeSetGlobal replaces a NetworkSet with a GlobalNetworkSet, whose reserved labels count. It gets the labels that
// Calico derives from the namespace.
func (c *Cluster) makeSetGlobal(f meaning.Finding) {
	i := c.index(f)
	set := c.objects[i].(*v3.NetworkSet)
	labels := map[string]string{}
	for key, value := range c.namespaces[set.Namespace] {
		labels[model.NamespaceLabelPrefix+key] = value
	}
	labels[model.NamespaceLabelPrefix+"projectcalico.org/name"] = set.Namespace
	maps.Copy(labels, set.Labels)
	labels[model.LabelNamespace] = set.Namespace
	c.objects[i] = &v3.GlobalNetworkSet{
		ObjectMeta: metav1.ObjectMeta{Name: set.Name, Labels: labels},
		Spec:       v3.GlobalNetworkSetSpec{Nets: set.Spec.Nets},
	}
}

// makePolicyGlobal converts a ClusterNetworkPolicy as Calico does: to a global policy in which only the subject and
// the peer `pods` are limited to pods. Causeway's own conversion runs first, and Set then changes the kind.
func (c *Cluster) makePolicyGlobal(f meaning.Finding) {
	p := c.objects[c.index(f)].(*cnpv1alpha2.ClusterNetworkPolicy)
	if subject := &p.Spec.Subject; subject.Namespaces != nil {
		subject.Pods = &cnpv1alpha2.NamespacedPod{NamespaceSelector: *subject.Namespaces}
		subject.Namespaces = nil
	}
	limitToPods(p.Spec.Subject.Pods)
	for _, r := range p.Spec.Ingress {
		for _, peer := range r.From {
			limitToPods(peer.Pods)
		}
	}
	for _, r := range p.Spec.Egress {
		for _, peer := range r.To {
			limitToPods(peer.Pods)
		}
	}
	c.global[f.Object] = true
}

func limitToPods(p *cnpv1alpha2.NamespacedPod) {
	if p != nil {
		metav1.AddLabelToSelector(&p.PodSelector, model.LabelOrchestrator, "k8s")
	}
}

// rule returns the rule of a finding, whose field begins like ".spec.ingress[2]".
func (c *Cluster) rule(f meaning.Finding) *v3.Rule {
	var spec *v3.PolicyFields
	switch p := c.objects[c.index(f)].(type) {
	case *v3.NetworkPolicy:
		spec = &p.Spec.PolicyFields
	case *v3.GlobalNetworkPolicy:
		spec = &p.Spec.PolicyFields
	}
	for direction, rules := range map[string][]v3.Rule{"ingress": spec.Ingress, "egress": spec.Egress} {
		for i := range rules {
			if strings.HasPrefix(f.Field, fmt.Sprintf(".spec.%s[%d]", direction, i)) {
				return &rules[i]
			}
		}
	}
	panic("no rule for the finding " + f.String())
}

func (c *Cluster) nameAbsentService(f meaning.Finding) {
	r := c.rule(f)
	end := &r.Source
	if strings.Contains(f.Field, ".destination") {
		end = &r.Destination
	}
	end.Services.Name = "absent"
}

// widenLastNets replaces the lists that Felix ignores with the whole family. Felix's order is source ports,
// destination ports, source nets and destination nets.
func (c *Cluster) widenLastNets(f meaning.Finding) {
	r := c.rule(f)
	for _, end := range []*v3.EntityRule{&r.Destination, &r.Source} {
		if len(end.Nets) < 2 || !slices.Contains(meaning.Differences(c.objects), f) {
			continue
		}
		all := "0.0.0.0/0"
		if strings.Contains(end.Nets[0], ":") {
			all = "::/0"
		}
		end.Nets = []string{all}
	}
}
