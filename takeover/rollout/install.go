package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
)

// fieldManager is that of `kubectl apply --server-side`, so that a later upgrade with a manifest has no conflicts.
const fieldManager = "kubectl"

// Install applies the embedded manifest with the settings of c. Without c.Takeover it then waits for the agents' update,
// and deletes the permissions and admission policies that only the takeover needs.
func Install(ctx context.Context, api *rest.Config, c InstallConfig) error {
	if c.External {
		return errors.New("another tool has installed Causeway; change the value takeover.enabled there")
	}
	r, err := New(api, Config{Namespace: c.Namespace, Timeout: 5 * time.Minute})
	if err != nil {
		return err
	}
	return r.applyManifest(ctx, c)
}

func (r *Rollout) applyManifest(ctx context.Context, c InstallConfig) error {
	objects, err := Render(c)
	if err != nil {
		return err
	}
	if err := r.apply(ctx, objects); err != nil || c.Takeover {
		return err
	}
	if err := r.awaitDaemonSet(ctx, r.cfg.Namespace, agentName, nil); err != nil {
		return err
	}
	c.Takeover = true
	unused, err := Render(c)
	if err != nil {
		return err
	}
	return r.remove(ctx, slices.DeleteFunc(unused, func(old *unstructured.Unstructured) bool {
		return slices.ContainsFunc(objects, func(o *unstructured.Unstructured) bool {
			return o.GetKind() == old.GetKind() && o.GetName() == old.GetName()
		})
	}))
}

func (r *Rollout) client(o *unstructured.Unstructured) dynamic.ResourceInterface {
	resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind()) // correct for all kinds of the manifests
	return r.dynamic.Resource(resource).Namespace(o.GetNamespace())
}

// applyOrder lets no permission exist without its admission policy, and no pod without its permissions.
func applyOrder(o *unstructured.Unstructured) int {
	switch o.GroupVersionKind().Group {
	case "admissionregistration.k8s.io":
		return 0
	case "apps":
		return 2
	}
	return 1
}

func sorted(objects []*unstructured.Unstructured) []*unstructured.Unstructured {
	return slices.SortedStableFunc(slices.Values(objects), func(a, b *unstructured.Unstructured) int { return applyOrder(a) - applyOrder(b) })
}

func (r *Rollout) apply(ctx context.Context, objects []*unstructured.Unstructured) error {
	for _, o := range sorted(objects) {
		if o.GetKind() == "DaemonSet" {
			annotate(o, installedBy, "causewayctl")
		}
		err := r.retrier.Retry(ctx, func() error {
			_, err := r.client(o).Apply(ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: fieldManager, Force: true})
			return err
		})
		if err != nil {
			return fmt.Errorf("apply %s %s: %w", o.GetKind(), o.GetName(), err)
		}
	}
	return nil
}

// remove deletes objects in the reverse order of apply.
func (r *Rollout) remove(ctx context.Context, objects []*unstructured.Unstructured) error {
	for _, o := range slices.Backward(sorted(objects)) {
		err := r.retrier.Retry(ctx, func() error {
			return admin.IgnoreNotFound(r.client(o).Delete(ctx, o.GetName(), metav1.DeleteOptions{}))
		})
		if err != nil {
			return fmt.Errorf("delete %s %s: %w", o.GetKind(), o.GetName(), err)
		}
	}
	return nil
}
