package servicemap

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
)

// lookup returns a route that queries the API server for the value of the parameter q.
func lookup[Q, R any](find func(context.Context, Q) (R, error)) route {
	return func(ctx context.Context, v url.Values) (any, error) {
		var q Q
		if err := json.Unmarshal([]byte(v.Get("q")), &q); err != nil {
			return nil, fmt.Errorf("parameter q: %w", err)
		}
		ctx, cancel := context.WithTimeout(ctx, apiTimeout)
		defer cancel()
		result, err := find(ctx, q)
		if apierrors.IsForbidden(err) {
			err = fmt.Errorf("%w; deploy/operator.yaml grants the required permissions", err)
		}
		return result, err
	}
}

var policyResources = map[model.PolicyKind]schema.GroupVersionResource{
	model.PolicyKubernetes: {Group: "networking.k8s.io", Version: "v1", Resource: "networkpolicies"},
	model.PolicyCluster:    {Group: "policy.networking.k8s.io", Version: "v1alpha2", Resource: "clusternetworkpolicies"},
	model.PolicyNamespaced: {Group: "projectcalico.org", Version: "v3", Resource: "networkpolicies"},
	model.PolicyGlobal:     {Group: "projectcalico.org", Version: "v3", Resource: "globalnetworkpolicies"},
}

type ruleText struct {
	Note string `json:"note"`
	YAML string `json:"yaml,omitempty"`
	// Changed is the policy's last known change. An older flow's index may refer to another rule.
	Changed time.Time `json:"changed,omitzero"`
}

// rule returns the deciding rule as it is now, or the policy's spec if no rule matched.
func (s *server) rule(ctx context.Context, d flows.Decision) (ruleText, error) {
	resource, ok := policyResources[d.Policy.Kind]
	if !ok {
		return ruleText{}, fmt.Errorf("%q is not a kind of enforced policy", d.Policy.Kind)
	}
	// A list needs the same permission as policy preview.
	named := metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("metadata.name", d.Policy.Name).String()}
	list, err := s.clients.Dynamic.Resource(resource).Namespace(d.Policy.Namespace).List(ctx, named)
	if err != nil {
		return ruleText{}, fmt.Errorf("read %s: %w", d.Policy, err)
	}
	if len(list.Items) == 0 {
		return ruleText{Note: "The policy no longer exists."}, nil
	}
	policy := list.Items[0]
	out, part := ruleText{Note: "The policy now:", Changed: policy.GetCreationTimestamp().Time}, policy.Object["spec"]
	for _, m := range policy.GetManagedFields() {
		if m.Subresource == "" && m.Time != nil && m.Time.After(out.Changed) {
			out.Changed = m.Time.Time
		}
	}
	if d.Reason == flows.ByRule {
		spec, _ := part.(map[string]any)
		rules, _ := spec[d.Direction()].([]any)
		if d.Rule < 0 || d.Rule >= len(rules) {
			return ruleText{Note: "The policy no longer has this rule."}, nil
		}
		out.Note, part = "The rule at this position now:", rules[d.Rule]
	}
	text, err := yaml.Marshal(part)
	out.YAML = string(text)
	return out, err
}

// pods returns a workload's running pods as NAMESPACE/NAME. Pods with the most recorded labels come first, because
// policy may treat another version of the workload differently.
func (s *server) pods(ctx context.Context, workload flows.Identity) ([]string, error) {
	list, err := s.clients.Core.CoreV1().Pods(workload.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list the pods of %s: %w", workload.Title(), err)
	}
	names, matches := []string{}, map[string]int{}
	for i := range list.Items {
		p := &list.Items[i]
		ended := p.DeletionTimestamp != nil || p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		if ended || len(p.Status.PodIPs) == 0 || flows.WorkloadName(p.Name, p.Labels) != workload.Name {
			continue
		}
		name := p.Namespace + "/" + p.Name
		names = append(names, name)
		for key, value := range workload.Labels {
			if now, ok := p.Labels[key]; ok && now == value {
				matches[name]++
			}
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(matches[b], matches[a]) })
	return names, nil
}
