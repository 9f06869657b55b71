package uninstall

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// refuseHostAddress fails while the agents advertise the API server's address. Without them the workers would lose the
// API server in the middle of the uninstall. Only kube-system counts, so that no tenant can block the command.
func (p *Plan) refuseHostAddress(ctx context.Context) error {
	if p.namespace == "" {
		return nil
	}
	pods, err := p.core.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{FieldSelector: "spec.hostNetwork=true"})
	if err != nil {
		return err
	}
	for i := range pods.Items {
		if pod := &pods.Items[i]; slices.ContainsFunc(pod.Spec.Containers, servesHostAddress) {
			return fmt.Errorf("pod %s serves an address that the agents advertise, so an uninstall may cut the nodes off the API server. "+
				"Route the address in another way, and then remove the static pod's manifest from each node", key(pod))
		}
	}
	return nil
}

func servesHostAddress(c corev1.Container) bool {
	return slices.Contains(slices.Concat(c.Command, c.Args), "host-address")
}
