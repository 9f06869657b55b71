package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const policyListTimeout = 30 * time.Second

// OldAgents lists the nodes whose agents do not know destination.domains. Such an agent allows every address for the
// rule, and cannot report that.
type OldAgents []string

// Add adds a node if its agent is such a one.
func (o *OldAgents) Add(node string, st *status.Status) {
	if st.Policy.Backend != "" && !st.Policy.DNSNames {
		*o = append(*o, node)
	}
}

// Problems returns a problem for each policy with such a rule. Without old agents it sends no request.
func (o OldAgents) Problems(ctx context.Context, api *rest.Config) (out []model.Problem) {
	if len(o) == 0 {
		return nil
	}
	effect := fmt.Sprintf("allows every address on nodes with an older agent (%s); upgrade the agents or remove the rule", plural.List(o, 3))
	for _, k := range []struct{ kind, resource string }{{v3.KindGlobalNetworkPolicy, "globalnetworkpolicies"}, {v3.KindNetworkPolicy, "networkpolicies"}} {
		policies, err := listPolicies(ctx, api, k.resource)
		if err != nil {
			out = append(out, model.Problem{Object: model.Object{Kind: k.kind}, Message: fmt.Sprintf("cannot be listed (%v); a rule with domains %s", err, effect)})
			continue
		}
		for _, p := range policies.Items {
			rules, _, _ := unstructured.NestedSlice(p.Object, "spec", "egress")
			if i := slices.IndexFunc(rules, hasDomains); i >= 0 {
				out = append(out, model.Problem{
					Object: model.Object{Kind: k.kind, Namespace: p.GetNamespace(), Name: p.GetName()},
					Field:  fmt.Sprintf(".spec.egress[%d].destination.domains", i), Message: effect,
				})
			}
		}
	}
	return out
}

func listPolicies(ctx context.Context, api *rest.Config, resource string) (*unstructured.UnstructuredList, error) {
	ctx, cancel := context.WithTimeout(ctx, policyListTimeout)
	defer cancel()
	client, err := dynamic.NewForConfig(api)
	if err != nil {
		return nil, err
	}
	return client.Resource(v3.SchemeGroupVersion.WithResource(resource)).List(ctx, metav1.ListOptions{})
}

func hasDomains(rule any) bool {
	fields, _ := rule.(map[string]any)
	_, found, _ := unstructured.NestedFieldNoCopy(fields, "destination", "domains")
	return found
}
