package felixtest

import (
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// This file has the golden model of selectors. As in Calico's data model, an object has one map of labels, with those of
// its profiles. test/calicodiff/policies checks it against Calico's verdicts.

const (
	namespaceLabel    = "projectcalico.org/namespace"
	accountLabel      = "projectcalico.org/serviceaccount"
	orchestratorLabel = "projectcalico.org/orchestrator"
)

// profileLabels returns the labels that a profile passes on.
func (w *World) profileLabels(profile string) (labels map[string]string, exists bool) {
	parts := strings.SplitN(profile, ".", 3)
	switch {
	case len(parts) == 2 && parts[0] == "kns":
		ns, ok := w.Namespaces[parts[1]]
		return withPrefix("pcns.", ns.Name, ns.Labels, ok), ok
	case len(parts) == 3 && parts[0] == "ksa":
		sa, ok := w.ServiceAccounts[[2]string{parts[1], parts[2]}]
		return withPrefix("pcsa.", sa.Name, sa.Labels, ok), ok
	}
	return nil, profile == "projectcalico-default-allow"
}

func withPrefix(prefix, name string, labels map[string]string, exists bool) map[string]string {
	if !exists {
		return nil
	}
	out := map[string]string{}
	for key, value := range labels {
		out[prefix+key] = value
	}
	out[prefix+"projectcalico.org/name"] = name
	return out
}

// objectLabels returns an object's own labels with those of its namespace and its profiles.
func (w *World) objectLabels(own map[string]string, namespace string, profiles []string) map[string]string {
	out := map[string]string{}
	maps.Copy(out, own)
	if namespace != "" {
		maps.DeleteFunc(out, func(key, _ string) bool {
			return strings.HasPrefix(key, "pcns.") || strings.HasPrefix(key, "pcsa.") || key == accountLabel || key == orchestratorLabel
		})
		out[namespaceLabel] = namespace
		profiles = append([]string{"kns." + namespace}, profiles...)
	}
	for _, profile := range profiles {
		inherited, _ := w.profileLabels(profile)
		for key, value := range inherited {
			if _, ok := out[key]; !ok {
				out[key] = value
			}
		}
	}
	return out
}

func (w *World) labels(e *model.PolicyEndpoint) map[string]string {
	if e.ID.Kind == model.EndpointHost {
		return w.objectLabels(e.Labels, "", e.Profiles)
	}
	out := w.objectLabels(e.Labels, e.ID.Namespace, []string{"ksa." + e.ID.Namespace + "." + e.ServiceAccount})
	out[orchestratorLabel] = "k8s"
	if e.ServiceAccount != "" {
		out[accountLabel] = e.ServiceAccount
	}
	return out
}

func (w *World) setLabels(s *model.NetworkSet) map[string]string {
	return w.objectLabels(s.Labels, s.ID.Namespace, nil)
}

func (w *World) selects(selector string, labels map[string]string) bool {
	return w.selectors.parse(selector)(labels, true)
}

// selectsInherited evaluates a selector of the labels with a prefix. all and global are the values of all() and global().
func (w *World) selectsInherited(selector, prefix string, labels map[string]string, all, global bool) bool {
	inherited := map[string]string{}
	for key, value := range labels {
		if key, ok := strings.CutPrefix(key, prefix); ok {
			inherited[key] = value
		}
	}
	if !all {
		selector = strings.NewReplacer("all()", "!all()", "all( )", "!all()").Replace(selector)
	}
	return w.selectors.parse(selector)(inherited, global)
}

// subject reports whether the policy selects the endpoint.
func (w *World) subject(pol *model.Policy, e *model.PolicyEndpoint) bool {
	labels, s := w.labels(e), pol.Subject
	if e.Unknown || !inScope(pol, labels, pol.ID.Namespace) {
		return false
	}
	_, hasNamespace := labels[namespaceLabel]
	_, hasAccount := labels[accountLabel]
	switch {
	case pol.ID.Namespace != "" || pol.ID.Kind.PodsOnly():
		hasAccount = true
	case s.NamespaceSelector != "":
		s.Selector = strings.ReplaceAll(s.Selector, "all()", "has("+namespaceLabel+")")
	case s.ServiceAccountSelector != "":
		s.Selector = strings.ReplaceAll(s.Selector, "all()", "has("+accountLabel+")")
	}
	return w.selects(s.Selector, labels) &&
		w.selectsInherited(s.NamespaceSelector, "pcns.", labels, hasNamespace, true) &&
		w.selectsInherited(s.ServiceAccountSelector, "pcsa.", labels, hasAccount, true)
}

// inScope reports whether the policy's kind can select the object, and whether it is in the namespace, if there is one.
func inScope(pol *model.Policy, labels map[string]string, namespace string) bool {
	return (!pol.ID.Kind.PodsOnly() || labels[orchestratorLabel] == "k8s") && (namespace == "" || labels[namespaceLabel] == namespace)
}

// chosen reports whether the selectors of a rule match an object with these labels.
func (w *World) chosen(pol *model.Policy, r *model.EntityRule, labels map[string]string) bool {
	namespace := ""
	if r.NamespaceSelector == "" {
		namespace = pol.ID.Namespace
	}
	_, hasNamespace := labels[namespaceLabel]
	return inScope(pol, labels, namespace) && w.selects(r.Selector, labels) &&
		(r.NotSelector == "" || !w.selects(r.NotSelector, labels)) &&
		w.selectsInherited(r.NamespaceSelector, "pcns.", labels, hasNamespace, !hasNamespace) &&
		w.selectsInherited(r.ServiceAccountSelector, "pcsa.", labels, true, true) &&
		(len(r.ServiceAccounts) == 0 || slices.Contains(r.ServiceAccounts, labels[accountLabel]))
}
