package rollout

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const agentName, controllerName = "causeway-agent", "causeway-controller"

func (r *Rollout) calicoDaemonSet(ctx context.Context) (*appsv1.DaemonSet, error) {
	ds, err := r.core.AppsV1().DaemonSets(r.calico.Namespace).Get(ctx, r.calico.DaemonSet, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read Calico's DaemonSet in the namespace %s: %w", r.calico.Namespace, err)
	}
	return ds, nil
}

// calicoProblem returns why calico-node is not ready on a node, or "".
func (r *Rollout) calicoProblem(ctx context.Context, node string) (string, error) {
	ds, err := r.calicoDaemonSet(ctx)
	if err != nil {
		return "", err
	}
	pods, err := r.pods(ctx, ds.Namespace, metav1.FormatLabelSelector(ds.Spec.Selector), node)
	if problem := podProblem(pods[node]); err == nil && problem != "" {
		return "calico-node " + problem, nil
	}
	return "", err
}

// controllerProblem returns why Causeway's controller is not available, or "".
func (r *Rollout) controllerProblem(ctx context.Context) (string, error) {
	d, err := r.core.AppsV1().Deployments(r.cfg.Namespace).Get(ctx, controllerName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && d.Status.AvailableReplicas == 0 {
		return fmt.Sprintf("Deployment %s/%s has no available pod", r.cfg.Namespace, controllerName), nil
	}
	return "", err
}

// awaitDaemonSet waits for a rolling update. It does not wait for nodes that are not Ready, whose pods cannot start. It
// also waits while the template is not current, for an operator that has yet to update it.
func (r *Rollout) awaitDaemonSet(ctx context.Context, namespace, name string, current func(*appsv1.DaemonSet) bool) error {
	return r.retrier.WaitForProgress(ctx, r.cfg.Timeout, func() (string, int, error) {
		ds, err := r.core.AppsV1().DaemonSets(namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return "", 0, err
		}
		if current != nil && !current(ds) {
			return "waiting for the operator to update " + name + "; see `kubectl get tigerastatus`", 0, nil
		}
		s := ds.Status
		if s.ObservedGeneration < ds.Generation {
			return "waiting for the update of " + name + " to begin", 0, nil
		}
		if ds.Spec.UpdateStrategy.Type == appsv1.OnDeleteDaemonSetStrategyType {
			return "", 0, nil // the DaemonSet controller applies the affinity to old pods too
		}
		nodes, err := r.nodes(ctx)
		if err != nil {
			return "", 0, err
		}
		pods, err := r.pods(ctx, namespace, metav1.FormatLabelSelector(ds.Spec.Selector), "")
		if err != nil {
			return "", 0, err
		}
		needed, problem := s.DesiredNumberScheduled, ""
		for _, n := range nodes {
			switch p := podProblem(pods[n.Name]); {
			case len(pods[n.Name]) == 0:
			case !n.Ready:
				needed--
			case p != "":
				problem = fmt.Sprintf("; on %s it %s", n.Name, p)
			}
		}
		if min(s.UpdatedNumberScheduled, s.NumberAvailable) >= needed && problem == "" {
			return "", 0, nil
		}
		if down := names(nodes, func(n Node) bool { return !n.Ready }); down != "" {
			problem += "; nodes that are not Ready count against its maxUnavailable: " + down
		}
		return fmt.Sprintf("%s: %d of %d pods updated%s", name, s.UpdatedNumberScheduled, s.DesiredNumberScheduled, problem), int(s.UpdatedNumberScheduled), nil
	})
}
