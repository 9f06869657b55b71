package rollout

import (
	"context"
	_ "embed"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/internal/takeover/convert"
	"github.com/causeway-net/causeway/takeover/removal"
)

// The admission policies in guards.
const crdGuard, reinstallGuard, freezeGuard = "causeway-calico-crds", "causeway-calico-removed", "causeway-takeover-freeze"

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

// stopCalico deletes the operator, Calico's pods and its APIService.
func (f *finisher) stopCalico(ctx context.Context) error {
	f.printf("Stopping Calico.")
	if err := withGuard(ctx, reinstallGuard, f.apply); err != nil {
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
	for _, guard := range []string{freezeGuard, crdGuard} { // the freeze would refuse the removal of finalizers
		if err := withGuard(ctx, guard, f.remove); err != nil {
			return err
		}
	}
	return f.retrier.Wait(ctx, f.cfg.Timeout, func() (string, error) {
		left, err := f.deleteObjects(ctx, removal.Rest)
		if refusedBy(freezeGuard, err) || refusedBy(crdGuard, err) {
			return "waiting for the end of the freeze", nil
		}
		if err != nil || !slices.ContainsFunc(left, func(o removal.Object) bool { return o.GetKind() == crdKind }) {
			return "", err
		}
		return "waiting for the deletion of the CRDs of " + convert.Stored.Group, nil
	})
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
	objects = slices.DeleteFunc(objects, func(o removal.Object) bool { return o.Group > last })
	for _, o := range objects {
		if err := removal.Delete(ctx, f.client, o); err != nil {
			return nil, err
		}
	}
	return objects, nil
}
