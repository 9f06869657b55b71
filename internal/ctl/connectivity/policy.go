package connectivity

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/causeway-net/causeway/internal/ctl/probe"
)

// NetworkPolicy returns the policy of the test's namespace. It allows the probes' port, so that the test passes under a
// cluster-wide default-deny. Deny rules that are evaluated earlier still apply.
//
// Its rules have no peers. Nodes send from addresses that no selector matches, and a pod selector would make every agent
// read the pods of all nodes.
func NetworkPolicy() *networkingv1.NetworkPolicy {
	port := intstr.FromInt32(probe.Port)
	ports := []networkingv1.NetworkPolicyPort{{Protocol: new(corev1.ProtocolTCP), Port: &port}, {Protocol: new(corev1.ProtocolUDP), Port: &port}}
	return &networkingv1.NetworkPolicy{
		Name: objectName,
		Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{Label: "true"}},
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress, networkingv1.PolicyTypeEgress},
			Ingress:     []networkingv1.NetworkPolicyIngressRule{{Ports: ports}},
			Egress:      []networkingv1.NetworkPolicyEgressRule{{Ports: ports}},
		},
	}
}

// allowProbes creates the NetworkPolicy. A failure is only noted, because a cluster without a default-deny needs none.
func (t *test) allowProbes(ctx context.Context, namespace string) {
	_, err := t.fleet.Clients().Core.NetworkingV1().NetworkPolicies(namespace).Create(ctx, NetworkPolicy(), metav1.CreateOptions{})
	if err != nil {
		t.report.Notes = append(t.report.Notes, fmt.Sprintf("the NetworkPolicy that allows the test's packets was not created: %v", err))
	}
}
