package finish_test

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/calicov1"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// ownRule is a user's admission policy for projectcalico.org/v3. No check can know it.
const ownRule = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: own-rule}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [projectcalico.org], apiVersions: [v3], operations: [CREATE], resources: [globalnetworkpolicies]}]
  validations: [{expression: "object.metadata.name != 'late'", message: this name is reserved}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: own-rule}
spec: {policyName: own-rule, validationActions: [Deny]}`

// checkRefusedCopies writes policies after the check. `takeover finish` must fail while the nodes can still return.
func (c *cluster) checkRefusedCopies() {
	t := c.t
	_, err := apiserver.ApplyYAML(t.Context(), config, []byte(ownRule))
	must(t, err)
	for spec, want := range map[string]string{
		"ingress: [{action: Deny, protocol: TCP, destination: {ports: [80-90]}}]": `GlobalNetworkPolicy late: .spec.ingress[0].destination.ports: has "80-90"`,
		"order: 1": "this name is reserved",
	} {
		c.onPrint = func(line string) {
			switch {
			case strings.HasPrefix(line, "Saved"):
				must(t, c.policy(stored, "late", spec))
			case strings.Contains(line, want):
				c.refused(c.policy(stored, "later", "order: 1"), "being finished")
			}
		}
		c.refused(c.finish("", false, true), "nothing was stopped")
		if !strings.Contains(c.output, want) || strings.Contains(c.output, "Stopping Calico") || c.stage(t.Context()) != takeover.Open {
			t.Fatalf("stage %s; want %q in\n%s", c.stage(t.Context()), want, c.output)
		}
		left, err := c.Dynamic.Resource(calicov1.CRDs).List(t.Context(), metav1.ListOptions{LabelSelector: takeover.TrialLabel})
		if err != nil || len(left.Items) > 0 {
			t.Fatalf("the trial's CRDs are left: %v", err)
		}
		// A change is the remedy, so it must be possible again.
		wait.Succeeds(t, func() error { return c.policy(stored, "late", "order: 2") })
		must(t, c.remove(stored.WithResource(policies), "late"))
	}
	c.onPrint = nil
	must(t, c.policy(stored, "unusual", "ingress: [{action: Deny, source: {nets: [192.0.2.7, '2001:db8::/32']}}]"))
}

// checkConverted checks the copy of a policy that Causeway's CRDs refuse in its stored spelling.
func (c *cluster) checkConverted() {
	rules := c.get(own.WithResource(policies), "unusual").Object["spec"].(map[string]any)["ingress"]
	if got := fmt.Sprint(rules); got != "[map[action:Deny source:map[nets:[192.0.2.7/32]]] map[action:Deny source:map[nets:[2001:db8::/32]]]]" {
		c.t.Errorf("the copy has the rules %s", got)
	}
}
