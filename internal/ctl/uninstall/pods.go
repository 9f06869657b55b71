package uninstall

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// networkedPods returns the pods on the given nodes that have an address from an IPAMBlock. It omits finished pods,
// whose sandbox is stopped, and static pods, which the API cannot stop. A pod without an address in its status may
// already have a sandbox; it is included if starting is set, or if it is terminating.
func (p *Plan) networkedPods(ctx context.Context, nodes map[string]*corev1.Node, starting bool) ([]corev1.Pod, error) {
	allocated, err := p.allocations(ctx)
	if err != nil || len(nodes) == 0 {
		return nil, err
	}
	list, err := p.core.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "spec.hostNetwork=false,status.phase!=Succeeded,status.phase!=Failed"})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool {
		n := nodes[pod.Spec.NodeName]
		if _, static := pod.Annotations[corev1.MirrorPodAnnotationKey]; static || n == nil || isForced(&pod) {
			return true
		}
		if pod.Status.PodIP == "" {
			return !ranAgent(*n) || !starting && pod.DeletionTimestamp == nil
		}
		if len(allocated) == 0 { // the blocks are deleted or Calico's
			return !ranAgent(*n)
		}
		_, ours := allocated.lookup(pod.Status.PodIP)
		return !ours
	}), nil
}

// NetworkedPods returns the keys of the running pods that have an address of Causeway. It lists only Nodes, pods and
// IPAMBlocks, so the controller's permissions suffice.
func NetworkedPods(ctx context.Context, client *admin.Client) ([]string, error) {
	list, err := client.Core.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	nodes := map[string]*corev1.Node{}
	for i := range list.Items {
		nodes[list.Items[i].Name] = &list.Items[i]
	}
	p := &Plan{client: client, core: client.Core}
	pods, err := p.networkedPods(ctx, nodes, false)
	var keys []string
	for i := range pods {
		keys = append(keys, key(&pods[i]))
	}
	return keys, err
}

// isForced reports whether only a finalizer keeps a deleted pod.
func isForced(pod *corev1.Pod) bool {
	return pod.DeletionGracePeriodSeconds != nil && *pod.DeletionGracePeriodSeconds == 0
}

// deletePods deletes the pods while the agents can still detach them. Their replacements must get no network: a taint
// keeps them unscheduled, and disabled pools stop those that tolerate every taint.
func (p *Plan) deletePods(ctx context.Context) error {
	nodes, err := p.availableNodes(ctx)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if err := p.setTaint(ctx, n, true); err != nil {
			return err
		}
	}
	pools, err := p.listOwn(ctx, "ippools")
	if err != nil {
		return err
	}
	for _, pool := range pools {
		if disabled, _, _ := unstructured.NestedBool(pool.Object, "spec", "disabled"); disabled {
			continue
		}
		_, err := p.client.Dynamic.Resource(v3.SchemeGroupVersion.WithResource("ippools")).
			Patch(ctx, pool.GetName(), types.MergePatchType, []byte(`{"spec":{"disabled":true}}`), metav1.PatchOptions{})
		if admin.IgnoreNotFound(err) != nil {
			return err
		}
	}
	if len(p.pods) > 0 {
		p.logf("Deleting %s", plural.Count(len(p.pods), "pod", "pods"))
	}
	deadlines, first := map[types.UID]time.Time{}, true
	return p.wait(ctx, func() ([]string, error) {
		nodes, err := p.availableNodes(ctx)
		if err != nil {
			return nil, err
		}
		pods, err := p.networkedPods(ctx, nodes, first)
		if err != nil {
			return nil, err
		}
		if len(pods) > 0 && !p.cfg.DeletePods { // they started after Inspect
			p.pods = pods
			return nil, p.Refusal()
		}
		keys, err := p.terminate(ctx, pods, deadlines, nil)
		if err == nil {
			first = false // replacements that tolerate the taint never get an address
		}
		return keys, err
	})
}

// stopWorkloads deletes the controller, the agents and the BFD processes.
func (p *Plan) stopWorkloads(ctx context.Context) error {
	p.logf("Stopping Causeway")
	if err := p.deleter(workloadKinds)(ctx); err != nil {
		return err
	}
	return p.deleteOwnPods(ctx, "agent,controller,bfd,calico-v1")
}

// deleteOwnPods deletes the pods of the given components, and waits until they are gone.
func (p *Plan) deleteOwnPods(ctx context.Context, components string) error {
	deadlines := map[types.UID]time.Time{}
	return p.wait(ctx, func() ([]string, error) {
		pods, err := p.core.CoreV1().Pods(p.namespace).List(ctx, componentSelector(components))
		if err != nil || len(pods.Items) == 0 {
			return nil, err
		}
		nodes, err := p.core.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, err
		}
		down := map[string]bool{}
		for i := range nodes.Items {
			down[nodes.Items[i].Name] = isDown(&nodes.Items[i])
		}
		return p.terminate(ctx, slices.DeleteFunc(pods.Items, func(pod corev1.Pod) bool { return isForced(&pod) }), deadlines, down)
	})
}

// terminate deletes pods with their grace period, and returns their keys. It force-deletes a pod that is on a node in
// down, or is overdue. kubelet has killed the containers of an overdue pod, but cannot finish while CNI DEL fails.
// deadlines holds the times between calls; they come from the retrier's clock, not from the API server's.
func (p *Plan) terminate(ctx context.Context, pods []corev1.Pod, deadlines map[types.UID]time.Time, down map[string]bool) (keys []string, err error) {
	for _, pod := range pods {
		keys = append(keys, key(&pod))
		opts := metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(pod.UID))}
		switch deadline, known := deadlines[pod.UID]; {
		case down[pod.Spec.NodeName]:
			opts.GracePeriodSeconds = new(int64)
		case pod.DeletionGracePeriodSeconds == nil: // not deleted yet
			if grace := pod.Spec.TerminationGracePeriodSeconds; grace != nil {
				*grace = max(*grace, 1) // with 0, the object would be gone before CNI DEL
				opts.GracePeriodSeconds = grace
			}
		case !known:
			deadlines[pod.UID] = p.retrier.Now().Add(time.Duration(*pod.DeletionGracePeriodSeconds)*time.Second + p.cfg.NodeTimeout/4)
			continue
		case p.retrier.Now().Before(deadline):
			continue
		default:
			p.logf("  pod %s did not terminate after its grace period; deleting it by force", key(&pod))
			opts.GracePeriodSeconds = new(int64)
		}
		if err := p.core.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, opts); admin.IgnoreNotFound(err) != nil && !apierrors.IsConflict(err) {
			return nil, err
		}
	}
	return keys, nil
}
