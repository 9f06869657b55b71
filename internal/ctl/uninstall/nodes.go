package uninstall

import (
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/datastore/node"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// taintKey keeps new pods off a node during the uninstall. It also makes the agent withdraw its routes when it stops.
const taintKey = node.UninstallTaint

// The controller writes these annotations.
const (
	methodAnnotation4 = "causeway-net.github.io/ip-autodetection-method"
	methodAnnotation6 = "causeway-net.github.io/ip6-autodetection-method"
)

// isDown reports whether kubelet has stopped reporting. A node with Ready=False still runs pods in the host's network.
func isDown(n *corev1.Node) bool {
	return !slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status != corev1.ConditionUnknown
	})
}

// availableNodes returns the nodes that still need a cleanup and can run it. It adds the others to p.skipped for the
// rest of the run, and drops deleted nodes from the progress.
func (p *Plan) availableNodes(ctx context.Context) (map[string]*corev1.Node, error) {
	list, err := p.core.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	all, available := map[string]*corev1.Node{}, map[string]*corev1.Node{}
	for i := range list.Items {
		all[list.Items[i].Name] = &list.Items[i]
	}
	p.progress.Nodes = slices.DeleteFunc(p.progress.Nodes, func(name string) bool { return all[name] == nil })
	for _, name := range p.progress.Nodes {
		switch {
		case p.skipped[name] != "":
		case p.calico[name]:
			p.skipped[name] = "it runs Calico, whose rules a cleanup would remove"
		case isDown(all[name]):
			p.skipped[name] = "it is down"
		default:
			available[name] = all[name]
		}
	}
	return available, nil
}

func (p *Plan) setTaint(ctx context.Context, n *corev1.Node, want bool) error {
	ours := func(t corev1.Taint) bool { return t.Key == taintKey }
	if slices.ContainsFunc(n.Spec.Taints, ours) == want {
		return nil
	}
	nodes := p.core.CoreV1().Nodes()
	return admin.IgnoreNotFound(retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		n, err := nodes.Get(ctx, n.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		taints := slices.DeleteFunc(n.Spec.Taints, ours)
		if want {
			taints = append(taints, corev1.Taint{Key: taintKey, Effect: corev1.TaintEffectNoSchedule})
		}
		// An update would drop the fields of a newer Kubernetes.
		patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": n.ResourceVersion}, "spec": map[string]any{"taints": taints}})
		if err != nil {
			return err
		}
		_, err = nodes.Patch(ctx, n.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		return err
	}))
}

// cleanNodes runs a cleanup Job on each available node. A node that is down, or whose Job fails, stays in the progress.
func (p *Plan) cleanNodes(ctx context.Context) error {
	nodes, err := p.availableNodes(ctx)
	if err != nil {
		return err
	}
	if len(nodes) > 0 {
		p.logf("Cleaning %s", plural.Count(len(nodes), "node", "nodes"))
	}
	if err := p.createJobs(ctx, nodes); err != nil {
		return err
	}
	// Nodes that are down lose their annotations too, because another network would use them.
	for _, name := range p.progress.Nodes {
		if !p.calico[name] {
			if _, err := node.Clear(ctx, p.client.Clients, name); err != nil {
				return err
			}
		}
	}
	lastFinished := p.retrier.Now()
	err = p.wait(ctx, func() ([]string, error) {
		before := len(p.progress.Nodes)
		running, err := p.checkJobs(ctx, p.retrier.Now().Sub(lastFinished) > p.cfg.NodeTimeout)
		if len(p.progress.Nodes) < before {
			lastFinished = p.retrier.Now()
		}
		return running, err
	})
	if err != nil {
		return err
	}
	if err := p.saveProgress(ctx); err != nil {
		return err
	}
	if err := p.deleteJobs(ctx); err != nil {
		return err
	}
	return p.releaseNodes(ctx)
}

// releaseNodes removes the taint and the controller's annotations from all nodes.
func (p *Plan) releaseNodes(ctx context.Context) error {
	nodes := p.core.CoreV1().Nodes()
	list, err := nodes.List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, n := range list.Items {
		if err := p.setTaint(ctx, &n, false); err != nil {
			return err
		}
		if n.Annotations[methodAnnotation4]+n.Annotations[methodAnnotation6] == "" {
			continue
		}
		patch := `{"metadata":{"annotations":{"` + methodAnnotation4 + `":null,"` + methodAnnotation6 + `":null}}}`
		if _, err := nodes.Patch(ctx, n.Name, types.MergePatchType, []byte(patch), metav1.PatchOptions{}); admin.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}
