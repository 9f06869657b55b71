package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

// Abort removes Causeway from a cluster in which Calico runs all nodes. The ConfigMap is deleted last.
func (r *Rollout) Abort(ctx context.Context) error {
	if err := r.requireOpen(ctx); errors.Is(err, errNotStarted) {
		r.printf("No takeover is in progress in the namespace %s.", r.cfg.Namespace)
		return nil
	} else if err != nil {
		return err
	}
	objects, err := Render(InstallConfig{Namespace: r.cfg.Namespace, Takeover: true})
	if err != nil {
		return err
	}
	return r.locked(ctx, "abort", func() error {
		if err := r.retrier.Retry(ctx, func() error { return r.requireReverted(ctx) }); err != nil {
			return err
		}
		r.printf("Removing the agents and the controller.")
		workloads := slices.DeleteFunc(slices.Clone(objects), func(o *unstructured.Unstructured) bool { return o.GroupVersionKind().Group != "apps" })
		if err := r.remove(ctx, workloads); err != nil {
			return err
		}
		if err := r.awaitNoPods(ctx); err != nil { // a running agent would write its annotation again
			return err
		}
		if err := r.remove(ctx, objects); err != nil {
			return err
		}
		for _, guard := range []string{crdGuard, holdGuard} {
			if err := withGuard(ctx, guard, r.remove); err != nil {
				return err
			}
		}
		if err := r.removeTrial(ctx); err != nil {
			return err
		}
		if err := r.retrier.Retry(ctx, func() error { return r.removeLeftovers(ctx) }); err != nil {
			return err
		}
		if err := r.updateCalico(ctx, false); admin.IgnoreNotFound(err) != nil {
			return err
		}
		err := r.retrier.Retry(ctx, func() error {
			return admin.IgnoreNotFound(r.core.CoreV1().ConfigMaps(r.cfg.Namespace).Delete(ctx, takeover.ConfigMap, metav1.DeleteOptions{}))
		})
		if err == nil {
			r.printf("The takeover is aborted. Causeway's CNI plugin and /var/lib/causeway stay on the nodes.")
		}
		return err
	})
}

func (r *Rollout) requireReverted(ctx context.Context) error {
	nodes, err := r.nodes(ctx)
	if err != nil {
		return err
	}
	if taken := names(nodes, func(n Node) bool { return !n.withCalico() }); taken != "" {
		return fmt.Errorf("these nodes are not back with Calico: %s; run %s first", taken, r.hint("revert --all"))
	}
	actual, err := r.installed(ctx)
	if actual.External {
		return errors.New("another tool has installed Causeway; remove it there, for example with `helm uninstall`, then run this command again")
	}
	return admin.IgnoreNotFound(err)
}

// awaitNoPods waits until the agents and controllers on Ready nodes have ended.
func (r *Rollout) awaitNoPods(ctx context.Context) error {
	return r.retrier.Wait(ctx, r.cfg.Timeout, func() (string, error) {
		nodes, err := r.nodes(ctx)
		if err != nil {
			return "", err
		}
		pods, err := r.pods(ctx, r.cfg.Namespace, "app.kubernetes.io/name=causeway,app.kubernetes.io/component in (agent,controller)", "")
		if busy := names(nodes, func(n Node) bool { return n.Ready && len(pods[n.Name]) > 0 }); busy != "" {
			return "waiting for Causeway's pods to end on " + busy, nil
		}
		return "", err
	})
}

// removeLeftovers removes the objects and annotations that the controller, the agents and earlier commands have created.
func (r *Rollout) removeLeftovers(ctx context.Context) error {
	core, opts := r.core.CoreV1(), metav1.DeleteOptions{}
	err := errors.Join(
		admin.IgnoreNotFound(r.core.CoordinationV1().Leases(r.cfg.Namespace).Delete(ctx, controllerName, opts)),
		admin.IgnoreNotFound(core.Secrets(r.cfg.Namespace).Delete(ctx, announceSecret, opts)),
		core.Secrets(r.cfg.Namespace).DeleteCollection(ctx, opts, metav1.ListOptions{LabelSelector: copiedFrom}),
		core.Pods(r.calico.Namespace).DeleteCollection(ctx, opts, metav1.ListOptions{LabelSelector: pullSelector}),
	)
	if err != nil {
		return err
	}
	nodes, err := r.nodes(ctx)
	if err != nil {
		return err
	}
	annotations := map[string]any{
		takeover.StatusAnnotation: nil, "causeway-net.github.io/ip-autodetection-method": nil, "causeway-net.github.io/ip6-autodetection-method": nil,
	}
	for _, n := range nodes {
		err := r.retrier.Retry(ctx, func() error {
			return admin.IgnoreNotFound(r.patchNode(ctx, n.Name, map[string]any{"annotations": annotations}))
		})
		if err != nil {
			return err
		}
	}
	return nil
}
