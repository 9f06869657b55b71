package rollout

import (
	"context"
	_ "embed"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/calicov1"
	"github.com/causeway-net/causeway/takeover/removal"
)

// The admission policies in guards.
const (
	crdGuard, freezeGuard = "causeway-calico-crds", "causeway-takeover-freeze"
	holdGuard             = "causeway-takeover-hold"
	// These stay after the takeover.
	reinstallGuard, ownCRDsGuard, unusedGuard = "causeway-calico-removed", "causeway-calico-own-crds", "causeway-calico-v1-unused"
)

// copierGuard is in the copier's manifest, and protects the CRDs of crd.projectcalico.org.
const copierGuard = "causeway-calico-v1-group"

//go:embed guards.yaml
var guards string

// withGuard calls action with an admission policy and its binding.
func withGuard(ctx context.Context, name string, action func(context.Context, []*unstructured.Unstructured) error) error {
	objects, err := InstallConfig{}.render(guards)
	if err != nil {
		return err
	}
	return action(ctx, slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return o.GetName() != name }))
}

// applyGuards applies admission policies with their bindings, for Causeway's namespace.
func (f *finisher) applyGuards(ctx context.Context, names ...string) error {
	objects, err := InstallConfig{Namespace: f.cfg.Namespace}.render(guards)
	if err != nil {
		return err
	}
	return f.apply(ctx, slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return !slices.Contains(names, o.GetName()) }))
}

// stopCalico deletes the operator, Calico's pods and its APIService.
func (f *finisher) stopCalico(ctx context.Context) error {
	f.printf("Stopping Calico.")
	if err := f.applyGuards(ctx, reinstallGuard, ownCRDsGuard); err != nil {
		return err
	}
	if err := f.deleteGroup(ctx, removal.Operator); err != nil {
		return err
	}
	err := f.retrier.Wait(ctx, f.cfg.Timeout, func() (string, error) {
		pods, err := f.core.CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: "k8s-app=tigera-operator"})
		if err == nil && slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return p.Status.Phase == corev1.PodRunning }) {
			return "waiting for the operator's pod to end", nil
		}
		return "", err
	})
	if err != nil {
		return err
	}
	if err := f.retrier.Retry(ctx, func() error { return removal.KeepNamespaces(ctx, f.client) }); err != nil {
		return err
	}
	return f.deleteGroup(ctx, removal.Workloads)
}

// deleteCalico deletes Calico's CRDs and the rest of its installation.
func (f *finisher) deleteCalico(ctx context.Context) error {
	f.printf("Deleting Calico's CRDs.")
	if err := f.applyGuards(ctx, reinstallGuard, ownCRDsGuard, unusedGuard); err != nil {
		return err
	}
	for _, guard := range []string{freezeGuard, crdGuard} { // the freeze would refuse the removal of finalizers
		if err := withGuard(ctx, guard, f.remove); err != nil {
			return err
		}
	}
	return f.retrier.Wait(ctx, f.cfg.Timeout, func() (string, error) {
		left, err := f.deleteRest(ctx)
		if refusedBy(freezeGuard, err) || refusedBy(crdGuard, err) || refusedBy(copierGuard, err) {
			return "waiting for the end of the freeze", nil
		}
		if slices.ContainsFunc(left, func(o removal.Object) bool { return o.GetKind() == crdKind }) {
			return "waiting for the deletion of the CRDs of " + convert.Stored.Group, nil
		}
		return "", err
	})
}

// deleteRest prunes the originals first, because the operator's objects can be their owners.
func (f *finisher) deleteRest(ctx context.Context) ([]removal.Object, error) {
	if !f.pruned {
		if err := f.withOriginals(ctx, (*calicov1.Stored).Prune); err != nil {
			return nil, err
		}
		f.pruned = true
	}
	return f.deleteObjects(ctx, removal.Rest)
}

func (f *finisher) deleteGroup(ctx context.Context, group removal.Group) error {
	return f.retrier.Retry(ctx, func() error {
		_, err := f.deleteObjects(ctx, group)
		return err
	})
}

// deleteObjects requests the deletion of Calico's objects up to a group, and returns them.
func (f *finisher) deleteObjects(ctx context.Context, last removal.Group) ([]removal.Object, error) {
	objects, err := removal.Find(ctx, f.client, f.calico)
	if err != nil {
		return nil, err
	}
	objects = slices.DeleteFunc(objects, func(o removal.Object) bool { return o.Group > last || f.stays(o) })
	for _, o := range objects {
		if err := removal.Delete(ctx, f.client, o); err != nil {
			return nil, err
		}
	}
	return objects, nil
}
