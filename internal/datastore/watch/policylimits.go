package watch

import (
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/causeway-net/causeway/internal/model"
)

// This file keeps the policy of one namespace from stopping the policy of a whole node (I6).

// checkServiceReference reports a Service that cannot exist, and makes its end of the rule match nothing. The API server
// would refuse the watch of its EndpointSlices, and the node's policy would wait for that watch.
func (c *checker) checkServiceReference(field string, e *model.EntityRule) {
	switch id := e.Service; {
	case len(content.IsLabelValue(id.Name)) > 0:
		c.ignored(field+".name", "is %q, which matches nothing; must be the name of a Service, without its namespace", id.Name)
	case len(validation.IsDNS1123Label(id.Namespace)) > 0:
		c.ignored(field+".namespace", "is %q, which matches nothing; must be the name of a namespace", id.Namespace)
	default:
		return
	}
	e.Service, e.NotNets = nil, model.AllNetworks()
}

const (
	// maxKernelRules limits the rules of one address family that a policy with a namespace may need.
	maxKernelRules = 50000
	// portsPerRule is the limit of iptables' multiport match.
	portsPerRule = 15
)

// checkKernelRules rejects a namespace's policy that would exhaust the agent's memory.
func (c *checker) checkKernelRules(p *model.Policy) {
	if p.ID.Namespace == "" {
		return
	}
	n := 0
	for _, rules := range [][]model.Rule{p.Ingress, p.Egress} {
		for i := 0; i < len(rules) && n <= maxKernelRules; i++ {
			n += portAlternatives(rules[i].Source.Ports) * portAlternatives(rules[i].Destination.Ports)
		}
	}
	if n > maxKernelRules {
		c.bad(".spec", "needs over %d kernel rules, one for each combination of a peer and named ports; use fewer peers, or port ranges", maxKernelRules)
	}
}

// portAlternatives returns the number of kernel rules that one end's ports need at most.
func portAlternatives(ports []model.RulePort) int {
	named := 0
	for _, p := range ports {
		if p.Name != "" {
			named++
		}
	}
	numbered := len(ports) - named
	return max(1, named+(numbered+portsPerRule-1)/portsPerRule)
}
